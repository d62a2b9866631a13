//! What has happened to a CronJob's runs, and what comes next. No I/O.
//!
//! Begin with `analysis`. `recorded` finds the runs of which there is a record, and `inferred` fills the gaps between
//! them with the controller's own `Plan`. Most of this works without a run history too, so every run names its source.

pub(super) mod analysis;
mod backfills;
pub(super) mod calendar;
pub(super) mod chains;
pub(super) mod evidence;
pub(super) mod forecast;
pub(super) mod inferred;
mod inputs;
pub(crate) mod job_queue;
pub(super) mod links;
mod losses;
mod moved;
pub(super) mod neighbours;
pub(super) mod outstanding;
pub(super) mod past;
pub(super) mod pause;
pub(super) mod problem;
pub(crate) mod recorded;
mod remembered;
pub(super) mod repair;
pub(super) mod rerun;
pub(super) mod selection;
pub(super) mod states;
pub(super) mod summary;
pub(super) mod view;
pub(super) mod waiting;
pub(super) mod zone;
