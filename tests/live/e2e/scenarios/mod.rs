//! The scenarios. Each has its own `Stage`, and waits only for what it names.
//!
//! To save time, `Stage::create_overdue` resumes a suspended CronJob, which makes one run due at once. Schedules name
//! single minutes, so that no other run becomes due during the scenario.

pub(crate) mod annotations;
pub(crate) mod change;
pub(crate) mod coordination;
pub(crate) mod deletion;
pub(crate) mod foreign;
pub(crate) mod history;
pub(crate) mod invalid;
pub(crate) mod jobs;
pub(crate) mod limits;
pub(crate) mod outcomes;
pub(crate) mod policies;
pub(crate) mod template;
pub(crate) mod time;
