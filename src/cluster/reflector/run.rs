//! The loop: list, watch, and what follows from each way in which they fail.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::watch::MOST_UNENDED;
use super::{Cached, Phase, Reflector, Sink};
use crate::cluster::metrics::Interruption;
use crate::model::ApiFailure;

/// After this long of nothing but 404, a kind that was there is gone.
const BELIEVED_ABSENT_AFTER: Duration = Duration::from_secs(10);

/// Why a list or watch is over.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Trouble {
    /// The server does not know the kind.
    Absent,
    /// The version to watch from is gone: a new list.
    Expired(String),
    /// Streamed lists do not work here: a paged list at once.
    NoStreaming(String),
    /// Whatever there was cannot be trusted or continued: a new list.
    Anew(String),
    /// A connection broke or the server is in trouble: on from the same version.
    Again(String),
    /// The server asks for less: on from the same version, not before this time.
    Throttled(Duration, String),
}

impl Trouble {
    /// What a refused list or watch means.
    pub(super) fn of(failure: ApiFailure) -> Self {
        let text = if failure.code == 0 {
            failure.message.to_string()
        } else {
            format!("{} {}: {}", failure.code, failure.reason, failure.message)
        };
        match failure.code {
            403 => Self::Again(format!("{text} (check the RBAC permissions, and that a watched namespace exists)")),
            404 => Self::Absent,
            410 => Self::Expired(text),
            429 => Self::Throttled(failure.retry_after.unwrap_or_default(), text),
            // Servers in trouble, and what stands before one that is away: it sends us elsewhere, or has codes of its own (521). Among
            // them 504: the server has not seen the version that we ask for, yet or any more; its version will tell.
            0 | 300..=399 | 401 | 408 | 500.. => Self::Again(text),
            _ => Self::Anew(text),
        }
    }

    /// What a refused streamed list means: servers without the feature answer in various ways.
    pub(super) fn of_streamed_list(failure: ApiFailure) -> Self {
        if rejects_streaming(&failure) {
            return Self::NoStreaming(failure.message.into());
        }
        match Self::of(failure) {
            Self::Anew(text) => Self::NoStreaming(text),
            other => other,
        }
    }

    /// Value of the metrics' label `reason`.
    fn reason(&self) -> Interruption {
        match self {
            Self::Absent => Interruption::absent,
            Self::Expired(_) => Interruption::expired,
            Self::NoStreaming(_) => Interruption::no_streaming,
            Self::Anew(_) => Interruption::invalid,
            Self::Again(_) => Interruption::connection,
            Self::Throttled(..) => Interruption::throttled,
        }
    }
}

/// Whether the failure of a streaming list means that the server does not support them. With an etcd that lacks
/// reliable progress notifications the code is 500, and only the message distinguishes that from an outage.
pub(super) fn rejects_streaming(failure: &ApiFailure) -> bool {
    matches!(failure.code, 400 | 405 | 422 | 501) || failure.message.contains("RequestWatchProgress")
}

impl<T: Cached, S: Sink<T>> Reflector<T, S> {
    /// Keeps the store up to date until `stop` is cancelled.
    pub async fn run(mut self, stop: CancellationToken) {
        stop.run_until_cancelled(self.run_on()).await;
    }

    async fn run_on(&mut self) {
        loop {
            let trouble = self.list_and_watch().await.err();
            if trouble != Some(Trouble::Absent) {
                self.absent_since = None;
            }
            if let Some(trouble) = trouble {
                let pause = self.on_trouble(trouble);
                sleep(pause).await;
            }
        }
    }

    /// A list, if one is needed, and a watch until it ends as it should.
    async fn list_and_watch(&mut self) -> Result<(), Trouble> {
        let watch = match self.version.clone() {
            Some(version) => {
                self.confirm_version().await?;
                self.watch_from(&version).await?
            }
            None if self.streaming && self.unended < MOST_UNENDED => self.list_by_stream().await?,
            None => {
                // Perhaps the server was merely away: the next list is tried as a stream again, once.
                self.unended = self.unended.min(MOST_UNENDED - 1);
                return self.list_by_pages().await;
            }
        };
        self.follow(watch).await
    }

    /// Prepares the next attempt; returns the pause before it.
    pub(super) fn on_trouble(&mut self, trouble: Trouble) -> Duration {
        self.metrics.iter().for_each(|it| it.on_interruption(trouble.reason()));
        // Whatever it was, data may have been restored meanwhile; but a server that throttles is there, and is asked for no more.
        self.was_cut_off |= !matches!(trouble, Trouble::Throttled(..));
        let now = self.clock.mono();
        let (pause, why) = match trouble {
            Trouble::Throttled(wait, why) => (self.pauses.before_resuming(now).max(wait), why),
            Trouble::Expired(why) | Trouble::Anew(why) => {
                self.version = None;
                (self.pauses.before_relisting(now), why)
            }
            Trouble::Again(why) => (self.pauses.before_resuming(now), why),
            Trouble::NoStreaming(why) => {
                tracing::info!(resource = %self.options.resource, why, "streaming lists are not supported; using paginated lists");
                self.streaming = false;
                return Duration::ZERO;
            }
            Trouble::Absent if self.is_there_perhaps(now) => (self.pauses.before_resuming(now), "404".to_owned()),
            Trouble::Absent => return self.on_absent(now),
        };
        tracing::warn!(resource = %self.options.resource, why, pause_s = pause.as_secs_f64(), "list or watch interrupted");
        self.health.on_trouble(Phase::Pausing, why, now, pause);
        pause
    }

    /// A kind that was there until now may be there still: so answers a proxy, too, that has lost its way to the server.
    fn is_there_perhaps(&mut self, now: Instant) -> bool {
        let since = *self.absent_since.get_or_insert(now);
        self.store.has_synced() && now.saturating_duration_since(since) < BELIEVED_ABSENT_AFTER
    }

    fn on_absent(&mut self, now: Instant) -> Duration {
        if !self.health.report().absent {
            tracing::warn!(resource = %self.options.resource, "the API server does not serve this resource; waiting for it to appear");
        }
        self.take_out_all();
        // What the kind's server can do is found out anew when it appears.
        self.streaming = self.options.streamed_lists;
        let pause = self.options.absent_recheck;
        self.health.on_trouble(Phase::Absent, "the API server does not serve this resource".into(), now, pause);
        pause
    }
}
