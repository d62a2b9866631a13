//! The Job controller's watch event handlers, as pure functions. Each returns which Jobs to enqueue and when, and which
//! Pods to check for being orphans (Pods with the tracking finalizer that no Job will count).
//!
//! Unlike in Kubernetes' Job controller, the handlers do not update expectations. [`super::Memory`] compares its writes
//! with the cache instead.

use std::sync::Arc;
use std::time::Duration;

use super::classify::is_finished;
use super::mandate::Mandate;
use super::names::{API_VERSION, KIND};
use super::step::BATCH_PERIOD;
use crate::model::{BatchJob, ContainerStatus, LabelSelector, Labels, ObjectKey, Pod, Uid};

/// The kubelet sets the phase of a Pod a second or two after its containers have ended. A status in between would
/// only lower `ready` (rule `ending-pod-awaited`).
const TEARDOWN: Duration = Duration::from_secs(4);

/// Read access to the watch cache of Jobs, for the event handlers and the orphan check.
pub trait JobCache {
    /// The Job of this name.
    fn get(&self, key: &ObjectKey) -> Option<Arc<BatchJob>>;

    /// The Jobs of the namespace whose selector matches these labels.
    fn selecting(&self, namespace: &str, labels: &Labels) -> Vec<ObjectKey>;
}

/// An operation on the queue of Jobs or on the queue of possible orphan Pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Enqueue the Job now.
    Sync(ObjectKey),
    /// Enqueue the Job after a delay. If it already has a delayed entry, the earlier one wins.
    SyncAfter(ObjectKey, Duration),
    /// Check whether this Pod is an orphan ([`super::orphan`]).
    Orphan(ObjectKey),
    /// Check all Pods of a Job for orphans: those that it controls, and those without a controller that match its
    /// selector.
    Sweep {
        /// The namespace of the Job.
        namespace: Arc<str>,
        /// `metadata.uid` of the Job.
        uid: Uid,
        /// The Job's selector.
        selector: LabelSelector,
    },
}

/// What to do in response to a watch event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reaction {
    /// The queue operations, in order.
    pub operations: Vec<Operation>,
    /// For `terminated_pods_tracking_finalizer_total`: set if this event adds a terminated Pod with the finalizer, or
    /// removes one.
    pub tracking: Option<Tracking>,
    /// For `jobs_by_external_controller_total`: the `spec.managedBy` of an added Job that another controller manages.
    /// It is empty if the field is unset.
    pub external: Option<Box<str>>,
}

/// The `event` label of `terminated_pods_tracking_finalizer_total`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tracking {
    /// The Pod has terminated and still has the tracking finalizer.
    Add,
    /// The terminated Pod has lost the finalizer, or is gone.
    Delete,
}

/// Handles an added Job. The Pods of a finished Job are also checked for orphans, because the previous process may have
/// stopped before it did that (rule `finished-swept-at-start`).
pub fn on_job_added(mandate: &Mandate, job: &BatchJob) -> Reaction {
    if !mandate.covers(job) {
        return Reaction { external: Some(job.spec.managed_by.clone().unwrap_or_default()), ..Reaction::default() };
    }
    let sweep = job.finished().then(|| sweep(job));
    let operations = [Operation::Sync(job.key.clone())].into_iter().chain(sweep).collect();
    Reaction { operations, ..Reaction::default() }
}

/// Handles an update of a Job, or a resync. A change of the spec enqueues the Job at once, and any other change after
/// [`BATCH_PERIOD`]. For a finished Job, only its Pods are checked for orphans.
pub fn on_job_updated(mandate: &Mandate, old: &BatchJob, new: &BatchJob) -> Reaction {
    if !mandate.covers(new) {
        return Reaction::default();
    }
    if new.finished() {
        return Reaction { operations: vec![sweep(new)], ..Reaction::default() };
    }
    let same_spec = old.generation == new.generation;
    let sync = if same_spec { sync_batched(&new.key) } else { Operation::Sync(new.key.clone()) };
    Reaction { operations: vec![sync], ..Reaction::default() }
}

