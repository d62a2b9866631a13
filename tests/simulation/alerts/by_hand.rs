//! Jobs that users create, and the Pods with obstacles that some of them get. The stand-in that runs Jobs creates no Pod.

use cronjob_controller::sandbox::resources::find;
use http::Method;
use serde_json::{Value, json};

use super::fate;
use crate::deeds::{Named, cronjobs, jobs};
use crate::engine::{Dice, MINUTE, Ms, SECOND, What, World, collection};
use crate::manifests::job_manifest;

/// Longer than the limit for a failed pull, and shorter than its own.
const WAIT_FOR_NODE: Ms = 70 * SECOND;

#[derive(Clone, Debug)]
pub(super) struct ByHand {
    pub(super) cron: Named,
    job: String,
    step: Step,
}

#[derive(Clone, Debug)]
enum Step {
    Create { outcome: &'static str, duration: Ms },
    WaitForNode,
    FailToPull,
    Start,
    Delete,
}

fn step(cron: &Named, created: Ms, step: Step) -> ByHand {
    ByHand { cron: cron.clone(), job: format!("{}-by-hand-{created}", cron.name), step }
}

/// One Job of ten seconds.
pub(super) fn single(cron: &Named, at: Ms, outcome: &'static str) -> ByHand {
    step(cron, at, Step::Create { outcome, duration: 10 * SECOND })
}

/// Up to four Jobs within a minute, which end in any order.
pub(super) fn several(dice: &mut Dice, cron: &Named, from: Ms) -> Vec<(Ms, ByHand)> {
    let mut steps = Vec::new();
    for index in 0..dice.between(1, 4) {
        let at = from + index * 10 * SECOND;
        let outcome = *dice.pick(&["fail", "complete"]);
        // The oracle looks every two seconds, so no two of them end closer together.
        let duration = dice.between(1, 9) * 10 * SECOND + index * 2500;
        steps.push((at, step(cron, at, Step::Create { outcome, duration })));
    }
    steps
}

/// A Job whose Pod waits for a node and then cannot pull its image: for a moment, for minutes, or until it is deleted.
pub(super) fn obstructed(dice: &mut Dice, cron: &Named, from: Ms) -> Vec<(Ms, ByHand)> {
    let (lasts, end) = match dice.between(0, 2) {
        0 => (20 * SECOND, Step::Start),
        1 => (dice.between(3 * MINUTE, 8 * MINUTE), Step::Start),
        _ => (dice.between(3 * MINUTE, 8 * MINUTE), Step::Delete),
    };
    let create = Step::Create { outcome: "complete", duration: WAIT_FOR_NODE + lasts + MINUTE };
    let steps =
        [(0, create), (SECOND, Step::WaitForNode), (WAIT_FOR_NODE, Step::FailToPull), (WAIT_FOR_NODE + lasts, end)];
    steps.into_iter().map(|(after, next)| (from + after, step(cron, from, next))).collect()
}

impl ByHand {
    pub(super) async fn act(self, world: &mut World) {
        let (api, namespace) = (self.cron.api, &*self.cron.namespace);
        let now = world.server_clock.wall().format("%FT%TZ").to_string();
        let scheduled = |status, reason| json!([{"type": "PodScheduled", "status": status, "reason": reason, "lastTransitionTime": now}]);
        let container = |state: Value| json!([{"name": "c", "image": "c:1", "imageID": "", "ready": false, "restartCount": 0, "state": state}]);
        let (word, status) = match self.step {
            Step::Create { outcome, duration } => {
                let owner = world.sandbox.get(cronjobs(api), namespace, &self.cron.name).unwrap();
                let mut job = job_manifest(&self.cron, &self.job, owner["metadata"]["uid"].as_str());
                job["metadata"]["annotations"] = fate(outcome, duration);
                return world.request(Method::POST, &collection(jobs(api), namespace), job).await;
            }
            Step::Delete => {
                self.note(world, "gone");
                return world.delete(jobs(api), namespace, &self.job).await;
            }
            Step::WaitForNode => {
                self.create_pod(world).await;
                ("waits", json!({"phase": "Pending", "conditions": scheduled("False", "Unschedulable")}))
            }
            Step::FailToPull => {
                let statuses = container(json!({"waiting": {"reason": "ErrImagePull"}}));
                ("fails", json!({"conditions": scheduled("True", ""), "containerStatuses": statuses}))
            }
            Step::Start => (
                "starts",
                json!({"phase": "Running", "containerStatuses": container(json!({"running": {"startedAt": now}}))}),
            ),
        };
        self.note(world, word);
        world.request(Method::PATCH, &format!("{}/{}/status", self.pods(), self.job), json!({"status": status})).await;
    }

    async fn create_pod(&self, world: &mut World) {
        let job = world.sandbox.get(jobs(self.cron.api), &self.cron.namespace, &self.job).unwrap();
        let owner = json!({"apiVersion": job["apiVersion"], "kind": "Job", "name": self.job,
            "uid": job["metadata"]["uid"], "controller": true});
        let label = if job["apiVersion"] == "batch/v1" { "job-name" } else { "volcano.sh/job-name" };
        let pod = json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": self.job, "labels": {label: self.job}, "ownerReferences": [owner]},
            "spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "c:1"}]}});
        world.request(Method::POST, &self.pods(), pod).await;
    }

    fn pods(&self) -> String {
        collection(find("", "v1", "pods").unwrap(), &self.cron.namespace)
    }

    fn note(&self, world: &World, word: &str) {
        world.recorder.note(What::Notified(format!("pod {}/{} {word}", self.cron.namespace, self.cron.name)));
    }
}
