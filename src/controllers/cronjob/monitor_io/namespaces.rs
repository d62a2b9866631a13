//! Finds out whether the Pod of a run is deleted because its namespace is. Kubernetes deletes the Pods of a namespace
//! first, so the run fails while its CronJob still exists.
//!
//! The controller may not read namespaces. It asks with the dry run of an event, which a terminating namespace rejects.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use http::Request;
use http::header::CONTENT_TYPE;
use lru::LruCache;
use parking_lot::Mutex;
use serde_json::json;
use tokio::time::timeout;

use super::reads::Read;
use crate::api::ResourceKind;
use crate::cluster::exchange;
use crate::controllers::cronjob::shared::Shared;
use crate::model::{CronJob, JobObject, Notification, WallTime};
use crate::monitor::Sources;
use crate::plan::CronJobObject;

/// The shortest interval between two requests about one namespace.
const ASK_AGAIN_AFTER: TimeDelta = TimeDelta::seconds(5);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const REMEMBERED_NAMESPACES: NonZeroUsize = NonZeroUsize::new(1024).unwrap();

#[derive(Default)]
struct Known {
    asked: Option<WallTime>,
    /// When it was last found to be terminating.
    terminating: Option<WallTime>,
}

pub(super) struct Namespaces(Mutex<LruCache<Arc<str>, Known>>);

impl Namespaces {
    pub(super) fn new() -> Self {
        Self(Mutex::new(LruCache::sparse(REMEMBERED_NAMESPACES)))
    }

    fn edit<T>(&self, namespace: &Arc<str>, edit: impl FnOnce(&mut Known) -> T) -> T {
        edit(self.0.lock().get_or_insert_mut(namespace.clone(), Known::default))
    }

    /// Changes the cause of a problem if the namespace of `cronjob` is being deleted. A newer CronJob is in a namespace
    /// that was created again.
    pub(super) fn explain(&self, cronjob: &CronJob, notification: &mut Notification) {
        let terminating = self.0.lock().peek(&cronjob.key.namespace).and_then(|known| known.terminating);
        if notification.kind.is_problem() && cronjob.creation_time.is_some_and(|created| Some(created) <= terminating) {
            notification.cause = Some(Notification::NAMESPACE_DELETED.to_owned());
            notification.message = Some("Its namespace is being deleted".to_owned());
            notification.termination_message = None;
            notification.lapse = None;
            notification.command = format!("kubectl get namespace {}", cronjob.key.namespace);
        }
    }
}

impl Shared {
    /// Queues a request about the namespace of `cronjob`, if a Pod of its unfinished `job` is being deleted.
    pub(in crate::controllers::cronjob) fn request_namespace(&self, cronjob: &CronJobObject, job: &JobObject) {
        let is_losing_pod = job.finish.is_none() && !job.deleting && self.monitor_io.pods.has_deleted_pod(&job.uid);
        if !is_losing_pod || self.route(cronjob).0.is_empty() {
            return;
        }
        let now = self.clock.wall();
        let take_turn = |known: &mut Known| {
            let is_due = known.asked.is_none_or(|asked| (now - asked).abs() >= ASK_AGAIN_AFTER);
            if is_due {
                known.asked = Some(now);
            }
            is_due
        };
        if self.monitor_io.namespaces.edit(&cronjob.key.namespace, take_turn) {
            self.monitor_io.read(&cronjob.key, Read::Namespace);
        }
    }

    /// Like the read of a log, this bypasses the client's queue, so that it takes nothing from a run.
    pub(super) async fn read_namespace(&self, namespace: &Arc<str>) {
        let event = json!({"metadata": {"generateName": "dry-run-"}, "involvedObject": {"namespace": &**namespace}});
        let path = ResourceKind::Events.collection(Some(namespace)) + "?dryRun=All";
        let request = Request::post(path).header(CONTENT_TYPE, "application/json");
        let Ok(request) = request.body(event.to_string().into_bytes().into()) else { return };
        let response = timeout(REQUEST_TIMEOUT, exchange(self.calls.unqueued(), request)).await;
        if matches!(response, Ok(Err(failure)) if failure.namespace_terminating) {
            let now = self.clock.wall();
            self.monitor_io.namespaces.edit(namespace, |known| known.terminating = Some(now));
        }
    }
}
