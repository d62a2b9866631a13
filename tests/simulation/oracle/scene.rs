//! The state at one time in the history: CronJobs with their versions, Jobs, replicas, the leader, and whether the
//! period is fault-free.

use std::collections::{BTreeMap, BTreeSet};

use super::facts::{End, Job, Order, Version, Wall, newest, next};
use super::outcomes::Fates;
use super::owed::CONDITIONS;
use crate::CronJobs;
use crate::deeds::Api;
use crate::engine::{Ms, Plan, SECOND, Times, Trouble, Versions};

/// Namespace and name of an object of one API.
pub(super) type Key = (Api, String, String);

/// One incarnation of a CronJob.
pub(super) struct Cron {
    pub(super) key: Key,
    pub(super) versions: Versions<Version>,
    /// When it went.
    pub(super) gone: Option<Ms>,
    /// Every due instant for which a Job was created, and the newest such Job.
    pub(super) started: BTreeMap<Wall, Started>,
    /// Every Job of its own that ever stood under the name of a run: unix minutes in the name, instants in the annotation.
    pub(super) named: BTreeMap<i64, BTreeSet<Wall>>,
    /// The minutes of those names that a creation found taken, as far as is known: such a run takes up the Job that is there.
    pub(super) taken: BTreeSet<i64>,
    pub(super) fates: Fates,
    /// The run that was pending at the last edit of the schedule, and may still start.
    pub(super) kept: Option<Wall>,
    /// When Jobs of its own succeeded.
    pub(super) completions: BTreeSet<Wall>,
    /// The newest success whose Job a leader deleted, who therefore knows of it; and the term.
    pub(super) cleaned: Option<(Wall, u64)>,
    /// The latest that a clock showed when a replica last deleted an unfinished Job under `Replace`.
    pub(super) replaced: Option<Wall>,
    /// Nothing due at or before it is owed: somebody edited schedule or zone when a replica's clock showed this.
    pub(super) floor: Option<Wall>,
    /// When schedule or zone were last edited.
    pub(super) edited: Option<Ms>,
    /// When they were, while all was calm, and what the slowest clock showed: the leader's may be that one.
    pub(super) calm_edit: Option<(Ms, Wall)>,
    /// Finished runs that were deleted, and when, while an old cache may still count them.
    pub(super) left: Vec<Left>,
    /// Since when each condition is not as it should be.
    pub(super) wrong_since: [Option<Ms>; CONDITIONS],
    /// The last time at which a step must have been taken.
    pub(super) hint: Ms,
    /// Whether its history may wait for the next step, whenever it comes: a deletion was refused for good, or a new schedule may have
    /// been seen together with another edit, and then only sets the timer.
    pub(super) may_wait: bool,
    /// What was said about instants: reason and unix minutes.
    pub(super) said: BTreeSet<(&'static str, i64)>,
    /// What was said of Jobs that nobody knows.
    pub(super) unknown_said: BTreeSet<String>,
    /// Conditions that have been reported.
    pub(super) reported: BTreeSet<usize>,
    /// Due instants that came while it was not suspended, by the leader's clock.
    pub(super) came: BTreeSet<Wall>,
    /// Up to when they were looked for.
    pub(super) counted: Wall,
}

/// The start of a run.
pub(super) struct Started {
    pub(super) job: String,
    pub(super) by: usize,
    pub(super) at: Ms,
    pub(super) term: u64,
    /// Whether its maker was told that the Job is there: then it says so.
    pub(super) answered: bool,
    /// When the Job ended or went.
    pub(super) over: Option<Ms>,
}

/// A finished Job that was deleted.
pub(super) struct Left {
    pub(super) at: Ms,
    pub(super) end: End,
    pub(super) order: Order,
}

impl Cron {
    pub(super) fn version(&self) -> &Version {
        self.versions.present()
    }

    /// Takes in the due instants that came until then; whether there were any.
    pub(super) fn come_until(&mut self, until: Wall) -> bool {
        let counted = self.counted;
        self.counted = counted.max(until);
        let version = self.versions.present();
        let Some(schedule) = version.schedule.as_ref().filter(|_| !version.suspend && !version.deleting) else {
            return false;
        };
        // The instants of an interval follow from the last run, not from the last that was counted.
        let begin = newest(schedule, version.base(), counted).unwrap_or(version.base());
        let chain = std::iter::successors(next(schedule, begin), |at| next(schedule, *at));
        let is_free = |at: &Wall| *at > counted && self.run_in(at / 60_000).is_none();
        let came: Vec<Wall> = chain.take_while(|at| *at <= until).filter(is_free).collect();
        self.came.extend(&came);
        !came.is_empty()
    }

