//! Runs `kubectl cron` through the real kubectl, and sets up CronJobs whose daily run is overdue.

use std::path::Path;
use std::process::{Command, Output};

use chrono::{DurationRound, SecondsFormat, TimeDelta};
use cronjob_controller::clock::Clock;
use cronjob_controller::model::WallTime;
use serde_json::{Value, json};

use crate::managed::cluster::{cronjob, group};
use crate::support::binaries::find;
use crate::support::controlplane::ControlPlane;
use crate::support::process::text;

pub(crate) const PLUGIN: &str = env!("CARGO_BIN_EXE_kubectl-cron");

pub(crate) fn minutes_from_now(minutes: i64) -> WallTime {
    Clock::system().wall().duration_trunc(TimeDelta::minutes(1)).unwrap() + TimeDelta::minutes(minutes)
}

pub(crate) fn rfc3339(at: WallTime) -> String {
    at.to_rfc3339_opts(SecondsFormat::Secs, true)
}

/// A CronJob that runs every day at the time of `at`.
pub(crate) fn daily(api: &str, name: &str, at: WallTime) -> Value {
    let mut object = cronjob(api, name, None);
    object["spec"]["schedule"] = at.format("%M %H * * *").to_string().into();
    object
}

/// The outcome, reason and source of a run.
pub(crate) fn verdict(run: &Value) -> Value {
    json!([run["outcome"], run["reason"], run["source"]])
}

impl ControlPlane {
    /// Creates `object` as if its last run had been `days` before `due`.
    pub(crate) fn create_due(&self, namespace: &str, object: &Value, due: WallTime, days: i64) {
        self.send(&format!("create -n {namespace}"), object);
        let (api, name) = (object["apiVersion"].as_str().unwrap(), object["metadata"]["name"].as_str().unwrap());
        let status = json!({"status": {"lastScheduleTime": due - TimeDelta::days(days)}});
        self.ctl(&format!(
            "patch -n {namespace} cronjob.{}/{name} --subresource=status --type=merge -p {status}",
            group(api)
        ));
    }

    /// Creates the namespace `full`, in which the API server rejects all Jobs.
    pub(crate) fn create_full_namespace(&self) {
        self.ctl("create namespace full");
        self.ctl("create -n full quota none --hard=count/jobs.batch=0,count/jobs.batch.volcano.sh=0");
        let none = json!({"count/jobs.batch": "0", "count/jobs.batch.volcano.sh": "0"});
        self.ctl(&format!(
            "patch -n full quota/none --subresource=status -p {}",
            json!({"status": {"hard": none, "used": none}})
        ));
    }

    /// kubectl, with the plugin and this control plane's directory on the PATH.
    pub(crate) fn kubectl_with_plugin(&self) -> Command {
        let path = std::env::join_paths([Path::new(PLUGIN).parent().unwrap(), &self.path("")]).unwrap();
        let mut command = Command::new(find("kubectl"));
        command.env_clear().env("PATH", path).env("HOME", self.path("")).env("KUBECONFIG", self.admin_kubeconfig());
        command
    }

    #[track_caller]
    fn cron_output(&self, code: i32, line: &str) -> Output {
        let output = self.kubectl_with_plugin().arg("cron").args(line.split(' ')).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}:\n{}{}", text(&output.stdout), text(&output.stderr));
        output
    }

    /// Checks the exit code and returns all output.
    #[track_caller]
    pub(crate) fn cron(&self, code: i32, line: &str) -> String {
        let output = self.cron_output(code, line);
        let printed = text(&output.stdout) + &text(&output.stderr);
        println!("$ kubectl cron {line}\n{printed}");
        printed
    }

    #[track_caller]
    pub(crate) fn cron_json(&self, line: &str) -> Value {
        serde_json::from_slice(&self.cron_output(0, &format!("{line} -o json")).stdout).unwrap()
    }

    /// One field of each item.
    #[track_caller]
    pub(crate) fn cron_column(&self, line: &str, field: &str) -> Value {
        self.cron_json(line)["items"].as_array().unwrap().iter().map(|item| item[field].clone()).collect()
    }

    pub(crate) fn annotation_keys(&self, object: &str) -> Vec<String> {
        let object = self.json(&format!("get {object}"));
        object["metadata"]["annotations"].as_object().into_iter().flat_map(|it| it.keys().cloned()).collect()
    }
}
