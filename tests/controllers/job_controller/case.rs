//! Counts what has become of the runs of a case, and checks that against the bounds of its test.

use chrono::{DurationRound, TimeDelta};
use cronjob_controller::model::WallTime;
use cronjob_controller::schedule::{Schedule, Zone, next_start};

use crate::job_controller::crowd::{CronJobs, Nodes, Run};
use crate::job_controller::world::World;

/// One world, with its kinds of CronJob.
pub(super) struct Case {
    pub(super) world: World,
    kinds: Vec<CronJobs>,
    pub(super) nodes: Nodes,
    began: WallTime,
}

/// The runs of one kind of CronJob.
#[derive(Debug)]
pub(super) struct Figures {
    due: i64,
    /// Those whose Pod had no node by the end.
    lost: i64,
    /// Of the others, from the scheduled time until the first Pod had a node.
    p99_s: i64,
    /// Until the Job was complete.
    complete_s: i64,
    /// Those that had a node, and were not complete by the end. `complete_s` leaves them out.
    unfinished: i64,
    /// The Jobs of a scheduled time that has had one.
    pub(super) repeated: i64,
    failed: i64,
    /// The Jobs that were created after their successor was due.
    stale: i64,
}

/// The worst [`Figures`] that a test accepts. Unless it says otherwise, they are about a tenth above those that it prints with `--nocapture`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    kind: &'static str,
    due: i64,
    lost: i64,
    p99_s: i64,
    complete_s: i64,
    unfinished: i64,
    repeated: i64,
    failed: i64,
    stale: i64,
}

/// Bounds for the `due` runs of the kind `HOME/NAME`. Each count that the test does not set must be zero.
pub(super) fn runs(kind: &'static str, due: i64) -> Bounds {
    Bounds { kind, due, lost: 0, p99_s: 0, complete_s: 0, unfinished: 0, repeated: 0, failed: 0, stale: 0 }
}

impl Bounds {
    /// The seconds until 99 % of the runs have a node, and until 99 % are complete.
    pub(super) fn within(self, p99_s: i64, complete_s: i64) -> Self {
        Self { p99_s, complete_s, ..self }
    }

    pub(super) fn lost(self, lost: i64) -> Self {
        Self { lost, ..self }
    }

    pub(super) fn unfinished(self, unfinished: i64) -> Self {
        Self { unfinished, ..self }
    }

    pub(super) fn failed(self, failed: i64) -> Self {
        Self { failed, ..self }
    }

    pub(super) fn repeated(self, repeated: i64) -> Self {
        Self { repeated, ..self }
    }

    pub(super) fn stale(self, stale: i64) -> Self {
        Self { stale, ..self }
    }

    /// Describes each figure that is out of bounds.
    fn violations(&self, figures: &Figures) -> Vec<String> {
        let limits = [
            ("lost", figures.lost, self.lost),
            ("p99_s", figures.p99_s, self.p99_s),
            ("complete_s", figures.complete_s, self.complete_s),
            ("unfinished", figures.unfinished, self.unfinished),
            ("repeated", figures.repeated, self.repeated),
            ("failed", figures.failed, self.failed),
            ("stale", figures.stale, self.stale),
        ];
        let mut violations = Vec::new();
        if figures.due != self.due {
            violations.push(format!("{}: {} runs are due, not {}", self.kind, figures.due, self.due));
        }
        for (name, value, limit) in limits {
            if value > limit {
                violations.push(format!("{}: {name} is {value}, and may be at most {limit}", self.kind));
            }
        }
        violations
    }
}

impl Case {
    pub(super) async fn start(world: World, kinds: &[CronJobs]) -> Self {
        for kind in kinds {
            kind.create(&world).await;
        }
        let (nodes, began) = (Nodes::start(&world).await, world.clock.wall());
        Self { world, kinds: kinds.to_vec(), nodes, began }
    }

    /// Waits until this long after 10:00.
    pub(super) async fn pass_until(&self, minute: i64, second: i64) {
        let hour = self.began.duration_trunc(TimeDelta::hours(1)).unwrap();
        tokio::time::sleep(self.world.clock.until(hour + TimeDelta::seconds(60 * minute + second))).await;
    }

    /// Counts the runs that were due at least a minute ago.
    pub(super) fn figures(&self, home: &str, name: &str) -> Figures {
        let kind = self.kinds.iter().find(|kind| (kind.home, kind.name) == (home, name)).unwrap();
        let schedule = Schedule::parse(kind.schedule()).unwrap();
        let next = |after: WallTime| next_start(&schedule, Zone::UTC, after).unwrap();
        let end = self.world.clock.wall() - TimeDelta::minutes(1);
        let times = std::iter::successors(Some(next(self.began)), |at| Some(next(*at))).take_while(|at| *at <= end);
        let due = (times.count() * kind.namespaces * kind.each) as i64;

        let mut runs = self.nodes.runs(home, name);
        runs.retain(|run| run.scheduled <= end);
        let count = |is_counted: &dyn Fn(&Run) -> bool| runs.iter().filter(|run| is_counted(run)).count() as i64;
        Figures {
            due,
            lost: due - count(&|run| !run.bound.is_empty()),
            p99_s: p99_s(runs.iter().filter_map(|run| run.bound.first().copied())),
            complete_s: p99_s(runs.iter().filter_map(|run| run.completed)),
            unfinished: count(&|run| !run.bound.is_empty() && run.completed.is_none()),
            repeated: runs.iter().map(|run| run.created.len() as i64 - 1).sum(),
            failed: count(&|run| run.has_failed),
            stale: count(&|run| run.scheduled + run.created[0] >= next(run.scheduled)),
        }
    }

    /// Each kind needs its own bounds, so that the gain of one cannot make up for the loss of another.
    #[track_caller]
    pub(super) fn assert_within(&self, bounds: &[Bounds]) {
        let mut violations = Vec::new();
        for kind in &self.kinds {
            let (label, figures) = (format!("{}/{}", kind.home, kind.name), self.figures(kind.home, kind.name));
            println!("{label}: {figures:?}");
            match bounds.iter().find(|bounds| bounds.kind == label) {
                Some(bounds) => violations.extend(bounds.violations(&figures)),
                None => violations.push(format!("{label} has no bounds")),
            }
        }
        assert!(violations.is_empty(), "{}", violations.join("\n"));
        assert_eq!(bounds.len(), self.kinds.len(), "some bounds are for no kind of this case");
    }
}

fn p99_s(delays: impl Iterator<Item = TimeDelta>) -> i64 {
    let mut delays = Vec::from_iter(delays);
    delays.sort_unstable();
    let rank = (delays.len() * 99).div_ceil(100);
    rank.checked_sub(1).map_or(0, |index| delays[index].num_seconds())
}
