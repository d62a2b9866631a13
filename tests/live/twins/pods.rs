//! What a third party does to the Pod of a Job, under the built-in Job controller and under ours.

use cronjob_controller::jobs::names::MANAGED_BY_US;
use serde_json::{Value, json};
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use super::UNTHROTTLED;
use super::servers::controller;
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::kubelet::{self, OUTCOME};
use crate::support::turns::{self, Load};

const OURS: &str = "ours";
const THIRD_PARTY: &str = "archiver";
const FINALIZER: &str = "example.com/archive";
const LABEL: &str = "example.com/archived";
const CONDITION: &str = "example.com/Archived";

#[derive(Clone, Copy, Debug)]
enum Way {
    Patch,
    Apply,
}

/// What is left of the third party on a Pod.
#[derive(Debug, PartialEq, Eq)]
struct Marks {
    finalizer: bool,
    label: bool,
    condition: bool,
    /// Its entries in `managedFields`.
    ownerships: usize,
}

/// The marks once the Job controller has removed its finalizer, and after the third party has withdrawn its label and
/// its condition. The last is whether the deleted Pod remains after it has also withdrawn its finalizer.
type Story = (Marks, Marks, bool);

struct Pod<'a> {
    plane: &'a ControlPlane,
    name: String,
    way: Way,
}

impl Pod<'_> {
    fn get(&self) -> Option<Value> {
        let get = ["get", "pod", &self.name, "--ignore-not-found", "--show-managed-fields", "--output=json"];
        self.plane.kubectl_ok(&get).parse().ok()
    }

    fn marks(&self) -> Marks {
        let pod = self.get().unwrap();
        let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
        let managers = list(&pod["metadata"]["managedFields"]);
        Marks {
            finalizer: list(&pod["metadata"]["finalizers"]).contains(&FINALIZER.into()),
            label: pod["metadata"]["labels"][LABEL].is_string(),
            condition: list(&pod["status"]["conditions"]).iter().any(|condition| condition["type"] == CONDITION),
            ownerships: managers.iter().filter(|entry| entry["manager"] == THIRD_PARTY).count(),
        }
    }

    /// Sends `patch` as a strategic merge patch, or applies `intent` on the server side.
    fn write(&self, patch: Value, mut intent: Value, flags: &[&str]) {
        let manager = format!("--field-manager={THIRD_PARTY}");
        let (patch, file) = (patch.to_string(), self.plane.path("pod.json"));
        let command = match self.way {
            Way::Patch => ["patch", "pod", &self.name, "--patch", &patch],
            Way::Apply => {
                (intent["apiVersion"], intent["kind"]) = ("v1".into(), "Pod".into());
                intent["metadata"]["name"] = self.name.as_str().into();
                std::fs::write(&file, intent.to_string()).unwrap();
                ["apply", "--server-side", "--validate=false", "--filename", file.to_str().unwrap()]
            }
        };
        self.plane.kubectl_ok(&[&command[..], &[&manager], flags].concat());
    }

    fn add_marks(&self) {
        let metadata = json!({"metadata": {"finalizers": [FINALIZER], "labels": {LABEL: "no"}}});
        self.write(metadata.clone(), metadata, &[]);
        let status = json!({"status": {"conditions": [{"type": CONDITION, "status": "False"}]}});
        self.write(status.clone(), status, &["--subresource=status"]);
    }

    fn withdraw_label_and_condition(&self) {
        self.write(
            json!({"metadata": {"labels": {LABEL: null}}}),
            json!({"metadata": {"finalizers": [FINALIZER]}}),
            &[],
        );
        let patch = json!({"status": {"conditions": [{"type": CONDITION, "$patch": "delete"}]}});
        self.write(patch, json!({"status": {}}), &["--subresource=status"]);
    }

    fn withdraw_finalizer(&self) {
        self.write(json!({"metadata": {"$deleteFromPrimitiveList/finalizers": [FINALIZER]}}), json!({}), &[]);
    }
}

async fn story(plane: &ControlPlane, managed_by: Option<&str>, way: Way, outcome: &str) -> Story {
    let job = format!("{way:?}-{outcome}-{}", managed_by.is_some()).to_lowercase();
    plane.create_batch(
        "Job",
        &job,
        &json!({"managedBy": managed_by, "backoffLimit": 0, "template": pod_template("run")}),
    );
    let selector = format!("--selector=job-name={job}");
    let running = || {
        let name = plane.kubectl_ok(&["get", "pods", &selector, "--field-selector=status.phase=Running", "-o=name"]);
        Some(name.trim().strip_prefix("pod/")?.to_owned())
    };
    let pod = Pod { plane, name: plane.eventually(OURS, "a running Pod", running).await, way };
    pod.add_marks();
    plane.kubectl_ok(&["annotate", "--overwrite", "pod", &pod.name, &format!("{OUTCOME}={outcome}")]);
    let is_counted = || (pod.get()?["metadata"]["finalizers"] == json!([FINALIZER])).then_some(());
    plane.eventually(OURS, "the removal of the tracking finalizer", is_counted).await;
    let counted = pod.marks();
    pod.withdraw_label_and_condition();
    let withdrawn = pod.marks();
    plane.kubectl_ok(&["delete", "pod", &pod.name, "--wait=false"]);
    pod.withdraw_finalizer();
    (counted, withdrawn, pod.get().is_some())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn the_marks_of_a_third_party_on_a_pod_work_as_under_the_built_in_job_controller() {
    turns::take(Load::Timed);
    let mut plane = ControlPlane::start(Options::without_accounts()).await;
    plane.start_controller_manager("job-controller", &UNTHROTTLED);
    plane.spawn(OURS, &mut controller(&plane.admin_kubeconfig(), &["--controllers=kubernetes-job"]));
    let _kubelet = AbortOnDropHandle::new(TaskTracker::new().spawn(kubelet::run(plane.client().await)));
    for way in [Way::Patch, Way::Apply] {
        for outcome in ["complete", "fail"] {
            let built_in = story(&plane, None, way, outcome).await;
            let (counted, withdrawn, remains) = &built_in;
            assert_eq!(*counted, Marks { finalizer: true, label: true, condition: true, ownerships: 2 });
            assert!(withdrawn.finalizer && !withdrawn.label && !withdrawn.condition && !remains, "{built_in:?}");
            assert_eq!(story(&plane, Some(MANAGED_BY_US), way, outcome).await, built_in, "{way:?}, {outcome}");
        }
    }
}
