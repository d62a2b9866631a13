//! Frees Pods that lost their Job of its finalizer: a queue of its own, whose keys are what is to be looked at.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::future::join_all;

use super::actor::retry_of;
use super::leftovers::COLLECTED_WITHIN;
use super::shared::Shared;
use crate::cluster::Lane;
use crate::controllers::term::Renewable;
use crate::engine::{Next, Reconciler, Retry, StepContext, Wake, stable_hash};
use crate::jobs::{
    self, Answer, MAX_PODS_PER_STEP, StepError, free, is_gone, kept_finalizer, orphan, sweep_result, target_is_gone,
};
use crate::lru::Lru;
use crate::model::{LabelSelector, ObjectKey, Pod, Uid, WallTime};

/// How long to wait for the cache to show a Pod that has changed, before the same is tried again.
const NEWS_AWAITED_FOR: Duration = Duration::from_secs(120);

/// Jobs remembered as gone at most.
const REMEMBERED: usize = 4096;

/// What is to be looked at.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Suspect {
    /// This Pod.
    Pod(ObjectKey),
    /// The Pods of a Job, and those without a controller that its selector matches.
    Of { namespace: Arc<str>, uid: Uid, selector: LabelSelector },
    /// The finished Pods of a deleted Job, which was last seen at `version`.
    Leftovers { job: ObjectKey, uid: Uid, version: Box<str> },
}

impl Suspect {
    fn namespace(&self) -> &Arc<str> {
        match self {
            Self::Pod(key) | Self::Leftovers { job: key, .. } => &key.namespace,
            Self::Of { namespace, .. } => namespace,
        }
    }
}

impl fmt::Display for Suspect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pod(key) => key.fmt(f),
            Self::Leftovers { job, .. } => write!(f, "Pods of the deleted Job {job}"),
            Self::Of { namespace, uid, .. } => write!(f, "Pods of the Job {uid} in {namespace}"),
        }
    }
}

/// All that may have lost its Job, as the engine sees it. An actor lives until its suspect is cleared.
pub(super) struct Orphans {
    pub(super) shared: Arc<Shared>,
    pub(super) gone: Gone,
}

/// Jobs that are gone, as the server said. A uid never comes back, and each change of each Pod of such a Job raises the question anew.
pub(super) struct Gone(Mutex<Lru<Uid, ()>>);

impl Default for Gone {
    fn default() -> Self {
        Self(Mutex::new(Lru::new(REMEMBERED)))
    }
}

impl Gone {
    fn knows(&self, uid: &Uid) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(uid).is_some()
    }

    fn learn(&self, uid: Uid) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get_or_put(uid, || ());
    }
}

impl Orphans {
    fn suspected(&self, suspect: &Suspect) -> Vec<Arc<Pod>> {
        match suspect {
            Suspect::Pod(key) => self.shared.pods.get(key).into_iter().collect(),
            Suspect::Leftovers { .. } => Vec::new(),
            Suspect::Of { namespace, uid, selector } => {
                let unowned =
                    self.shared.pods.unowned(namespace).into_iter().filter(|pod| selector.matches(&pod.labels));
                self.shared.pods.children(uid).into_iter().chain(unowned).collect()
            }
        }
    }

    /// Takes the finalizer off those of the Pods that lost their Job.
    async fn free_all(&self, pods: &[Arc<Pod>]) -> Result<(), StepError> {
        let mut asked = BTreeMap::new();
        let mut lost_pods = Vec::new();
        for pod in pods {
            let lost = match orphan(&self.shared.mandate, pod, &self.shared.jobs) {
                jobs::Orphan::No => false,
                jobs::Orphan::Yes => true,
                jobs::Orphan::Unless { uid, .. } if self.gone.knows(&uid) => true,
                jobs::Orphan::Unless { job, uid } => match asked.get(&uid) {
                    Some(known) => *known,
                    None => {
                        let live = self.shared.calls.read(Lane::Status, &job).await;
                        let is_gone = is_gone(&uid, Answer::Job(live))?;
                        if is_gone {
                            self.gone.learn(uid.clone());
                        }
                        asked.insert(uid, is_gone);
                        is_gone
                    }
                },
            };
            if lost {
                lost_pods.push(pod);
            }
        }
        let mut result = Ok(());
        for portion in lost_pods.chunks(MAX_PODS_PER_STEP) {
            let answers = join_all(portion.iter().map(async |pod| self.shared.calls.perform(&free(pod)).await)).await;
            let warning = portion.iter().zip(&answers).find_map(|(pod, answer)| match answer {
                Answer::Pod(Err(failure)) if !target_is_gone(failure) => Some((pod, kept_finalizer(pod, failure)?)),
                _ => None,
            });
            warning.into_iter().for_each(|(pod, event)| self.shared.reporter.report_to_owner(pod, event));
            result = result.and(sweep_result(answers));
        }
        result
    }
}

/// A standby replica queues nothing. The Pods are listed when a term begins.
impl Renewable for Orphans {
    fn renewed(&self) -> Self {
        Self { shared: self.shared.clone(), gone: Gone::default() }
    }
}

impl Reconciler for Orphans {
    type Key = Suspect;
    type Message = Wake;
    type Mailbox = ();
    type Mail = ();
    type State = ();

    fn tenant(suspect: &Suspect) -> u64 {
        stable_hash(&**suspect.namespace())
    }

    fn fold(&self, _suspect: &Suspect, _mailbox: &mut (), wake: Wake, _now: WallTime) -> Wake {
        wake
    }

    fn collect(&self, _suspect: &Suspect, _mailbox: &()) {}

    fn due(&self, _suspect: &Suspect, _mail: &(), _now: WallTime) -> Option<WallTime> {
        None
    }

    fn new_state(&self, _suspect: &Suspect) {}

    async fn step(&self, suspect: &Suspect, _state: &mut (), _mail: (), context: &StepContext) -> Next {
        // Its requests queue behind every create. If it kept its worker, it would fall behind the Jobs that finish.
        context.give_way();
        if let Suspect::Leftovers { job, uid, version } = suspect
            && self.delete_leftovers(job, uid, version).await
        {
            return Next::done(Some(context.now + COLLECTED_WITHIN));
        }
        let pods = self.suspected(suspect);
        match self.free_all(&pods).await {
            Ok(()) => Next::gone(),
            // A Pod has changed since the cache showed it: nothing to tell of, and the news of it wakes us.
            Err(error) if error.conflict => Next::failed(Retry::After(NEWS_AWAITED_FOR), None),
            Err(error) => {
                self.shared.reporter.report_failed(suspect, &error);
                Next::failed(retry_of(&error), None)
            }
        }
    }
}
