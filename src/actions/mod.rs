//! What a user does to a CronJob: pause it, resume it, and request runs.
//!
//! An annotation that needs our controller is written only after the controller has confirmed a ping.

mod direct;
mod pause;
mod ping;
mod progress;
mod request;
mod target;
mod trigger;
mod wait;

pub(crate) use pause::{pause_until, resume, suspend};
pub(crate) use progress::progress;
pub(crate) use request::{Requested, backfill};
pub(crate) use target::Target;
pub(crate) use trigger::trigger;
pub(crate) use wait::wait;
