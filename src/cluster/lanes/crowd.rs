//! How many slots each kind of request may use beside a *crowd*: creates that are outstanding in many namespaces.
//!
//! In a crowd, the write window lets only a few creates through at a time, so their rate depends on the latency of the
//! API server. If other requests filled the remaining slots of a busy server, the creates would crawl, and its watches
//! would fall behind for every client. So the slots are rationed while there is a crowd and the server is slow.

use std::time::Duration;

use crate::clock::Clock;
use crate::cluster::ticket::{Lane, Ticket, WindowUse, WriteKind};
use crate::model::Class;

/// More namespaces than this with an outstanding create are a crowd. Fewer get their turns at the scheduler often
/// enough to keep their credits in the write window: at least 20 turns a second, and a credit lasts up to 2 s.
const MOST_WITHOUT_CROWD: usize = 40;
/// A request that bypasses the write window and takes longer than this has been queued in the API server.
const SLOW_RESPONSE: Duration = Duration::from_millis(200);
/// The rations are proportional to a score. This one gives each [`Share`] its smallest ration.
const LOWEST_SCORE: usize = 32;
/// At this score the rations of creates and deferrable requests exceed the limit on requests in flight.
const HIGHEST_SCORE: usize = 32 * LOWEST_SCORE;
/// What a slow response takes from the score. A fast one adds 1.
const SLOW_PENALTY: usize = 8;
/// The smallest ration of reserved slots.
const FEWEST_RESERVED: usize = 3;

/// The ration that a request counts against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::cluster) enum Share {
    /// Never rationed, because a wait could cost a run, hold up other namespaces, or fill the queue of the built-in
    /// CronJob controller.
    Pressing,
    /// The create of a Job that is not pressing.
    Job,
    /// The create of a Pod. Each causes about six more changes to that Pod, and with more in flight a slow API server's
    /// watches of Pods fall behind.
    Pod,
    /// The status of a Job, and any other request that is not needed yet.
    Deferrable,
    /// Events have their own ration. Behind the statuses they would keep the recorder's few permits, for which the
    /// events of quiet namespaces wait.
    Event,
}

impl Share {
    pub(super) const ALL: [Self; 5] = [Self::Pressing, Self::Job, Self::Pod, Self::Deferrable, Self::Event];

    pub(in crate::cluster) fn of(ticket: &Ticket<'_>, clock: &Clock) -> Self {
        if ticket.window == Some(WindowUse::Own(WriteKind::CreatePod)) {
            return Self::Pod;
        }
        match (ticket.lane, ticket.class) {
            (Lane::Event, _) => Self::Event,
            (Lane::Status | Lane::Delete | Lane::Read, _) | (Lane::Create, Class::Other) => Self::Deferrable,
            (Lane::Create, Class::First | Class::Cleanup | Class::CronJobStatus) => Self::Pressing,
            (Lane::Create, Class::Start(_) | Class::Pod) => {
                let is_near_deadline = ticket.until_near_deadline(clock) == Some(Duration::ZERO);
                if ticket.is_create() && !is_near_deadline { Self::Job } else { Self::Pressing }
            }
        }
    }

    fn smallest_ration(self) -> Option<usize> {
        match self {
            Self::Pressing => None,
            Self::Job => Some(9),
            Self::Pod => Some(4),
            Self::Deferrable => Some(3),
            Self::Event => Some(1),
        }
    }
}

/// What the rations depend on.
#[derive(Debug)]
pub(super) struct Crowd {
    /// The number of namespaces that have a create outstanding.
    pub(super) creating_tenants: usize,
    score: usize,
}

impl Default for Crowd {
    fn default() -> Self {
        Self { creating_tenants: 0, score: HIGHEST_SCORE }
    }
}

impl Crowd {
    /// Records the latency of a request that has bypassed the write window.
    pub(super) fn on_response(&mut self, latency: Duration) {
        let score = if latency > SLOW_RESPONSE { self.score - SLOW_PENALTY } else { self.score + 1 };
        self.score = score.clamp(LOWEST_SCORE, HIGHEST_SCORE);
    }

    /// The most shared slots that `share` may use now.
    pub(super) fn shared_slots(&self, share: Share) -> usize {
        share.smallest_ration().map_or(usize::MAX, |smallest| self.ration(smallest))
    }

    /// The most reserved slots that may be in use now.
    pub(super) fn reserved_slots(&self) -> usize {
        self.ration(FEWEST_RESERVED)
    }

