//! The questions of an incident, each answered by one command after a restart and with all events deleted.

use chrono::{Datelike, NaiveTime, TimeDelta, Weekday};
use cronjob_controller::model::WallTime;
use serde_json::json;
use tokio_util::task::TaskTracker;

use crate::managed::cluster::{APIS, assert_has, group};
use crate::managed::plugin::{daily, minutes_from_now, rfc3339, verdict};
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::kubelet;
use crate::support::process::{KillOnDrop, binary};

const HISTORY: &str = "cronjob-controller.dev/history";

fn start_controller(plane: &ControlPlane) -> KillOnDrop {
    let flags = "run --cronjob-controller=all --controllers=*,kubernetes-job --job-controller=all \
                 --leader-elect=false --metrics-bind-address=0 --health-probe-bind-address=0";
    let log = std::fs::File::create(plane.log("ours")).unwrap();
    KillOnDrop::spawn(binary().args(flags.split(' ')).arg("--kubeconfig").arg(plane.admin_kubeconfig()).stderr(log))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn one_command_answers_each_question_after_a_restart_without_events() {
    let plane = ControlPlane::start(Options::without_accounts()).await;
    TaskTracker::new().spawn(kubelet::run(plane.client().await));
    plane.ctl("create -f config/crd");
    plane.ctl("wait --for=condition=Established -f config/crd");
    plane.create_full_namespace();
    let (last_night, soon) = (minutes_from_now(-8 * 60), minutes_from_now(45));
    for api in APIS {
        let mut backup = daily(api, "backup", last_night);
        plane.create_due("full", &backup, last_night, 1);
        backup["spec"]["startingDeadlineSeconds"] = 600.into();
        plane.create_due("default", &backup, last_night, 1);
        plane.send("create", &daily(api, "soon", soon));
    }
    let first = start_controller(&plane);
    let expected = json!(["Blocked", "Blocked", "Missed", "Missed"]);
    let is_recorded = || {
        let backups = plane.items("cronjobs.batch,cronjobs.batch.volcano.sh -A --field-selector=metadata.name=backup");
        backups.iter().all(|it| it["metadata"]["annotations"][HISTORY].is_string())
    };
    plane.eventually("ours", "the histories", || is_recorded().then_some(())).await;
    drop(first);
    let _second = start_controller(&plane);
    // The ping of a backfill shows that the new process reconciles.
    assert_has(&plane.cron(1, "backfill cronjob.batch/backup --from 1h"), "no scheduled time");
    plane.ctl("delete events --all -A");

    assert_eq!(plane.cron_column("list -A --unhealthy", "health"), expected);
    assert_eq!(plane.cron_column("list -A --within 1h", "nextRun"), json!([soon, soon]));
    assert_has(&plane.cron(0, "list -A --within 1h"), &soon.format("%F %R UTC").to_string());
    assert_has(&plane.cron(1, "explain backup"), "choose with -n or --api");
    for api in APIS {
        let backup = format!("cronjob.{}/backup", group(api));
        why_did_it_not_run(&plane, &backup, last_night);
        run_it_now(&plane, &backup);
        pause_until_monday(&plane, &backup);
    }
    a_backfill_runs_each_time_once(&plane, last_night);
    a_pause_after_failures_is_explained_and_resumed(&plane, last_night).await;
    the_victims_of_an_outage_run_again(&plane, last_night).await;
}

async fn the_victims_of_an_outage_run_again(plane: &ControlPlane, due: WallTime) {
    plane.ctl("create namespace victims");
    let names = ["a", "b", "healthy", "other-team", "suspended"];
    for name in names {
        let mut object = daily(APIS[0], name, due);
        object["metadata"]["labels"] = json!({"team": if name == "other-team" { "other" } else { "shop" }});
        let outcome = if name == "healthy" { "complete" } else { "fail" };
        object["spec"]["jobTemplate"]["spec"] = json!({"backoffLimit": 0, "template": pod_template(outcome)});
        plane.create_due("victims", &object, due, 1);
    }
    let health = || plane.cron_column("list -n victims", "health");
    let failed = json!(["Failing", "Failing", "Healthy", "Failing", "Failing"]);
    plane.eventually("ours", "the failures", || (health() == failed).then_some(())).await;
    plane.cron(0, "pause suspended -n victims");
    let repair = json!({"spec": {"jobTemplate": {"spec": {"template": pod_template("complete")}}}});
    for name in names {
        plane.ctl(&format!("patch -n victims cronjob.batch/{name} --type=merge -p {repair}"));
    }

    let line = "trigger --failed -n victims -l team=shop";
    let jobs = || plane.items("jobs.batch -n victims").len();
    let listed = plane.cron(1, line);
    for expected in ["victims/a, ", "victims/suspended is left out: it is suspended", "a run of 2 CronJobs", "--yes"] {
        assert_has(&listed, expected);
    }
    plane.cron(0, &format!("{line} --dry-run"));
    assert_has(&plane.cron(0, &format!("{line} --since {}", rfc3339(minutes_from_now(2)))), "No CronJob");
    assert_has(&plane.cron(1, "trigger --failed -n victims a healthy"), "a run of 1 CronJob now");
    assert_eq!(jobs(), 5);
    assert_has(&plane.cron(0, &format!("{line} --since 9h --yes --wait")), "[2/2]");
    assert_eq!((jobs(), health()), (7, json!(["Healthy", "Healthy", "Healthy", "Failing", "Suspended"])));
    assert_has(&plane.cron(0, "trigger healthy other-team -n victims --wait"), "[2/2]");
    assert_eq!(jobs(), 9);
}

fn why_did_it_not_run(plane: &ControlPlane, backup: &str, due: WallTime) {
    let run = &plane.cron_json(&format!("explain {backup} --at {}", due.format("%R")))["run"];
    assert_eq!((verdict(run), &run["scheduledTime"]), (json!(["Skipped", "Deadline", "history"]), &json!(due)));
    assert_has(&plane.cron(0, &format!("explain {backup}")), "Raise the starting deadline");
    let rejected = format!("explain {backup} -n full");
    assert_eq!(verdict(&plane.cron_json(&rejected)["run"]), json!(["Waiting", "CreateFailed", "history"]));
    assert_has(&plane.cron(0, &rejected), "exceeded quota: none");
}

fn run_it_now(plane: &ControlPlane, backup: &str) {
    let created = plane.cron(0, &format!("trigger {backup} --env MODE={{a=\"b\"}}..force"));
    let job = plane.json(&format!("get {}", created.split(' ').next().unwrap()));
    assert_has(&job["spec"].to_string(), &json!({"name": "MODE", "value": "{a=\"b\"}..force"}).to_string());
    assert_eq!(plane.cron_column(&format!("history {backup}"), "job")[0], job["metadata"]["name"]);
    assert_eq!(plane.annotation_keys(backup), [HISTORY]);
    assert_has(&plane.cron(1, &format!("trigger {backup} -n full")), "exceeded quota: none");
    assert_eq!(plane.annotation_keys(&format!("{backup} -n full")), [HISTORY]);
}

fn pause_until_monday(plane: &ControlPlane, backup: &str) {
    plane.cron(0, &format!("pause {backup}"));
    assert_has(&plane.cron(0, "pause --all --until monday --dry-run"), "default/backup stays suspended");
    assert_has(&plane.cron(0, &format!("pause {backup} --until monday")), "00:00 UTC (was suspended)");
    let object = plane.json(&format!("get {backup}"));
    let until = &object["metadata"]["annotations"]["cronjob-controller.dev/pause-until"];
    let until: WallTime = until.as_str().unwrap().parse().unwrap();
    assert_eq!((until.weekday(), until.time()), (Weekday::Mon, NaiveTime::MIN));
    let next = plane.cron_column(&format!("list {backup}"), "nextRun");
    assert!(next[0].as_str().unwrap().parse::<WallTime>().unwrap() >= until);
    assert_has(&plane.cron(0, &format!("resume {backup}")), "resumed; next run");
    assert_eq!(plane.annotation_keys(backup), [HISTORY]);
}

fn a_backfill_runs_each_time_once(plane: &ControlPlane, due: WallTime) {
    plane.send("create", &daily(APIS[0], "report", due));
    let times = [0, 1, 2].map(|days| due - TimeDelta::days(days));
    let line = format!("backfill report --from {} --wait", rfc3339(times[2]));
    assert_has(&plane.cron(0, &format!("{line} --dry-run")), "3 runs");
    assert_eq!(plane.annotation_keys("cronjob.batch/report"), [""; 0]);
    let printed = plane.cron(0, &line);
    assert_eq!(printed.matches("Succeeded").count(), 3);
    assert_has(&printed, "3 of 3 runs have ended");
    assert_eq!(plane.cron_column("history report", "scheduledTime"), json!(times));
    assert_eq!(plane.annotation_keys("cronjob.batch/report"), [HISTORY]);
}

async fn a_pause_after_failures_is_explained_and_resumed(plane: &ControlPlane, due: WallTime) {
    let mut object = daily(APIS[0], "broken", due);
    object["metadata"]["annotations"] = json!({"cronjob-controller.dev/pause-after-failures": "1"});
    object["spec"]["jobTemplate"]["spec"] = json!({"backoffLimit": 0, "template": pod_template("fail")});
    plane.create_due("default", &object, due, 1);
    let next_run = || plane.cron_column("list broken", "nextRun")[0].take();
    plane.eventually("ours", "the pause", || next_run().is_null().then_some(())).await;
    assert_has(&plane.cron(0, "explain broken"), "kubectl cron resume broken -n default");
    plane.cron(0, "resume broken");
    // Requested runs show why they failed, and do not pause it again.
    assert_has(&plane.cron(1, "trigger broken --wait"), "backoff limit");
    assert_has(&plane.cron(1, "backfill broken --from 1d --wait"), "backoff limit");
    assert_eq!(next_run(), json!(due + TimeDelta::days(1)));

    let outstanding = || plane.cron_column("list broken", "outstanding")[0].take();
    assert_eq!(outstanding(), json!({"count": 1, "times": [due]}));
    assert_has(&plane.cron(0, "dismiss broken"), "dismissed: 1 outstanding time");
    assert_eq!(outstanding(), json!(null));
}
