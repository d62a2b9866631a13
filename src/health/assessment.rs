//! The result of [`assess`](super::assess).

use std::sync::Arc;

use super::Run;
use crate::model::{Condition, Health, History, Kinds, NotificationKind, RunKey, SuccessClock, Suspension, WallTime};

/// Why a CronJob is not `Healthy`.
#[derive(Clone, Debug)]
pub(crate) struct Concern {
    pub(crate) health: Health,
    pub(crate) message: String,
    /// The diagnosis in one word.
    pub(crate) cause: Option<String>,
    /// The run that it is about.
    pub(crate) run: RunKey,
    /// The run with a Job that is the reason.
    pub(crate) job: Option<Box<Run>>,
    /// When the run failed, or met its obstacle.
    pub(crate) began: WallTime,
    /// It is over, and only the rules for a problem that returns keep it.
    pub(crate) is_over: bool,
    /// A user has suspended or paused the CronJob since it began.
    pub(crate) is_acknowledged: bool,
}

/// One condition of an incident as it is now.
#[derive(Clone, Debug, Default)]
pub(crate) struct Finding {
    /// Most urgent first, and the acknowledged ones last. Empty if the condition does not hold.
    pub(super) concerns: Vec<Concern>,
    /// See [`Condition::needs`].
    pub(super) needs: u8,
}

#[derive(Clone, Debug)]
pub(crate) struct Assessment {
    /// `None` if it is healthy.
    pub(crate) shown: Option<Concern>,
    /// The suspension or the pause that is in effect.
    pub(crate) stop: Option<Concern>,
    pub(super) problem: Finding,
    pub(super) behind: Finding,
    /// The run that cannot start or does not end.
    pub(crate) stuck: Option<Concern>,
    /// The newest success.
    pub(super) success: Option<RunKey>,
    /// The newest run with a result has succeeded.
    pub(crate) has_succeeded: bool,
    /// The newest time that `spec.suspend` keeps from starting, and its start time.
    pub(crate) suspended_run: Option<(WallTime, WallTime)>,
    /// What the history should store, like `success_clock`.
    pub(crate) suspension: Option<Suspension>,
    pub(crate) success_clock: Option<SuccessClock>,
    /// Only the status shows the last success. It may be that of an older run, whose end a stale cache lacks.
    pub(super) has_unexplained_success: bool,
    /// The Jobs that the concerns or such a success rest on.
    pub(crate) decisive_jobs: Vec<Arc<str>>,
    pub(crate) success_expected: Option<WallTime>,
    /// When it may change although no object does.
    pub(crate) look_again_at: Option<WallTime>,
}

impl Concern {
    /// The run that its notification names. For a run that waits, that is the one in its way.
    pub(crate) fn subject(&self) -> RunKey {
        match &self.job {
            Some(run) if self.health.kind() == NotificationKind::Stuck => run.key(),
            _ => self.run.clone(),
        }
    }

    pub(super) fn new(health: Health, message: impl Into<String>, at: WallTime) -> Self {
        Self {
            health,
            message: message.into(),
            cause: None,
            run: RunKey::scheduled(at),
            job: None,
            began: at,
            is_over: false,
            is_acknowledged: false,
        }
    }

    pub(super) fn about(health: Health, message: impl Into<String>, run: &Run) -> Self {
        // Deleting a stuck Job is no new problem.
        let failed_at = if run.was_deleted_stuck() { None } else { run.ended() };
        Self {
            cause: run.cause_kind().map(str::to_owned).or(run.root_cause.clone()),
            run: run.key(),
            job: run.job.is_some().then(|| Box::new(run.clone())),
            began: failed_at.unwrap_or(run.last_time()),
            ..Self::new(health, message, run.last_time())
        }
    }
}

impl Finding {
    pub(super) fn unacknowledged(&self) -> &[Concern] {
        &self.concerns[..self.concerns.partition_point(|concern| !concern.is_acknowledged)]
    }
}

impl Assessment {
    pub(crate) fn health(&self) -> Health {
        self.shown.as_ref().map_or(Health::Healthy, |concern| concern.health)
    }

    /// With the acknowledged ones.
    pub(crate) fn concerns(&self) -> impl Iterator<Item = &Concern> {
        self.problem.concerns.iter().chain(&self.behind.concerns)
    }

    /// The conditions of `history` whose alerts fire, each with its most urgent concern.
    pub(crate) fn alerts<'a>(
        &'a self,
        history: &'a History,
        now: WallTime,
    ) -> impl Iterator<Item = (&'a Condition, &'a Concern)> {
        let incident = history.incident();
        let both = [(&incident.problem, &self.problem), (&incident.behind, &self.behind)].into_iter();
        both.filter_map(|(condition, finding)| condition.as_ref().zip(finding.unacknowledged().first()))
            .filter(move |(condition, _)| condition.is_open(now))
    }

    /// The kinds of its concerns, and of the conditions of `history` that have not ended.
    pub(crate) fn open_problems(&self, history: &History, now: WallTime) -> Kinds {
        let open = history.incident().conditions().filter(|condition| condition.is_open(now));
        let stored = open.flat_map(|condition| condition.kinds.iter());
        self.concerns().map(|concern| concern.health.kind()).chain(stored).collect()
    }
}
