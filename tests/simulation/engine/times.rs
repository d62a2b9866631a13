//! The global state at one time in the history: the clocks, the leader, and whether the period is fault-free.

use std::ops::Range;

use cronjob_controller::cluster::Timing;

use super::plan::{MINUTE, Ms, Plan, SECOND, ms};
use super::world::replica_in;
use super::{Entry, Subject, What};

/// Whole milliseconds since 1970.
pub(crate) type Wall = i64;

#[derive(Clone, Copy, Default)]
struct Replica {
    off_ms: i64,
    process: Option<u32>,
}

#[derive(Default)]
pub(crate) struct Times {
    start: Wall,
    elects: bool,
    replicas: Vec<Replica>,
    /// When which offsets held: from then on.
    offsets: Vec<(Ms, i64)>,
    holder: Option<(usize, u32)>,
    /// Since when nobody has led.
    vacant_since: Option<Ms>,
    /// After so long without a renewal a leader may have given up, and forgotten.
    renew_deadline: Ms,
    /// When the Lease last went to another process, or to nobody.
    pub(crate) passed_on: Option<Ms>,
    /// When the Lease was last written, as far as its holder knows.
    renewed_at: Ms,
    /// The same for the write before.
    renewed_before: Ms,
    /// From the last renewal of a term to the start of the next, by the clocks that make it longest.
    outages: Vec<Range<Wall>>,
    /// The earliest time that a clock showed at the last renewal.
    renewed_wall: Wall,
    /// Counts the terms of leadership.
    pub(crate) term: u64,
    /// Nothing must be right before this.
    pub(crate) calm_from: Ms,
    /// When it was last calm before that.
    chaos_since: Ms,
    /// The time of the last entry, and how much of the time until then was calm.
    pub(crate) now: Ms,
    pub(crate) calm: Ms,
}

impl Times {
    pub(crate) fn new<S: Subject>(plan: &Plan<S>) -> Self {
        let replicas = vec![Replica::default(); plan.replicas];
        let start = plan.start.timestamp_millis();
        let renew_deadline = plan.timing.map_or(Ms::MAX, gives_up_after);
        let elects = plan.timing.is_some();
        Self { start, elects, renew_deadline, replicas, offsets: vec![(0, 0)], ..Self::default() }
    }

    /// What happened to processes, to their clocks, and to the server's peace.
    pub(crate) fn take_in(&mut self, entry: &Entry) {
        if self.is_calm(self.now) {
            self.calm += entry.at - self.now;
        }
        self.now = entry.at;
        match &entry.what {
            What::Started { replica, process } => {
                self.replicas[*replica].process = Some(*process);
                // Who stands by begins no term.
                self.term += u64::from(!self.elects);
            }
            What::Ended { replica, .. } => self.replicas[*replica].process = None,
            What::Clock { replica, off_ms } => {
                self.replicas[*replica].off_ms = *off_ms;
                self.offsets.push((entry.at, *off_ms));
            }
            What::Unsettled { until } => self.unsettle(entry.at, *until),
            What::Changed(changed) if changed.resource.plural == "leases" => {
                let lease = changed.object.value();
                self.set_holder(entry.at, lease["spec"]["holderIdentity"].as_str().unwrap_or_default());
            }
            // A renewal that came twice: it was applied, and its holder was told of a conflict.
            What::Served { request, .. } if request.resource.plural == "leases" => {
                self.renewed_at = self.renewed_before
            }
            _ => {}
        }
        let vacant_since = self.vacant_since.unwrap_or(entry.at);
        self.vacant_since = self.leader().is_none().then_some(vacant_since);
    }

    pub(crate) fn is_calm(&self, at: Ms) -> bool {
        at >= self.calm_from
    }

    /// Nothing must be right before `until`.
    pub(crate) fn unsettle(&mut self, at: Ms, until: Ms) {
        if self.is_calm(at) {
            self.chaos_since = at;
        }
        self.calm_from = self.calm_from.max(until);
    }

    /// Since when all has been calm and no clock has been set.
    pub(crate) fn steady_from(&self) -> Ms {
        self.offsets.last().map_or(0, |(since, _)| *since).max(self.calm_from)
    }

