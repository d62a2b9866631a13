//! How many slots each kind of request may use beside a *crowd*: creates that are outstanding in many namespaces.
//!
//! In a crowd, the write window lets only a few creates through at a time, so their rate depends on the latency of the
//! API server. If other requests filled the remaining slots of a busy server, the creates would crawl, and its watches
//! would fall behind for every client. So the slots are rationed while there is a crowd and the server is slow.
//!
//! Latency counts only as far as it exceeds the lowest seen, because no ration brings a distant server closer. A server
//! can also respond in time while its watch of Pods falls behind, so that watch is a second signal.

use std::time::Duration;

use crate::clock::Clock;
use crate::cluster::ticket::{Lane, Ticket, WindowUse, WriteKind};
use crate::model::Class;

/// More namespaces than this with an outstanding create are a crowd. The upkeep of so many could take all 96
/// slots, although each namespace has a limit of eight.
const MOST_WITHOUT_CROWD: usize = 12;
/// Only more than this are a *large* crowd, in which latency also rations creates and reserved slots. It must be well
/// above the first number: at the edge of a crowd, statuses sometimes fill all slots, and rationed creates would crawl.
const MOST_WITHOUT_LARGE_CROWD: usize = 64;
/// A status write that takes this much longer than the fastest has probably been queued in the API server.
const SLOW_AFTER: Duration = Duration::from_millis(200);
/// A response that takes at most this much longer shows that neither the server nor a webhook slows its namespace.
const PROMPT_WITHIN: Duration = Duration::from_millis(50);
/// The rations are proportional to a score. This one gives each [`Share`] its smallest ration.
const LOWEST_SCORE: usize = 32;
/// At this score the rations of creates and deferrable requests exceed the limit on requests in flight.
const HIGHEST_SCORE: usize = 32 * LOWEST_SCORE;
/// What a slow status write takes from the score. A fast one adds 1.
const SLOW_PENALTY: usize = 8;
/// The smallest ration of reserved slots.
const FEWEST_RESERVED: usize = 3;

/// The ration that a request counts against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::cluster) enum Share {
    /// Never rationed, because a wait could cost a run, keep a permit of the write window from the creates, or fill the
    /// queue of the built-in CronJob controller.
    Pressing,
    /// The create of a Job that is not pressing.
    Job,
    /// The create of a Pod. Each causes about six more changes to that Pod, and with more in flight a slow API server's
    /// watches of Pods fall behind.
    Pod,
    /// The status of a Job whose next run is not near, and any other status or read that is not needed yet.
    Deferrable,
    /// Events have their own ration. Behind the statuses they would keep the recorder's few permits, for which the
    /// events of quiet namespaces wait.
    Event,
}

impl Share {
    pub(super) const ALL: [Self; 5] = [Self::Pressing, Self::Job, Self::Pod, Self::Deferrable, Self::Event];

    pub(in crate::cluster) fn of(ticket: &Ticket<'_>, clock: &Clock) -> Self {
        let is_near_deadline = ticket.until_near_deadline(clock) == Some(Duration::ZERO);
        match ticket.window.map(WindowUse::kind) {
            Some(WriteKind::CreatePod) => Self::Pod,
            _ if is_near_deadline => Self::Pressing,
            Some(WriteKind::CreateJob(_)) if ticket.class != Class::First => Self::Job,
            Some(_) => Self::Pressing,
            None if ticket.lane == Lane::Event => Self::Event,
            None if ticket.lane == Lane::Create && ticket.class != Class::Other => Self::Pressing,
            None => Self::Deferrable,
        }
    }
}

/// How long a request has taken from being sent until its response or its timeout.
#[derive(Clone, Copy, Debug)]
pub(in crate::cluster) enum Latency {
    /// Of one that has succeeded. Few webhooks select a status, so this tells how busy the API server is.
    OfStatusWrite(Duration),
    Other(Duration),
}

/// What the rations depend on.
#[derive(Debug)]
pub(super) struct Crowd {
    /// The number of namespaces that have a create outstanding.
    pub(super) creating_tenants: usize,
    /// Whether the watch is late in showing new Pods. The scheduler then sees those of all other clients late too.
    pub(super) is_pod_watch_behind: bool,
    score: usize,
    fastest_status_write: Option<Duration>,
}

impl Default for Crowd {
    fn default() -> Self {
        Self { creating_tenants: 0, is_pod_watch_behind: false, score: HIGHEST_SCORE, fastest_status_write: None }
    }
}

impl Crowd {
    pub(super) fn on_response(&mut self, latency: Latency) {
        let Latency::OfStatusWrite(took) = latency else { return };
        let fastest = self.fastest_status_write.map_or(took, |fastest| fastest.min(took));
        self.fastest_status_write = Some(fastest);
        let score = if took > fastest + SLOW_AFTER { self.score - SLOW_PENALTY } else { self.score + 1 };
        self.score = score.clamp(LOWEST_SCORE, HIGHEST_SCORE);
    }

    pub(super) fn is_prompt(&self, latency: Latency) -> bool {
        let (Latency::OfStatusWrite(took) | Latency::Other(took)) = latency;
        took <= self.fastest_status_write.unwrap_or_default() + PROMPT_WITHIN
    }

    /// The most shared slots that `share` may use now.
    pub(super) fn shared_slots(&self, share: Share) -> usize {
        match share {
            Share::Pressing => usize::MAX,
            Share::Job => self.ration(9, MOST_WITHOUT_LARGE_CROWD),
            Share::Pod if self.holds_back_pods() => 1,
            Share::Pod => self.ration(4, MOST_WITHOUT_LARGE_CROWD),
            Share::Deferrable => self.ration(3, MOST_WITHOUT_CROWD),
            Share::Event => self.ration(1, MOST_WITHOUT_CROWD),
        }
    }

    /// The most reserved slots that may be in use now.
    pub(super) fn reserved_slots(&self) -> usize {
        if self.holds_back_pods() { FEWEST_RESERVED } else { self.ration(FEWEST_RESERVED, MOST_WITHOUT_LARGE_CROWD) }
    }

    /// Whether a crowd must let the watch of Pods catch up. This applies to a crowd of any size, because its Pods are
    /// created faster once the statuses are rationed.
    fn holds_back_pods(&self) -> bool {
        self.is_pod_watch_behind && self.creating_tenants > MOST_WITHOUT_CROWD
    }

    /// A ration of at least `smallest` slots, or no limit while at most `most_unrationed` namespaces are creating.
    fn ration(&self, smallest: usize, most_unrationed: usize) -> usize {
        if self.creating_tenants > most_unrationed { smallest * self.score / LOWEST_SCORE } else { usize::MAX }
    }
}

#[cfg(test)]
mod tests;
