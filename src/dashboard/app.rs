//! The state that all requests share.

use super::Options;
use super::cache::Cache;
use super::evidence::EvidenceCache;
use super::tasks::Tasks;
use super::token::Token;
use crate::model::Flavor;

pub(super) struct App {
    pub(super) options: Options,
    pub(super) token: Token,
    pub(super) cache: Cache,
    pub(super) evidence: EvidenceCache,
}

impl App {
    pub(super) fn start(options: Options, token: Token, flavors: &[Flavor], tasks: &Tasks) -> Self {
        Self { cache: Cache::start(&options, flavors, tasks), evidence: EvidenceCache::new(tasks), options, token }
    }
}