/// Handles a deleted Job. Its Pods are checked for orphans, whichever controller managed it.
pub fn on_job_deleted(job: &BatchJob) -> Reaction {
    Reaction { operations: vec![sweep(job)], ..Reaction::default() }
}

/// Handles an added Pod.
pub fn on_pod_added(pod: &Pod, jobs: &dyn JobCache) -> Reaction {
    let operations = if pod.deleting() {
        on_pod_terminating(pod, jobs)
    } else if pod.controller.is_some() {
        on_pod_of_job(pod, jobs).into_iter().collect()
    } else {
        orphan(pod).into_iter().chain(adopters(pod, jobs)).collect()
    };
    Reaction { operations, tracking: tracking(false, awaits_count(pod)), ..Reaction::default() }
}

/// Handles an update of a Pod, or a resync. If the Pod's controller has changed, the previous Job is enqueued too,
/// because it may have been waiting for the Pod to finish.
pub fn on_pod_updated(old: &Pod, new: &Pod, jobs: &dyn JobCache) -> Reaction {
    if old.resource_version == new.resource_version {
        return Reaction::default();
    }
    let tracking = tracking(awaits_count(old), awaits_count(new));
    let moved = old.controller != new.controller;
    let before = owner(old, jobs).filter(|_| moved).map(|job| sync_batched(&job.key));
    let mut operations: Vec<Operation> = before.into_iter().collect();
    if let Some(job) = job_without_other_pods(old, new, jobs) {
        operations.push(Operation::Sync(job));
    } else if new.deleting() {
        operations.extend(on_pod_terminating(new, jobs));
    } else if new.controller.is_some() {
        operations.extend(on_pod_of_job(new, jobs));
    } else {
        operations.extend(orphan(new));
        if moved || old.labels != new.labels {
            operations.extend(adopters(new, jobs));
        }
    }
    Reaction { operations, tracking, ..Reaction::default() }
}

/// Handles a deleted Pod. If it was last seen without a controller, a Job may have adopted it since, so all Jobs that
/// select it are enqueued (rule `adopted-pod-missed`).
pub fn on_pod_deleted(pod: &Pod, jobs: &dyn JobCache) -> Reaction {
    let tracking = tracking(awaits_count(pod), false);
    let mut operations = on_pod_terminating(pod, jobs);
    if pod.controller.is_none() {
        operations.extend(adopters(pod, jobs));
    }
    Reaction { operations, tracking, ..Reaction::default() }
}

/// The Job whose only unfinished Pod has ended with this update. It is enqueued at once, because there is nothing to
/// batch the event with and it may finish the Job (rule `last-pod-at-once`).
fn job_without_other_pods(old: &Pod, new: &Pod, jobs: &dyn JobCache) -> Option<ObjectKey> {
    if is_finished(old) || !is_finished(new) {
        return None;
    }
    let job = owner(new, jobs)?;
    let unfinished_pods = job.status.active.saturating_add(job.status.terminating.unwrap_or(0));
    (unfinished_pods <= 1 && !job.finished()).then(|| job.key.clone())
}

/// Enqueues the Job of a Pod that has a controller and is not being deleted. If the Job has finished, the Pod is
/// checked as an orphan instead: it can appear that late if the response to its creation was lost (rule
/// `late-pod-freed`).
fn on_pod_of_job(pod: &Pod, jobs: &dyn JobCache) -> Option<Operation> {
    let job = owner(pod, jobs)?;
    if job.finished() {
        return orphan(pod);
    }
    let has_succeeded = |container: &ContainerStatus| container.terminated.is_some_and(|end| end.exit_code == 0);
    let is_ending = !is_finished(pod) && !pod.containers.is_empty() && pod.containers.iter().all(has_succeeded);
    Some(Operation::SyncAfter(job.key.clone(), if is_ending { TEARDOWN } else { BATCH_PERIOD }))
}

