//! The state that all HTTP handlers of the dashboard share.

use super::DashboardOptions;
use super::cache::Cache;
use super::contact::Contact;
use super::evidence::EvidenceCache;
use super::search::RecentCauses;
use super::tasks::Tasks;
use super::token::Token;
use crate::model::Flavor;

pub(super) struct App {
    pub(super) options: DashboardOptions,
    pub(super) token: Token,
    pub(super) contact: Contact,
    /// The watched CronJobs, Jobs and calendars.
    pub(super) cache: Cache,
    /// Pods and Events, which are read on demand.
    pub(super) evidence: EvidenceCache,
    pub(super) recent_causes: RecentCauses,
}

impl App {
    pub(super) fn start(options: DashboardOptions, token: Token, flavors: &[Flavor], tasks: &Tasks) -> Self {
        let contact = Contact::new(options.clock.clone(), options.skew);
        let cache = Cache::start(&options, &contact, flavors, tasks);
        Self {
            cache,
            contact,
            evidence: EvidenceCache::new(tasks),
            recent_causes: RecentCauses::default(),
            options,
            token,
        }
    }
}
