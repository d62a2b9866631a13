//! The Jobs and Pods at one time in the history, and the outcome of each Pod.

use std::collections::{BTreeMap, BTreeSet};

use super::job::Job;
use super::pod::{Phase, Pod};
use crate::job_simulation::Jobs;
use crate::job_simulation::engine::{Ms, Plan, SECOND, Times, Trouble, Versions};

/// Troubles that lose or delay answers to what the server has done by then: whoever gets none lists the Pods before it makes another.
const ASKED_AFTER: [&str; 3] = ["lost answers", "lost creations", "delayed answers"];

/// Namespace and name.
pub(super) type Key = (String, String);

/// One incarnation of a Job.
pub(super) struct Kept {
    pub(super) key: Key,
    pub(super) versions: Versions<Job>,
    /// When it went.
    pub(super) gone: Option<Ms>,
    /// Uids of the Pods that ever were its own.
    pub(super) pods: BTreeSet<String>,
    /// When something last happened to it or to one of its Pods.
    pub(super) touched: Ms,
    /// What has been reported since.
    pub(super) reported: BTreeSet<String>,
    /// Whether it may stand after its time: the server refused for good to show or to delete it, and is asked again only much later.
    pub(super) may_stand: bool,
}

impl Kept {
    pub(super) fn job(&self) -> &Job {
        self.versions.present()
    }
}

/// A Pod and its life so far.
pub(super) struct Life {
    pub(super) key: Key,
    pub(super) pod: Pod,
    pub(super) made: Ms,
    /// The term of leadership in which a replica made it.
    pub(super) term: Option<u64>,
    /// When it succeeded or failed.
    pub(super) ended: Option<Ms>,
    /// When its deletion began, and whether a replica began it.
    pub(super) going: Option<(Ms, bool)>,
    pub(super) gone: Option<Ms>,
    /// When it lost the finalizer.
    pub(super) freed: Option<Ms>,
    /// Whether its uid ever stood in the status of its Job, and in which list.
    pub(super) counted: Option<Phase>,
}

impl Life {
    /// Whether it was active at `from` or later.
    pub(super) fn was_active_since(&self, from: Ms) -> bool {
        let over = [self.ended, self.going.map(|(at, _)| at), self.gone].into_iter().flatten().min();
        over.is_none_or(|over| over >= from)
    }

    /// Whether it ended when nobody could still see it run.
    pub(super) fn ended_before(&self, from: Ms) -> bool {
        self.ended.is_some_and(|ended| ended < from)
    }
}

pub(super) struct Scene {
    pub(super) times: Times,
    troubles: Vec<Trouble>,
    /// By uid.
    pub(super) jobs: BTreeMap<String, Kept>,
    /// By uid.
    pub(super) pods: BTreeMap<String, Life>,
    /// Namespaces that are going or gone.
    pub(super) closed: BTreeSet<String>,
    /// Namespaces with a quota.
    pub(super) narrow: BTreeSet<String>,
}

impl Scene {
    pub(super) fn new(plan: &Plan<Jobs>) -> Self {
        Self {
            times: Times::new(plan),
            troubles: plan.troubles.clone(),
            jobs: BTreeMap::new(),
            pods: BTreeMap::new(),
            closed: BTreeSet::new(),
            narrow: BTreeSet::new(),
        }
    }

    /// The Pods that ever were a Job's own.
    pub(super) fn lives<'s>(&'s self, kept: &'s Kept) -> impl Iterator<Item = &'s Life> {
        kept.pods.iter().filter_map(|uid| self.pods.get(uid))
    }

    /// Those that are now.
    pub(super) fn own<'s>(&'s self, kept: &'s Kept) -> impl Iterator<Item = &'s Life> {
        let uid = &kept.job().uid;
        self.lives(kept).filter(move |life| life.gone.is_none() && life.pod.job() == Some(uid))
    }

    /// Whether whoever acts on a Job at `at` must know that this Pod was made: all saw it before the trouble began, the process that acts
    /// made it itself and heard of it, or it stood when that process took over, which asks the server for such Pods.
    pub(super) fn is_known(&self, life: &Life, at: Ms) -> bool {
        let own = life.term == Some(self.times.term);
        let is_told = own && self.is_heard_of(life, at) && !self.is_forgotten(life, at);
        life.made < self.times.window(at) || is_told || self.is_inherited(life, at)
    }

    /// Whether the process that made the Pod may have it no more: a clock that leaps ends its trust in own writes, and old lists do not show it.
    fn is_forgotten(&self, life: &Life, at: Ms) -> bool {
        let met = |trouble: fn(&Trouble, Ms) -> bool, at| self.troubles.iter().any(|met| trouble(met, at));
        met(Trouble::ages_lists, at) && met(Trouble::sets_clock_after, life.made)
    }

    /// Whether the process that made the Pod got an answer, or found it by asking for want of one.
    fn is_heard_of(&self, life: &Life, at: Ms) -> bool {
        let is_met = |trouble: &&Trouble| (trouble.at..=trouble.at + trouble.lasts + 1000).contains(&life.made);
        let mut deaf = self.troubles.iter().filter(is_met).filter(|trouble| trouble.kind.hides_answers());
        deaf.all(|trouble| ASKED_AFTER.contains(&trouble.kind.name()) && !self.is_misled(at))
    }

    /// Whether the server may not tell at `at` what was there before.
    fn is_misled(&self, at: Ms) -> bool {
        self.troubles.iter().any(|trouble| trouble.misleads_heirs(at))
    }

    /// Whether a new leader found the Pod on the server, by its label.
    fn is_inherited(&self, life: &Life, at: Ms) -> bool {
        let stood = self.times.passed_on.is_some_and(|since| life.made + SECOND <= since);
        let is_listed = life.pod.label.as_deref() == life.pod.job();
        stood && is_listed && !self.is_misled(at)
    }
}