/// For a Pod that is gone or being deleted, enqueues its Job to count it. Without an unfinished Job, the Pod is checked
/// as an orphan.
fn on_pod_terminating(pod: &Pod, jobs: &dyn JobCache) -> Vec<Operation> {
    match owner(pod, jobs).filter(|job| !job.finished()) {
        Some(job) => vec![sync_batched(&job.key)],
        None => orphan(pod).into_iter().collect(),
    }
}

/// The Job that controls the Pod, finished or not, if the cache has it.
fn owner(pod: &Pod, jobs: &dyn JobCache) -> Option<Arc<BatchJob>> {
    let reference =
        pod.controller.as_ref().filter(|owner| &*owner.kind == KIND && &*owner.api_version == API_VERSION)?;
    jobs.get(&ObjectKey::new(pod.key.namespace.clone(), &*reference.name)).filter(|job| job.uid == reference.uid)
}

fn orphan(pod: &Pod) -> Option<Operation> {
    pod.tracked.then(|| Operation::Orphan(pod.key.clone()))
}

/// Enqueues the Jobs that could adopt the Pod.
fn adopters(pod: &Pod, jobs: &dyn JobCache) -> Vec<Operation> {
    jobs.selecting(&pod.key.namespace, &pod.labels).iter().map(sync_batched).collect()
}

fn sync_batched(key: &ObjectKey) -> Operation {
    Operation::SyncAfter(key.clone(), BATCH_PERIOD)
}

fn sweep(job: &BatchJob) -> Operation {
    Operation::Sweep { namespace: job.key.namespace.clone(), uid: job.uid.clone(), selector: job.spec.selector.clone() }
}

fn awaits_count(pod: &Pod) -> bool {
    is_finished(pod) && pod.tracked
}