    /// From when on what somebody saw may be what somebody acts on at `at`.
    pub(crate) fn window(&self, at: Ms) -> Ms {
        let from = if self.is_calm(at) { at } else { self.chaos_since.min(at) };
        from.saturating_sub(1000)
    }

    /// The replica that leads, if one does.
    pub(crate) fn leader(&self) -> Option<usize> {
        if !self.elects {
            return self.replicas[0].process.map(|_| 0);
        }
        let (replica, process) = self.holder?;
        (self.replicas[replica].process == Some(process)).then_some(replica)
    }

    /// Since when nobody has led although all was calm.
    pub(crate) fn idle_from(&self) -> Option<Ms> {
        self.vacant_since.map(|since| since.max(self.calm_from))
    }

    /// Whether `wall` lies between two terms of leadership.
    pub(crate) fn is_in_outage(&self, wall: Wall) -> bool {
        self.outages.iter().any(|outage| outage.contains(&wall))
    }

    /// The Lease was written. The same holder begins a new term if it could not renew for too long.
    fn set_holder(&mut self, at: Ms, holder: &str) {
        let holder = replica_in(holder);
        if holder != self.holder {
            self.passed_on = Some(at);
        }
        if holder != self.holder || at - self.renewed_at >= self.renew_deadline {
            self.term += 1;
            self.holder = holder;
            self.outages.push(self.renewed_wall..self.latest_wall(at));
        } else if !self.is_calm(at) && self.passed_on >= Some(self.chaos_since) {
            // The new holder leads only once a response reaches it.
            self.outages.push(self.renewed_wall..self.latest_wall(at));
        }
        self.renewed_wall = self.slowest_wall(at);
        self.renewed_before = self.renewed_at;
        self.renewed_at = at;
    }

    /// Whether a replica that writes now must not: the Lease has not been its own for more than a second.
    pub(crate) fn is_usurper(&self, replica: usize) -> bool {
        let is_not_its_own = self.elects && self.holder.is_none_or(|(holder, _)| holder != replica);
        is_not_its_own && self.passed_on.is_some_and(|since| since + SECOND < self.now)
    }

    pub(crate) fn wall(&self, replica: usize, at: Ms) -> Wall {
        self.start + i64::try_from(at).unwrap() + self.replicas[replica].off_ms
    }

    /// The latest that any clock has shown within the last minute and a half.
    pub(crate) fn latest_wall(&self, at: Ms) -> Wall {
        let now = self.start + i64::try_from(at).unwrap();
        now + self.recent_offsets(at).max().unwrap_or_default()
    }

    /// What the slowest clock among the replicas shows, or showed lately.
    pub(crate) fn slowest_wall(&self, at: Ms) -> Wall {
        self.start + i64::try_from(at).unwrap() + self.recent_offsets(at).min().unwrap_or_default()
    }

    /// The earliest time at which a step may have begun that acts at `at`: in a trouble its answers may take long.
    pub(crate) fn earliest_wall(&self, at: Ms) -> Wall {
        let (from, lasts) = (self.window(at), if self.is_calm(at) { 0 } else { 90_000 });
        self.start + i64::try_from(from).unwrap() - lasts + self.recent_offsets(from).min().unwrap_or_default()
    }

    fn recent_offsets(&self, at: Ms) -> impl Iterator<Item = i64> {
        let from = at.saturating_sub(MINUTE * 3 / 2).min(self.window(at));
        let present = self.replicas.iter().map(|replica| replica.off_ms);
        // An offset that was replaced since then held at its beginning at the least.
        let first = self.offsets.partition_point(|(since, _)| *since < from).saturating_sub(self.replicas.len());
        present.chain(self.offsets[first..].iter().map(|(_, off)| *off))
    }
}

/// So long after a renewal a leader may have given up, although the next one was applied: its answer was lost.
fn gives_up_after(timing: Timing) -> Ms {
    ms(timing.patience().saturating_sub(timing.retry_period)).saturating_sub(SECOND)
}
