//! Jobs with Pods, events and logs, as a kubelet would leave them.

use chrono::TimeDelta;
use http::Method;
use serde_json::{Value, json};

use crate::dashboard::cluster::{Cluster, MARKUP};

pub(crate) const LAST_WORDS: &str = "no address for customer 7";

pub(crate) fn running() -> Value {
    json!({"running": {"startedAt": "2026-03-01T02:00:05Z"}})
}

pub(crate) fn waiting(reason: &str) -> Value {
    json!({"waiting": {"reason": reason}})
}

pub(crate) fn ended(exit_code: i32, reason: &str) -> Value {
    let (started, finished) = ("2026-03-01T02:00:05Z", "2026-03-01T02:01:35Z");
    json!({"terminated": {"exitCode": exit_code, "reason": reason, "startedAt": started, "finishedAt": finished}})
}

/// The status of a Pod with the init container `dump` and the container `work`.
pub(crate) fn status(phase: &str, dump: Value, work: Value) -> Value {
    let of = |name, state| json!([{"name": name, "image": "i", "imageID": "", "ready": false, "restartCount": 0, "state": state}]);
    json!({"phase": phase, "initContainerStatuses": of("dump", dump), "containerStatuses": of("work", work)})
}

impl Cluster {
    /// Creates or replaces a Pod of `job`.
    pub(crate) async fn put_pod(&self, job: &Value, name: &str, status: Value) -> Value {
        let (job, uid) = (&job["metadata"]["name"], &job["metadata"]["uid"]);
        let owner = json!({"apiVersion": "batch/v1", "kind": "Job", "name": job, "uid": uid, "controller": true});
        let work = json!({"name": "work", "image": "i", "resources": {"limits": {"memory": "24Mi"}}});
        let pod = json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": name, "labels": {"job-name": job}, "ownerReferences": [owner]},
            "spec": {"restartPolicy": "Never", "initContainers": [{"name": "dump", "image": "i"}], "containers": [work]},
        });
        let pods = cronjob_controller::sandbox::resources::find("", "v1", "pods").unwrap();
        let mut pod = match self.sandbox.get(pods, "shop", name) {
            Some(pod) => pod,
            None => self.send(Method::POST, "/api/v1/namespaces/shop/pods", pod).await,
        };
        pod["status"] = status;
        assert!(self.sandbox.store_unvalidated(pods, &pod));
        pod
    }

    /// Adds `shop/export`. Three runs have succeeded; both Pods of the newest have failed. Returns that Job's name.
    pub(crate) async fn add_export(&self) -> String {
        let metadata = json!({"creationTimestamp": self.due - TimeDelta::hours(73)});
        let export =
            self.add("shop", "export", json!({"metadata": metadata, "status": {"lastScheduleTime": self.due}})).await;
        for (days, minutes) in [(3, 4), (2, 10), (1, 6)] {
            self.add_job(&export, self.due - TimeDelta::days(days), json!({"type": "Complete"}), minutes).await;
        }
        let job = self.add_job(&export, self.due, json!({"type": "Failed", "reason": "BackoffLimitExceeded"}), 3).await;
        let mut error = ended(1, "Error");
        error["terminated"]["message"] = LAST_WORDS.into();
        self.put_pod(&job, "export-a", status("Failed", ended(0, "Completed"), error)).await;
        let mut killed = ended(137, "OOMKilled");
        killed["terminated"]["message"] = LAST_WORDS.into();
        let pod = self.put_pod(&job, "export-b", status("Failed", ended(0, "Completed"), killed)).await;
        let rows: String = (1..=1200).map(|row| format!("exported row {row}\n")).collect();
        self.sandbox.set_log("shop", "export-b", "work", &format!("{rows}\x1b[31mred\x1b[0m {MARKUP}\n"));
        self.sandbox.set_log("shop", "export-a", "work", "the first attempt\n");
        let mut event = json!({
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"name": "export-b.1"},
            "involvedObject": {"apiVersion": "v1", "kind": "Pod", "namespace": "shop", "name": "export-b", "uid": pod["metadata"]["uid"]},
            "type": "Warning",
            "reason": "Unhealthy",
            "message": format!("Probe failed: {MARKUP}"),
            "firstTimestamp": self.due,
            "lastTimestamp": self.due,
        });
        self.send(Method::POST, "/api/v1/namespaces/shop/events", event.clone()).await;
        let pulled = json!({"metadata": {"name": "export-b.2"}, "type": "Normal", "reason": "Pulled", "message": "The image is present"});
        json_patch::merge(&mut event, &pulled);
        self.send(Method::POST, "/api/v1/namespaces/shop/events", event).await;
        job["metadata"]["name"].as_str().unwrap().to_owned()
    }
}
