//! Delivery of notifications to the receivers that the administrator configured.
//!
//! Invariants
//! - No method of [`Notifier`] that the controllers call waits for a receiver.
//! - Only the HTTP transport sees URLs and tokens, and nothing that it returns contains them.
//! - Queues live in memory. The caller keeps a notification until it is settled, and submits it again after a failover.

mod alertmanager;
mod client;
mod cloudevents;
mod config;
mod directory;
mod files;
mod healthchecks;
mod metrics;
mod notifier;
mod queue;
mod sample;
mod slack;
mod state;
#[cfg(test)]
mod tests;
mod text;
mod transport;
mod worker;

pub(crate) use alertmanager::Alert;
pub use config::{ConfigError, ConfigProblem, HeartbeatConfig, NotificationConfig, ReceiverConfig, ReceiverType};
pub(crate) use directory::Directory;
pub use files::FileError;
pub use notifier::Notifier;
pub(crate) use sample::Sample;
pub use transport::{DeliveryError, HEARTBEAT, Request, Response, Transport};

pub use crate::links::{LinkConfig, LinkProblem};