fn tracking(before: bool, after: bool) -> Option<Tracking> {
    match (before, after) {
        (false, true) => Some(Tracking::Add),
        (true, false) => Some(Tracking::Delete),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jobs::fixtures::{ended, finished, job, pod, running, terminating};
    use crate::model::PodPhase;

    struct Cache(Vec<BatchJob>);

    impl JobCache for Cache {
        fn get(&self, key: &ObjectKey) -> Option<Arc<BatchJob>> {
            self.0.iter().find(|job| job.key == *key).cloned().map(Arc::new)
        }
        fn selecting(&self, namespace: &str, labels: &Labels) -> Vec<ObjectKey> {
            let fits = |job: &&BatchJob| &*job.key.namespace == namespace && job.spec.selector.matches(labels);
            self.0.iter().filter(fits).map(|job| job.key.clone()).collect()
        }
    }

    fn ours() -> Mandate {
        Mandate::all("acme.io/ours")
    }

    fn changed(pod: Pod) -> Pod {
        Pod { resource_version: "6".into(), ..pod }
    }

    fn later() -> Operation {
        sync_batched(&job().key)
    }

    fn orphaned(name: &str) -> Operation {
        Operation::Orphan(ObjectKey::new("ns", name))
    }

    #[test]
    fn a_spec_change_enqueues_at_once_and_a_status_change_after_a_delay() {
        let touched = |change: fn(&mut BatchJob)| {
            let mut new = job();
            change(&mut new);
            on_job_updated(&ours(), &job(), &new).operations
        };
        assert_eq!(touched(|new| new.status.active = 1), [later()]);
        assert_eq!(touched(|new| new.generation = 2), [Operation::Sync(job().key)]);
        assert_eq!(touched(|new| *new = finished(job())), [sweep(&job())]);
    }

    #[test]
    fn added_jobs_in_scope_are_enqueued_and_deleted_jobs_are_swept() {
        assert_eq!(on_job_added(&ours(), &job()).operations, [Operation::Sync(job().key)]);
        assert_eq!(on_job_deleted(&job()).operations, [sweep(&job())]);
        let mut foreign = job();
        foreign.spec.managed_by = Some("acme.io/jobs".into());
        let reaction = on_job_added(&ours(), &foreign);
        assert_eq!((reaction.operations.len(), reaction.external.as_deref()), (0, Some("acme.io/jobs")));
        assert_eq!(on_job_updated(&ours(), &foreign, &foreign).operations, []);
        assert_eq!(on_job_added(&Mandate::marked("acme.io/ours"), &job()).external.as_deref(), Some(""));
        assert_eq!(on_job_added(&ours(), &job()).external, None);
    }

    #[test]
    fn a_pod_enqueues_only_a_job_with_the_uid_kind_and_group_of_its_owner() {
        let jobs = Cache(vec![job()]);
        assert_eq!(on_pod_added(&pod("a"), &jobs).operations, [later()]);
        for wrong in ["uid", "kind", "group"] {
            let mut foreign_pod = pod("a");
            let owner = foreign_pod.controller.as_mut().unwrap();
            match wrong {
                "uid" => owner.uid = "earlier".into(),
                "kind" => owner.kind = "Workflow".into(),
                _ => owner.api_version = "example.com/v1".into(),
            }
            assert_eq!(on_pod_added(&foreign_pod, &jobs).operations, [], "{wrong}");
            assert_eq!(on_pod_deleted(&foreign_pod, &jobs).operations, [orphaned("a")], "{wrong}");
        }
    }

    #[test]
    fn a_deleted_pod_enqueues_its_unfinished_job_or_else_an_orphan_check() {
        let going = terminating(running("a"));
        for (jobs, expected) in
            [(vec![job()], vec![later()]), (vec![finished(job())], vec![orphaned("a")]), (vec![], vec![orphaned("a")])]
        {
            let jobs = Cache(jobs);
            assert_eq!(on_pod_added(&going, &jobs).operations, expected);
            assert_eq!(on_pod_updated(&running("a"), &changed(going.clone()), &jobs).operations, expected);
            assert_eq!(on_pod_deleted(&running("a"), &jobs).operations, expected);
        }
        assert_eq!(on_pod_deleted(&Pod { tracked: false, ..pod("a") }, &Cache(vec![])).operations, []);
    }

    #[test]
    fn a_new_or_relabeled_pod_without_a_controller_enqueues_the_jobs_that_select_it() {
        let orphan = Pod { controller: None, tracked: false, ..pod("a") };
        let jobs = Cache(vec![job()]);
        assert_eq!(on_pod_added(&orphan, &jobs).operations, [later()]);
        assert_eq!(on_pod_updated(&orphan, &orphan, &jobs).operations, []);
        assert_eq!(on_pod_updated(&orphan, &changed(orphan.clone()), &jobs).operations, []);
        let unlabelled = Pod { labels: Labels::new(), ..orphan.clone() };
        assert_eq!(on_pod_updated(&unlabelled, &changed(orphan.clone()), &jobs).operations, [later()]);
        assert_eq!(on_pod_updated(&pod("a"), &changed(orphan.clone()), &jobs).operations, [later(), later()]);
        assert_eq!(on_pod_updated(&pod("a"), &changed(terminating(orphan)), &jobs).operations, [later()]);
        let tracked = Pod { controller: None, ..pod("a") };
        assert_eq!(on_pod_added(&tracked, &jobs).operations, [orphaned("a"), later()]);
    }

    #[test]
    fn the_metric_follows_terminated_pods_that_have_the_finalizer() {
        let jobs = Cache(vec![job()]);
        let done = changed(ended(PodPhase::Failed, running("a")));
        let free = Pod { tracked: false, resource_version: "7".into(), ..done.clone() };
        assert_eq!(on_pod_updated(&running("a"), &done, &jobs).tracking, Some(Tracking::Add));
        assert_eq!(on_pod_updated(&done, &free, &jobs).tracking, Some(Tracking::Delete));
        assert_eq!(on_pod_added(&done, &jobs).tracking, Some(Tracking::Add));
        assert_eq!(on_pod_deleted(&done, &jobs).tracking, Some(Tracking::Delete));
        assert_eq!(on_pod_deleted(&free, &jobs).tracking, None);
    }
}
