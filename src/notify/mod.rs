//! Delivers notifications to the receivers that the administrator has configured.
//!
//! Begin with [`Notifier`], the handle that the controllers use. Each receiver has a queue (`state.rs`, `queue.rs`) and
//! a worker (`worker.rs`) that sends from it through a [`Transport`]. Whatever depends on the type of a receiver is
//! behind the traits in `protocol.rs`. [`NotificationConfig`] is the section of the configuration file.
//!
//! `notice.rs` sends the messages about the installation itself, such as those of `faults.rs` and `alarm.rs`.
//!
//! A notification is *settled* once each of its receivers has accepted it, or it was dropped for that receiver.
//!
//! # Invariants
//!
//! - No method of [`Notifier`] that a reconcile calls waits for a receiver.
//! - Only the HTTP transport sees URLs and tokens, and nothing that it returns contains them.
//! - Queues exist only in memory. The caller stores a notification until it is settled, and submits it again after a
//!   failover.

mod alarm;
mod alertmanager;
mod alerts;
mod client;
mod cloudevents;
mod config;
mod directory;
mod faults;
mod files;
mod healthchecks;
mod limits;
mod metrics;
mod notice;
mod notifier;
mod protocol;
mod queue;
mod sample;
mod slack;
mod state;
#[cfg(test)]
mod tests;
mod text;
mod transport;
mod worker;

pub(crate) use alarm::Alarm;
pub(crate) use alerts::Alert;
pub use config::{ConfigError, ConfigProblem, HeartbeatConfig, NotificationConfig, ReceiverConfig, ReceiverType};
pub(crate) use directory::Directory;
pub use files::FileError;
pub(crate) use notice::{ControllerNotice, NoticeDelivery, Topic};
pub use notifier::Notifier;
pub(crate) use protocol::Alerts;
pub(crate) use sample::Sample;
pub use transport::{DeliveryError, HEARTBEAT, Request, Response, Transport};

pub use crate::links::{LinkConfig, LinkProblem};
