//! When the leader can have been behind, or on another clock. The oracle derives each of its allowances from this.

use std::ops::RangeInclusive;

use cronjob_controller::sandbox::store::Change;

use super::objects::has_label;
use crate::engine::{Entry, MINUTE, Ms, Plan, SECOND, Subject, Times, Wall, What};

/// Without a fault, the leader has seen each change after this long.
const SEEN_WITHIN: Ms = SECOND;
/// Without a fault, the history has each change of a CronJob or its Jobs after this long.
pub(super) const STORED_WITHIN: Ms = 5 * SECOND;
/// After the API server has rejected a history, the controller has it only in memory for this long.
const UNSTORED_FOR: Ms = 10 * MINUTE;
/// For how long the leader keeps the history of a deleted CronJob.
const INHERITED_WITHIN: Ms = 5 * MINUTE;

type Span = RangeInclusive<Ms>;

/// The faults of a whole simulation, as they affect one CronJob.
#[derive(Clone, Default)]
pub(super) struct Faults {
    start: Wall,
    /// In order, and apart from each other. Each includes the time to store what has happened in it.
    spans: Vec<Span>,
    /// The offsets of the slowest and the fastest clock, and since when they hold.
    offsets: Vec<(Ms, i64, i64)>,
    /// When a process started.
    starts: Vec<Ms>,
    /// When a term of leadership began.
    failovers: Vec<Ms>,
    /// When the CronJob or its label for adoption was missing, so that no policy applied.
    lapses: Vec<Span>,
}

impl Faults {
    /// The faults that affect all CronJobs, and the state at the end.
    pub(super) fn read<S: Subject>(plan: &Plan<S>, entries: &[Entry]) -> (Self, Times) {
        let mut faults = Self { start: plan.start.timestamp_millis(), offsets: vec![(0, 0, 0)], ..Self::default() };
        let (mut times, mut offsets) = (Times::new(plan), vec![0; plan.replicas]);
        for entry in entries {
            let term = times.term;
            times.take_in(entry);
            if times.term != term {
                faults.failovers.push(entry.at);
            }
            match entry.what {
                What::Unsettled { until } => faults.add(entry.at..=until),
                What::Started { .. } => faults.starts.push(entry.at),
                What::Clock { replica, off_ms } => {
                    offsets[replica] = off_ms;
                    faults.offsets.push((entry.at, *offsets.iter().min().unwrap(), *offsets.iter().max().unwrap()));
                    faults.add(entry.at..=entry.at);
                }
                _ => {}
            }
        }
        (faults, times)
    }

    /// Adds the times in which the history of one CronJob was rejected, or its label for adoption was missing.
    pub(super) fn of_cronjob(&self, namespace: &str, name: &str, entries: &[Entry]) -> Self {
        let (mut faults, mut was_adopted, mut unlabelled_since) = (self.clone(), false, None);
        let mut deleted = None;
        for Entry { at, what } in entries {
            match what {
                What::Said(said) if said.reason == "HistoryNotStored" => {
                    if (&*said.about.namespace, &*said.about.name) == (namespace, name) {
                        faults.add(*at..=at + UNSTORED_FOR);
                    }
                }
                What::Changed(changed) if changed.by.is_none() && changed.resource.plural == "cronjobs" => {
                    if (changed.object.namespace(), changed.object.name()) != (namespace, name) {
                        continue;
                    }
                    if changed.change == Change::Deleted {
                        deleted = Some(*at);
                    } else if let Some(since) = deleted.take() {
                        faults.lapses.push(since..=*at);
                    }
                    let is_adopted = has_label(&changed.object.value());
                    was_adopted |= is_adopted;
                    if was_adopted && !is_adopted {
                        unlabelled_since.get_or_insert(*at);
                    } else if let Some(since) = unlabelled_since.take() {
                        faults.lapses.push(since..=*at);
                        faults.add(since..=*at);
                    }
                }
                _ => {}
            }
        }
        faults
    }

