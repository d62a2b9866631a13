//! What happened to a CronJob's runs, why, and what comes next. The commands, the dashboard and the controller use it.
//!
//! Only `read`, `evidence` and `logs` send requests. The rest is a function of a [`Subject`] and a time, and uses the
//! controller's own `Plan`. Every [`Run`] names its [`Source`], because most of this also works without a run history.

mod advice;
mod analysis;
mod evidence;
mod explain;
pub(crate) mod follow;
mod forecast;
mod health;
mod inferred;
pub(crate) mod logs;
mod neighbours;
mod notification;
mod pods;
mod progress;
mod read;
mod record;
mod recorded;
mod review;
pub(crate) mod text;
mod view;
mod waiting;

pub(crate) use analysis::{AsOf, Subject};
pub(crate) use evidence::Evidence;
pub(crate) use forecast::starts_per_minute;
pub(crate) use health::STUCK_AFTER;
pub(crate) use neighbours::{Neighbours, PoolState, Snapshot};
pub(crate) use read::{add_leader, read_subjects};
pub(crate) use review::Watch;
pub(crate) use view::{Advice, Explanation, Health, Outcome, Run, Source, Summary};

pub(crate) use crate::client::{Controller, CronJobRecord};
pub(crate) use crate::diagnosis::{Attempt, Event, PodStage};

#[cfg(test)]
mod tests;
