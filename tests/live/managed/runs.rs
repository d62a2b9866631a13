//! Every Job that ever existed in the namespace `default`, from a watch. Polling would miss those deleted at once.

use std::sync::{Arc, Mutex};

use futures::TryStreamExt;
use kube::core::WatchEvent;
use serde_json::Value;
use tokio_util::task::TaskTracker;

#[derive(Clone, Debug, Default)]
pub(crate) struct Run {
    pub(crate) cronjob: String,
    /// The scheduled time, in Unix minutes.
    pub(crate) minute: i64,
    pub(crate) created_by_us: bool,
    pub(crate) managed_by_us: bool,
    /// Whether another Job of the CronJob was running when this one was created.
    pub(crate) overlapped: bool,
    pub(crate) completed: bool,
    pub(crate) deleted: bool,
    uid: Value,
}

#[derive(Clone, Default)]
pub(crate) struct Runs(Arc<Mutex<Vec<Run>>>);

impl Runs {
    pub(crate) fn watch(client: kube::Client) -> Self {
        let runs = Self::default();
        let writer = runs.clone();
        TaskTracker::new().spawn(async move {
            let request = http::Request::get("/apis/batch/v1/namespaces/default/jobs?watch=true&resourceVersion=0");
            let events = client.request_events::<Value>(request.body(Vec::new()).unwrap()).await.unwrap();
            let mut events = std::pin::pin!(events);
            while let Ok(Some(event)) = events.try_next().await {
                match event {
                    WatchEvent::Added(job) | WatchEvent::Modified(job) => writer.on_job(&job, false),
                    WatchEvent::Deleted(job) => writer.on_job(&job, true),
                    other => panic!("the watch of Jobs failed: {other:?}"),
                }
            }
        });
        runs
    }

    pub(crate) fn all(&self) -> Vec<Run> {
        self.0.lock().unwrap().clone()
    }

    fn on_job(&self, job: &Value, is_gone: bool) {
        let (mut runs, metadata) = (self.0.lock().unwrap(), &job["metadata"]);
        let index = runs.iter().position(|run| run.uid == metadata["uid"]).unwrap_or(runs.len());
        if index == runs.len() {
            let (cronjob, minute) = metadata["name"].as_str().unwrap().rsplit_once('-').unwrap();
            let overlapped = runs.iter().any(|run| run.cronjob == cronjob && !run.completed && !run.deleted);
            runs.push(Run {
                cronjob: cronjob.to_owned(),
                minute: minute.parse().unwrap(),
                created_by_us: metadata["annotations"]["cronjob-controller.dev/created-by"].is_string(),
                managed_by_us: job["spec"]["managedBy"].is_string(),
                overlapped,
                uid: metadata["uid"].clone(),
                ..Run::default()
            });
        }
        runs[index].completed = job["status"]["completionTime"].is_string();
        runs[index].deleted = is_gone || metadata["deletionTimestamp"].is_string();
    }
}
