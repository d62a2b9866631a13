//! The parts of the Job controller that live as long as the process.

use super::calls::Calls;
use super::reporter::Reporter;
use crate::cache::{JobView, PodView};
use crate::clock::Clock;
use crate::controllers::created_jobs::CreatedJobs;
use crate::jobs::Mandate;

pub(super) struct Shared {
    pub(super) mandate: Mandate,
    pub(super) jobs: JobView,
    pub(super) pods: PodView,
    pub(super) calls: Calls,
    pub(super) reporter: Reporter,
    pub(super) clock: Clock,
    pub(super) created: CreatedJobs,
}
