//! A user who may patch only `cronjobs/status` cannot request a run or set a policy.

use std::time::Duration;

use serde_json::json;

use super::installed::{PREFIX, adopted, install, task};
use crate::managed::cluster::assert_has;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn status_annotations_ignored() {
    let plane = install().await;
    let _leader = plane.start_leader(&mut plane.controller()).await;
    let mut object = adopted(task("complete"));
    object["spec"]["suspend"] = true.into();
    plane.send("create", &object);
    plane.ctl("create role status --verb=get,patch --resource=cronjobs/status");
    plane.ctl("create rolebinding status --role=status --user=writer");
    let write = |manager: &str, key: &str, value: &str| {
        let patch = json!({"metadata": {"annotations": {key: value}}}).to_string();
        let manager = format!("--field-manager={manager}");
        plane.kubectl_ok(&["patch", "cronjob/task", "--as=writer", "--subresource=status", &manager, "-p", &patch]);
    };
    write("kubectl-annotate", &format!("{PREFIX}run.forged"), r#"now force {"MODE":"forged"}"#);
    assert_has(&plane.await_warning("default", "CronJob", "IgnoredAnnotation").await, "run.forged is ignored");
    // The API server merges the oldest updaters into one entry without a subresource.
    (0..12).for_each(|number| write(&format!("writer-{number:02}"), &format!("filler-{number}"), ""));
    assert_has(&plane.ctl("get cronjob/task --show-managed-fields -o json"), "ancient-changes");
    // Entries are ordered by whole seconds, so one from the same second as those could be merged before them.
    tokio::time::sleep(Duration::from_secs(1)).await;
    write("writer", &format!("{PREFIX}jitter"), "a value that would hold all runs");

    plane.cron(0, "trigger task --wait");
    let jobs = plane.items("jobs");
    assert!(jobs.len() == 1 && !jobs[0].to_string().contains("forged"), "{jobs:?}");
    assert_has(&plane.command(0, "doctor"), "jitter is ignored");
}
