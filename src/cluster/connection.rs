//! [`Connection`]: what the users of one client's connection share with the leader's check of it.
//!
//! The API client and the reflectors record their progress here. The check (`lease/connection_check.rs`) reads it, and
//! calls [`Connection::reconnect`] if the API server at the other end has failed. Then:
//!
//! - The transport sends new requests over a new connection. It never closes the old one itself, because hyper would
//!   report the requests in flight as unprocessed, and they would be sent again.
//! - The API client and the reflectors drop their requests in flight, except for the creates of Pods. The old connection
//!   closes with its last request.

use std::sync::Arc;

use tokio::time::Instant;

use crate::latest::Latest;
use crate::util::lock::Mutex;

/// The connections of the two [`Clients`](super::Clients) that the leader checks.
#[derive(Clone, Debug, Default)]
pub(crate) struct Connections {
    pub(crate) requests: Connection,
    pub(crate) watches: Connection,
}

/// The state of one client's connection to an API server. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct Connection {
    quiet_since: Arc<Mutex<Option<Instant>>>,
    /// The number of reconnects.
    generation: Latest<u64>,
}

impl Default for Connection {
    fn default() -> Self {
        Self { quiet_since: Arc::default(), generation: Latest::new(0) }
    }
}

impl Connection {
    /// Records a write that was stored promptly, or an object of a list. Nothing else is progress. An API server can
    /// send other responses without etcd, and a watch that is minutes behind still delivers events.
    pub(super) fn on_progress(&self, now: Instant) {
        *self.quiet_since.lock() = Some(now);
    }

    /// The time of the last progress or reconnect. `None` if there has been neither.
    pub(super) fn quiet_since(&self) -> Option<Instant> {
        *self.quiet_since.lock()
    }

    /// Gives up the current connection.
    pub(super) fn reconnect(&self, now: Instant) {
        *self.quiet_since.lock() = Some(now);
        self.generation.update(|generation| *generation += 1);
    }

    /// A number that changes with each reconnect.
    pub(super) fn generation(&self) -> u64 {
        self.generation.get()
    }

    /// Completes at the first reconnect after this call.
    pub(super) fn next_reconnect(&self) -> impl Future<Output = ()> + use<> {
        let mut generation = self.generation.follow();
        async move { generation.changed().await }
    }
}