    fn add(&mut self, span: Span) {
        let (mut from, mut to) = (*span.start(), span.end() + STORED_WITHIN);
        let touches = |other: &mut Span| {
            *other.start() <= span.end() + 2 * STORED_WITHIN && *span.start() <= other.end() + STORED_WITHIN
        };
        for other in self.spans.extract_if(.., touches) {
            (from, to) = (from.min(*other.start()), to.max(*other.end()));
        }
        self.spans.insert(self.spans.partition_point(|other| *other.start() < from), from..=to);
    }

    /// The fault that can have kept a change at `at` from being seen or stored.
    fn near(&self, at: Ms) -> Option<&Span> {
        let next = self.spans.get(self.spans.partition_point(|span| *span.end() < at));
        next.filter(|span| *span.start() <= at + STORED_WITHIN)
    }

    pub(super) fn is_near(&self, at: Ms) -> bool {
        self.near(at).is_some()
    }

    /// Whether the CronJob or its label for adoption was missing at some time in `span`.
    pub(super) fn has_lapse_in(&self, span: &Span) -> bool {
        self.lapses.iter().any(|lapse| lapse.start() <= span.end() && span.start() <= lapse.end())
    }

    /// A leader that acts at `at` knows of all that has happened before the returned time.
    pub(super) fn known_at(&self, at: Ms) -> Ms {
        match self.near(at) {
            Some(span) if span.contains(&at) => span.start().saturating_sub(STORED_WITHIN),
            _ => at.saturating_sub(SEEN_WITHIN),
        }
    }

    /// When the history must reflect a change at `at`.
    pub(super) fn stored_by(&self, at: Ms) -> Ms {
        (at + STORED_WITHIN).max(self.near(at).map_or(0, |span| *span.end()))
    }

    /// Whether the process that deals with a change at `at` may never have seen the state before it.
    pub(super) fn may_be_unseen(&self, at: Ms) -> bool {
        self.near(at).is_some_and(|span| self.starts.iter().any(|start| (at..=*span.end()).contains(start)))
    }

    /// Whether another leader can take over before the history has a change at `at`.
    pub(super) fn may_change_leader_after(&self, at: Ms) -> bool {
        self.failovers.iter().any(|failover| (at..=self.stored_by(at)).contains(failover))
    }

    /// Whether it can be that no leader has a history in memory throughout `span`, in which the API server has none.
    pub(super) fn may_lose_memory(&self, span: &Span) -> bool {
        let (from, to) = (self.known_at(*span.start()), self.stored_by(*span.end()));
        let is_too_late = to - span.start() > INHERITED_WITHIN && span.start() < span.end();
        is_too_late || self.failovers.iter().any(|at| (from..=to).contains(at))
    }

    /// The earliest and the latest time that a replica's clock shows during `span`.
    pub(super) fn walls(&self, span: Span) -> (Wall, Wall) {
        let (mut earliest, mut latest) = (Wall::MAX, Wall::MIN);
        let ends = self.offsets.iter().skip(1).map(|(since, _, _)| *since).chain([Ms::MAX]);
        for (&(since, slowest, fastest), until) in self.offsets.iter().zip(ends) {
            let (from, to) = (since.max(*span.start()), until.min(*span.end()));
            if from <= to {
                earliest = earliest.min(self.start + from as Wall + slowest);
                latest = latest.max(self.start + to as Wall + fastest);
            }
        }
        (earliest, latest)
    }

    /// Whether the slowest or the fastest clock was set back during `span`.
    pub(super) fn has_step_back_in(&self, span: &Span) -> bool {
        self.offsets.array_windows().any(|[(_, slowest, fastest), (at, new_slowest, new_fastest)]| {
            span.contains(at) && (new_slowest < slowest || new_fastest < fastest)
        })
    }

    /// When the true time is `wall`.
    pub(super) fn elapsed_at(&self, wall: Wall) -> Ms {
        (wall - self.start).max(0) as Ms
    }
}
