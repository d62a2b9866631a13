//! Counts what has become of the runs of a case, and compares that with the figures of release 0.8.0 in `0.8.0.txt`.

use std::fmt;

use chrono::{DurationRound, TimeDelta};
use cronjob_controller::model::WallTime;
use cronjob_controller::schedule::{Schedule, Zone, next_start};

use crate::job_controller::crowd::{CronJobs, Nodes, Run};
use crate::job_controller::world::World;

/// Each line is a case, a kind of run, and its [`Figures`]. The tests print the same lines.
const RELEASED: &str = include_str!("0.8.0.txt");

/// One world, with the kinds of CronJob that are compared.
pub(super) struct Case {
    name: String,
    pub(super) world: World,
    kinds: Vec<CronJobs>,
    nodes: Nodes,
    began: WallTime,
}

/// The runs of one kind of CronJob.
#[derive(Debug)]
pub(super) struct Figures {
    pub(super) due: i64,
    /// Those whose Pod had no node by the end.
    pub(super) lost: i64,
    /// Of the others, from the scheduled time until the first Pod had a node.
    pub(super) p99_s: i64,
    /// Until the Job was complete.
    pub(super) complete_s: i64,
    /// The Jobs of a scheduled time that has had one.
    pub(super) repeated: i64,
    pub(super) failed: i64,
    /// The Jobs that were created after their successor was due.
    pub(super) stale: i64,
}

impl Case {
    pub(super) async fn start(name: impl Into<String>, world: World, kinds: &[CronJobs]) -> Self {
        for kind in kinds {
            kind.create(&world).await;
        }
        let (nodes, began) = (Nodes::start(&world).await, world.clock.wall());
        Self { name: name.into(), world, kinds: kinds.to_vec(), nodes, began }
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
            repeated: runs.iter().map(|run| run.created.len() as i64 - 1).sum(),
            failed: count(&|run| run.has_failed),
            stale: count(&|run| run.scheduled + run.created[0] >= next(run.scheduled)),
        }
    }

    /// Describes what is much worse than in 0.8.0.
    pub(super) fn regressions(&self) -> Vec<String> {
        let (mut worse, mut due, mut more_lost) = (Vec::new(), 0, 0);
        for kind in &self.kinds {
            let label = format!("{} {}/{}", self.name, kind.home, kind.name);
            let now = self.figures(kind.home, kind.name);
            println!("{label} {now}");
            let Some(released) = Figures::released(&label) else {
                worse.push(format!("{label} is not recorded"));
                continue;
            };
            if !now.is_acceptable_beside(&released) {
                worse.push(format!("{label}\n    now   {now}\n    0.8.0 {released}"));
            }
            due += now.due;
            // The gain of one kind does not make up for the loss of another.
            more_lost += (now.lost - released.lost).max(0);
        }
        if more_lost > due / 20 {
            worse.push(format!("{}: {more_lost} more of {due} runs are lost", self.name));
        }
        worse
    }
}

#[track_caller]
pub(super) fn assert_none(regressions: &[String]) {
    assert!(regressions.is_empty(), "{}", regressions.join("\n"));
}

impl Figures {
    fn released(label: &str) -> Option<Self> {
        let fields = RELEASED.lines().find_map(|line| line.strip_prefix(label)?.strip_prefix(' '))?;
        let values = fields.split(' ').map(|field| field.split_once('=').unwrap().1.parse().unwrap());
        let [due, lost, p99_s, complete_s, repeated, failed, stale] = Vec::from_iter(values).try_into().unwrap();
        Some(Self { due, lost, p99_s, complete_s, repeated, failed, stale })
    }

    fn is_acceptable_beside(&self, released: &Self) -> bool {
        let is_in_time = |now_s: i64, released_s: i64| now_s <= 2 * released_s + 2;
        let has_delays = released.lost < released.due;
        let is_late = !is_in_time(self.p99_s, released.p99_s) || !is_in_time(self.complete_s, released.complete_s);
        self.due == released.due
            && !(has_delays && is_late)
            && self.repeated <= released.repeated
            && self.failed <= released.failed
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { due, lost, p99_s, complete_s, repeated, failed, stale } = self;
        write!(f, "due={due} lost={lost} p99_s={p99_s} complete_s={complete_s} ")?;
        write!(f, "repeated={repeated} failed={failed} stale={stale}")
    }
}

fn p99_s(delays: impl Iterator<Item = TimeDelta>) -> i64 {
    let mut delays = Vec::from_iter(delays);
    delays.sort_unstable();
    let rank = (delays.len() * 99).div_ceil(100);
    rank.checked_sub(1).map_or(0, |index| delays[index].num_seconds())
}
