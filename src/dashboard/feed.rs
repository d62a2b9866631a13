//! A [`Feed`] is a reflector for one collection, such as the Jobs of a namespace, together with the time at which its
//! store was last known to be current. The dashboard uses that time to warn that a page is stale.

use prometheus_client::registry::Registry;
use tokio::time::Instant;

use super::DashboardOptions;
use super::contact::{Contact, Moment};
use super::losses::ProbePath;
use super::tasks::Tasks;
use crate::api::DecodeError;
use crate::clock::Clock;
use crate::cluster::{
    Cached, Change, Connection, Phase, Reflector, ReflectorHealth, ReflectorMetrics, ReflectorOptions, Store,
};
use crate::latest::Latest;
use crate::model::WallTime;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum FeedState {
    /// The initial list has not finished.
    Loading,
    Live,
    /// The store has data, but was last known to be current at `since`.
    Stale {
        since: WallTime,
        error: Option<String>,
    },
    /// The user lacks the RBAC permissions to list or watch the collection.
    Forbidden(String),
    /// The initial list has failed for a reason other than permissions.
    Failed(String),
}

impl FeedState {
    pub(super) fn is_readable(&self) -> bool {
        matches!(self, Self::Live | Self::Stale { .. })
    }

    pub(super) fn stale_since(&self) -> Option<WallTime> {
        if let Self::Stale { since, .. } = self { Some(*since) } else { None }
    }
}

pub(super) struct Feed<T> {
    pub(super) store: Store<T>,
    health: ReflectorHealth,
    /// When the store was last known to be current.
    confirmed: Latest<Moment>,
    contact: Contact,
    clock: Clock,
    /// Interrupts this reflector alone, so that another can finish its list.
    connection: Connection,
    /// When the watch was last told to reopen.
    reopened: Latest<Option<Instant>>,
}

impl<T: Cached> Feed<T> {
    pub(super) fn start(
        options: &DashboardOptions,
        contact: &Contact,
        tasks: &Tasks,
        path: &str,
        decode: impl Fn(&str) -> Result<T, DecodeError> + Send + Sync + 'static,
    ) -> Self {
        let confirmed = Latest::new(contact.moment());
        let (sink_confirmed, sink_contact) = (confirmed.clone(), contact.clone());
        let reflector = Reflector::new(
            options.client.streams.clone(),
            options.clock.clone(),
            ReflectorOptions::new(path, path, options.seed),
            decode,
            move |change: Change<T>| {
                if matches!(change, Change::Synced | Change::Relisted) {
                    sink_confirmed.set(sink_contact.moment());
                }
            },
            &ReflectorMetrics::register(&mut Registry::default()),
        );
        let connection = Connection::default();
        let reflector = reflector.on_connection(connection.clone());
        let feed = Self {
            store: reflector.store(),
            health: reflector.health(),
            confirmed,
            contact: contact.clone(),
            clock: options.clock.clone(),
            connection,
            reopened: Latest::new(None),
        };
        tasks.spawn(reflector.run(tasks.stop.clone()));
        feed
    }

    /// Records that the API server has just responded to a probe that took `path`. If the watch is open on the same
    /// connection, the absence of watch events then means that the store is current.
    pub(super) fn on_contact(&self, path: ProbePath) {
        let report = self.health.report();
        let is_open = report.phase == Phase::Watching && self.reopened.get() < Some(report.last_progress);
        let is_on_other_socket = is_open && self.health.socket() != path.socket;
        // A list would have to begin again, and has its own timeouts.
        if is_on_other_socket || path.follows_loss && report.phase != Phase::Listing {
            let now = self.clock.mono();
            self.reopened.set(Some(now));
            self.connection.reconnect(now);
        } else if is_open {
            self.confirmed.set(self.contact.moment());
        }
    }

    pub(super) fn phase(&self) -> Phase {
        self.health.report().phase
    }

    pub(super) fn state(&self) -> FeedState {
        let confirmed = self.confirmed.get();
        match self.health.report().trouble {
            Some(error) if self.health.is_forbidden() => FeedState::Forbidden(error),
            error if !self.store.has_synced() => error.map_or(FeedState::Loading, FeedState::Failed),
            error if self.contact.is_stale(confirmed) => FeedState::Stale { since: confirmed.server, error },
            _ => FeedState::Live,
        }
    }
}
