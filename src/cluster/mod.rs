//! The API server as seen from here: client, lanes, informers, events, the election of a leader.
//!
//! What may be known here: kube, HTTP, the values of `model`. What may not: what any of it is decided for.

mod api_client;
mod api_request;
pub mod events;
mod exchange;
mod failure;
mod lanes;
pub mod lease;
mod limit;
mod metrics;
mod objects;
pub mod reflector;
mod reviews;
mod stack;
mod status;
#[cfg(test)]
mod testing;
mod validity;
mod window;

pub use api_client::{ApiClient, ApiClientOptions, RateLimit, Turn};
pub use api_request::ApiRequest;
pub use events::{EventOptions, EventRecorder, EventTask, event_recorder};
pub(crate) use exchange::exchange;
pub(crate) use lanes::due;
pub use lanes::{Lane, Urgency};
pub use lease::{Election, ElectionError, Elector, ElectorSetup, LeaderMetrics, Leadership, Lost, Timing};
pub use limit::Concurrency;
pub use metrics::{EventMetrics, ReflectorMetrics, RequestMetrics};
pub(crate) use objects::{JSON, Objects, Patch, Received};
pub use reflector::store::Store;
pub use reflector::{Cached, Change, Phase, Reflector, ReflectorHealth, ReflectorOptions, Sink};
pub(crate) use reflector::{Decode, Variant, cached_without_owner, identity_from_fields};
pub use reviews::Reviews;
pub use stack::{Clients, Protocol, StackError, clients, load_config};
pub(crate) use stack::{ConfigSource, connect};
pub use validity::Validity;
