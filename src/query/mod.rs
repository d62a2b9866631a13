//! What happened to a CronJob's runs, why, and what comes next. The commands, the dashboard and the controller use it.
//!
//! Only `read`, `evidence`, `details`, `links`, `logs` and `log_end` send requests. The rest is a function of a [`Subject`]
//! and a time, and uses the controller's own `Plan`. Every [`Run`] names its [`Source`], because most of this also works
//! without a run history.

mod advice;
mod analysis;
mod details;
mod evidence;
mod explain;
pub(crate) mod follow;
mod forecast;
mod inferred;
mod links;
mod log_end;
pub(crate) mod logs;
mod neighbours;
mod notification;
mod past;
mod pods;
mod read;
mod record;
mod recorded;
mod remedy;
mod review;
mod stuck;
mod summary;
mod view;
mod waiting;
mod zone;

pub(crate) use analysis::{AsOf, Subject};
pub(crate) use evidence::Evidence;
pub(crate) use forecast::starts_per_minute;
pub(crate) use links::read_links;
pub(crate) use log_end::read_log_end;
pub(crate) use neighbours::{Holder, Neighbours, PoolState, Snapshot};
pub(crate) use past::{DayResults, PastDays, Results};
pub(crate) use read::{add_leader, read_subjects};
pub(crate) use review::{Observed, Review, Watch};
pub(crate) use view::{Advice, Explanation, Summary};

pub(crate) use crate::client::{Controller, CronJobRecord};
pub(crate) use crate::diagnosis::{Attempt, Event, PodStage};
pub(crate) use crate::health::{Outcome, Run, Source, text};
pub(crate) use crate::links::{Link, Links};
pub(crate) use crate::model::Health;

#[cfg(test)]
mod tests;
