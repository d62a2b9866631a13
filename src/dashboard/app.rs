//! The state that all HTTP handlers of the dashboard share.

use super::DashboardOptions;
use super::cache::Cache;
use super::evidence::EvidenceCache;
use super::tasks::Tasks;
use super::token::Token;
use crate::model::Flavor;

pub(super) struct App {
    pub(super) options: DashboardOptions,
    pub(super) token: Token,
    /// The watched CronJobs, Jobs and calendars.
    pub(super) cache: Cache,
    /// Pods and Events, which are read on demand.
    pub(super) evidence: EvidenceCache,
}

impl App {
    pub(super) fn start(options: DashboardOptions, token: Token, flavors: &[Flavor], tasks: &Tasks) -> Self {
        Self { cache: Cache::start(&options, flavors, tasks), evidence: EvidenceCache::new(tasks), options, token }
    }
}
