//! Helpers for tests that drive an installed controller through kubectl.

use std::time::Duration;

use chrono::{DurationRound, FixedOffset, TimeDelta};
use cronjob_controller::clock::Clock;
use serde_json::{Value, json};

use super::controlplane::ControlPlane;
use super::kubelet::OUTCOME;
use super::process::{binary, text};

/// A Pod template whose Pods the stand-in kubelet ends with `outcome`.
pub(crate) fn pod_template(outcome: &str) -> Value {
    json!({
        "metadata": {"annotations": {OUTCOME: outcome}},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "none"}]},
    })
}

impl ControlPlane {
    /// Runs kubectl with the arguments in `line`, which are separated by spaces.
    pub(crate) fn ctl(&self, line: &str) -> String {
        self.kubectl_ok(&line.split(' ').collect::<Vec<_>>())
    }

    pub(crate) fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.ctl(&format!("{line} -o json"))).unwrap()
    }

    /// Passes `object` to a kubectl command and returns the stored object.
    pub(crate) fn send(&self, command: &str, object: &Value) -> Value {
        let file = self.path("sent.json");
        std::fs::write(&file, object.to_string()).unwrap();
        self.json(&format!("{command} --validate=false -f {}", file.display()))
    }

    /// Runs one of our commands as the administrator, checks its exit code and returns all its output.
    #[track_caller]
    pub(crate) fn command(&self, code: i32, line: &str) -> String {
        let output = binary().env("KUBECONFIG", self.admin_kubeconfig()).args(line.split(' ')).output().unwrap();
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{line}:\n{printed}");
        printed
    }

    /// Creates a `batch/v1` object in the namespace `default`. The server drops fields that it does not know.
    pub(crate) fn create_batch(&self, kind: &str, name: &str, spec: &Value) {
        let object = json!({"apiVersion": "batch/v1", "kind": kind, "metadata": {"name": name}, "spec": spec});
        let file = self.path("object.json");
        std::fs::write(&file, object.to_string()).unwrap();
        self.kubectl_ok(&["create", "--validate=false", "-f", file.to_str().unwrap()]);
    }

    /// The object `kind/name`, if it exists.
    pub(crate) fn object(&self, name: &str) -> Option<Value> {
        let text = self.kubectl_ok(&["get", name, "--ignore-not-found", "-o", "json"]);
        (!text.is_empty()).then(|| serde_json::from_str(&text).unwrap())
    }

    pub(crate) fn patch_status(&self, name: &str, status: &Value) {
        let patch = json!({ "status": status }).to_string();
        self.kubectl_ok(&["patch", name, "--subresource=status", "--type=merge", "-p", &patch]);
    }

    /// Creates a daily CronJob in Shanghai that was due two minutes ago. Returns `job/NAME` and the scheduled time.
    pub(crate) fn create_overdue_cronjob(&self, name: &str) -> (String, String) {
        let due = (Clock::system().wall() - TimeDelta::minutes(2)).duration_trunc(TimeDelta::minutes(1)).unwrap();
        let local = due.with_timezone(&FixedOffset::east_opt(8 * 3600).unwrap());
        let spec = json!({
            "schedule": local.format("%-M %-H * * *").to_string(), "timeZone": "Asia/Shanghai",
            "jobTemplate": {"spec": {"template": pod_template("complete")}},
        });
        self.create_batch("CronJob", name, &spec);
        let before = (due - TimeDelta::days(1)).to_rfc3339();
        self.patch_status(&format!("cronjob/{name}"), &json!({ "lastScheduleTime": before }));
        (format!("job/{name}-{}", due.timestamp() / 60), local.to_rfc3339())
    }

    /// The log of the program `name` so far.
    pub(crate) fn logged(&self, name: &str) -> String {
        std::fs::read_to_string(self.log(name)).unwrap_or_default()
    }

    /// Polls until there is a value. Panics with the log of the program `name` after two minutes.
    pub(crate) async fn eventually<T>(&self, name: &str, what: &str, mut poll: impl FnMut() -> Option<T>) -> T {
        let clock = Clock::system();
        let until = clock.mono() + Duration::from_secs(120);
        loop {
            if let Some(value) = poll() {
                return value;
            }
            assert!(clock.mono() < until, "timed out waiting for {what}; log of {name}:\n{}", self.logged(name));
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
    }
}