    fn ration(&self, smallest: usize) -> usize {
        if self.creating_tenants > MOST_WITHOUT_CROWD { smallest * self.score / LOWEST_SCORE } else { usize::MAX }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use chrono::TimeDelta;

    use super::super::tests::poll;
    use super::super::{Lanes, LoadSignal, Outstanding, Slot};
    use super::*;
    use crate::cluster::limit::Limit;
    use crate::cluster::metrics::LaneMetrics;
    use crate::model::Flavor;

    const FAST: Duration = Duration::from_millis(50);
    const SLOW: Duration = Duration::from_millis(400);

    /// 96 slots, after 200 responses with this latency, and a create outstanding in each of `namespaces`.
    fn beside(namespaces: usize, latency: Duration) -> (Arc<Lanes>, Vec<Outstanding>) {
        let lanes = Lanes::new(Limit::fixed(96), LaneMetrics::default());
        respond(&lanes, 200, latency);
        let creates = (0..namespaces).map(|number| lanes.add_outstanding(&number.to_string().into(), true)).collect();
        (lanes, creates)
    }

    fn respond(lanes: &Arc<Lanes>, responses: usize, latency: Duration) {
        for _ in 0..responses {
            try_enter(lanes, "any", Share::Pressing).unwrap().finish(LoadSignal::Fine, Some(latency));
        }
    }

    fn try_enter(lanes: &Arc<Lanes>, namespace: &str, share: Share) -> Option<Slot> {
        poll(&mut Box::pin(lanes.enter_as(&Ticket::new("test", namespace.into(), Lane::Create), share)))
    }

    /// The slots that one request from each of 100 namespaces gets at once.
    fn flood(lanes: &Arc<Lanes>, share: Share) -> Vec<Slot> {
        (0..100).filter_map(|number| try_enter(lanes, &number.to_string(), share)).collect()
    }

    #[test]
    fn slots_are_rationed_only_beside_a_crowd_on_a_slow_server() {
        for (namespaces, latency, expected) in [
            (41, SLOW, [96 - 9, 9 + 3, 4 + 3, 3 + 3, 1 + 3]),
            (40, SLOW, [96; 5]),
            (400, FAST, [96, 96, 96, 96, 32 + 12]),
        ] {
            let (lanes, _creates) = beside(namespaces, latency);
            assert_eq!(Share::ALL.map(|share| flood(&lanes, share).len()), expected, "{namespaces}, {latency:?}");
        }
    }

    #[test]
    fn the_rations_grow_again_with_fast_responses() {
        let (lanes, _creates) = beside(400, SLOW);
        respond(&lanes, 32, FAST);
        assert_eq!(flood(&lanes, Share::Deferrable).len(), 6 + 6);
    }

    #[test]
    fn a_waiting_request_starts_when_the_crowd_has_gone() {
        let (lanes, mut creates) = beside(41, SLOW);
        let _ration = flood(&lanes, Share::Deferrable);
        let status = Ticket::new("test", "quiet".into(), Lane::Status);
        let mut status = Box::pin(lanes.enter_as(&status, Share::Deferrable));
        assert!(poll(&mut status).is_none());
        creates.pop();
        assert!(poll(&mut status).is_some());
    }

    #[test]
    fn a_pressing_request_passes_the_rationed_create_of_its_own_namespace() {
        let (lanes, _creates) = beside(400, SLOW);
        let _ration = flood(&lanes, Share::Job);
        let create = Ticket { class: Class::Pod, ..Ticket::new("test", "399".into(), Lane::Create) };
        let mut create = Box::pin(lanes.enter_as(&create, Share::Job));
        assert!(poll(&mut create).is_none());
        assert!(try_enter(&lanes, "399", Share::Pressing).is_some());
    }

    #[test]
    fn the_create_of_a_run_is_not_rationed_within_five_minutes_of_its_deadline() {
        let clock = Clock::system();
        let share_with = |deadline_s: Option<i64>| {
            let ticket = Ticket {
                class: Class::Start(clock.wall()),
                window: Some(WindowUse::Own(WriteKind::CreateJob(Flavor::Kubernetes))),
                has_deadline: deadline_s.is_some(),
                send_by: deadline_s.map(|seconds| clock.wall() + TimeDelta::seconds(seconds)),
                ..Ticket::new("test", "ns".into(), Lane::Create)
            };
            Share::of(&ticket, &clock)
        };
        assert_eq!([Some(299), Some(3600), None].map(share_with), [Share::Pressing, Share::Job, Share::Job]);
    }
}
