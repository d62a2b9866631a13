//! A hook through which tests observe every write to the store and every request, as they happen.
//!
//! Invariants
//! - Writes are reported in order and under the store's lock, each before any watch delivers it.
//! - A request is reported when it has been applied, with the revisions that it created, even if its response never
//!   reaches the client.

use std::fmt;
use std::sync::{Arc, OnceLock};

use super::call::Call;
use super::store::Store;

/// A request that was applied or rejected. This includes requests that a fault dropped or rejected before they reached
/// the store.
#[derive(Debug)]
pub struct Served<'a> {
    /// The name of the client; see [`crate::sandbox::Sandbox::service_of`].
    pub client: &'a str,
    /// The parsed request.
    pub call: &'a Call,
    /// The HTTP status code, or [`super::counters::NO_ANSWER`] if a fault dropped or intercepted the request.
    pub code: u16,
    /// The store's revision before and after the request. They are equal if it wrote nothing.
    pub revisions: (u64, u64),
}

/// An observer of writes and requests. Its methods must not block or call back into the sandbox.
pub trait Tap: Send + Sync {
    /// Called after each write to the store, whether it came from a request or from the sandbox itself.
    fn on_written(&self, store: &Store);

    /// Called once a request has been applied, rejected or dropped.
    fn on_served(&self, served: &Served<'_>);
}

/// Holds the server's tap, if one is registered.
#[derive(Default)]
pub(super) struct Taps(OnceLock<Arc<dyn Tap>>);

impl Taps {
    /// Registers `tap`. Returns false if a tap is already registered.
    pub(super) fn set(&self, tap: Arc<dyn Tap>) -> bool {
        self.0.set(tap).is_ok()
    }

    pub(super) fn written(&self, store: &Store) {
        if let Some(tap) = self.0.get() {
            tap.on_written(store);
        }
    }

    pub(super) fn served(&self, client: &str, call: &Call, code: u16, revisions: (u64, u64)) {
        if let Some(tap) = self.0.get() {
            tap.on_served(&Served { client, call, code, revisions });
        }
    }
}

impl fmt::Debug for Taps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.get().is_some() { "Taps(set)" } else { "Taps(none)" })
    }
}
