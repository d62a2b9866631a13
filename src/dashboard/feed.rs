//! One watched collection, and how current its cache is.

use std::sync::Arc;
use std::time::Duration;

use prometheus_client::registry::Registry;

use super::Options;
use super::tasks::Tasks;
use crate::api::DecodeError;
use crate::cluster::{Cached, Change, Phase, Reflector, ReflectorHealth, ReflectorMetrics, ReflectorOptions, Store};
use crate::latest::Latest;
use crate::model::WallTime;

/// Longer than a routine reconnect of a watch plus the interval of the probes.
const STALE_AFTER: Duration = Duration::from_secs(6);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum State {
    Loading,
    Live,
    Stale {
        since: WallTime,
        error: Option<String>,
    },
    Forbidden(String),
    /// It has not been listed, for another reason than permissions.
    Failed(String),
}

impl State {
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
    confirmed: Arc<Latest<WallTime>>,
}

impl<T: Cached> Feed<T> {
    pub(super) fn start(
        options: &Options,
        tasks: &Tasks,
        path: &str,
        decode: impl Fn(&str) -> Result<T, DecodeError> + Send + Sync + 'static,
    ) -> Self {
        let confirmed = Arc::new(Latest::new(options.now()));
        let (listed, own) = (confirmed.clone(), options.clone());
        let reflector = Reflector::of_text(
            options.client.streams.clone(),
            options.clock.clone(),
            ReflectorOptions::new(path, path, options.seed),
            decode,
            move |change: Change<T>| {
                if matches!(change, Change::Synced | Change::Relisted) {
                    listed.set(own.now());
                }
            },
            &ReflectorMetrics::register(&mut Registry::default()),
        );
        let feed = Self { store: reflector.store(), health: reflector.health(), confirmed };
        tasks.spawn(reflector.run(tasks.stop.clone()));
        feed
    }

    /// The API server has responded, so a watch that is open and quiet has nothing to report.
    pub(super) fn on_contact(&self, now: WallTime) {
        if self.health.report().phase == Phase::Watching {
            self.confirmed.set(now);
        }
    }

    pub(super) fn state(&self, options: &Options) -> State {
        let since = self.confirmed.get();
        // Wall time, because the monotonic clock stands still while a laptop sleeps.
        let age = options.clock.lasting((options.now() - since).to_std().unwrap_or_default());
        match self.health.report().trouble {
            Some(error) if self.health.is_forbidden() => State::Forbidden(error),
            error if !self.store.has_synced() => error.map_or(State::Loading, State::Failed),
            error if age > STALE_AFTER => State::Stale { since, error },
            _ => State::Live,
        }
    }
}