    /// The run that started in this minute, after which its Job is named: there is but one (rule `minute-taken`).
    pub(super) fn run_in(&self, minutes: i64) -> Option<Wall> {
        let begin = minutes * 60_000;
        self.started.range(begin..begin + 60_000).next_back().map(|(due, _)| *due)
    }

    /// How many instants were due: those that came, and those that a replica started before anybody here saw them come.
    pub(super) fn due(&self) -> usize {
        self.came.len() + self.started.keys().filter(|at| !self.came.contains(at)).count()
    }

    /// The unix minutes in the name of the Job of a run; `None` for other names.
    pub(super) fn minutes_in(&self, job: &str) -> Option<i64> {
        job.strip_prefix(&*self.key.2)?.strip_prefix('-')?.parse().ok()
    }

    /// Whether a Job of its own ever stood for the run of `at`: its annotation says so, or the run found its name taken by it.
    pub(super) fn had_job(&self, at: Wall) -> bool {
        let minutes = at / 60_000;
        self.named.get(&minutes).is_some_and(|dues| dues.contains(&at) || self.taken.contains(&minutes))
    }
}

#[derive(Default)]
pub(super) struct Scene {
    pub(super) times: Times,
    /// By uid.
    pub(super) crons: BTreeMap<String, Cron>,
    /// The present incarnation.
    pub(super) uids: BTreeMap<Key, String>,
    /// By place.
    pub(super) jobs: BTreeMap<Key, Job>,
    /// Namespaces that are going or gone.
    pub(super) closed: BTreeSet<String>,
    /// Most Jobs of a namespace.
    pub(super) quotas: BTreeMap<String, usize>,
    /// From when until when replicas may not see what happens here.
    hidden: Vec<(Ms, Ms)>,
}

impl Scene {
    pub(super) fn new(plan: &Plan<CronJobs>) -> Self {
        let hidden = plan.troubles.iter().filter_map(Trouble::hides).collect();
        Self { times: Times::new(plan), hidden, ..Self::default() }
    }

    /// Whether something that began at `from` and was over at `until` may have passed unseen.
    pub(super) fn may_hide(&self, from: Ms, until: Ms) -> bool {
        self.hidden.iter().any(|(begin, end)| *begin <= from + SECOND && until <= *end)
    }

    /// A replica's clock was stepped, or a trouble begins that lasts `lasts`. An edit of the same moment may be seen by the clock as it shows
    /// now, or as late as that.
    pub(super) fn see_late(&mut self, at: Ms, lasts: Ms) {
        let latest = self.times.latest_wall(at) + i64::try_from(lasts).unwrap();
        for cron in self.crons.values_mut().filter(|cron| cron.edited.is_some_and(|edited| edited + SECOND >= at)) {
            cron.floor = cron.floor.max(Some(latest));
        }
    }

    /// The Jobs whose controller is this incarnation.
    pub(super) fn children<'s>(&'s self, cron: &'s Cron) -> impl Iterator<Item = (&'s Key, &'s Job)> {
        let uid = &cron.version().uid;
        let (api, namespace, name) = &cron.key;
        let first = (*api, namespace.clone(), name.clone());
        let all = self.jobs.range(first..);
        let near = all.take_while(move |(key, _)| key.0 == *api && key.1 == *namespace && key.2.starts_with(&**name));
        near.filter(move |(_, job)| job.owner.as_ref() == Some(uid))
    }

    pub(super) fn unfinished<'s>(&'s self, cron: &'s Cron) -> impl Iterator<Item = (&'s Key, &'s Job)> {
        self.children(cron).filter(|(_, job)| job.is_unfinished_run())
    }

    pub(super) fn finished<'s>(&'s self, cron: &'s Cron, end: End) -> impl Iterator<Item = (&'s Key, &'s Job)> {
        self.children(cron).filter(move |(_, job)| job.end == Some(end))
    }

    pub(super) fn jobs_in(&self, api: Api, namespace: &str) -> usize {
        self.jobs.keys().filter(|key| key.0 == api && key.1 == namespace).count()
    }
}
