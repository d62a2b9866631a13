//! The Pod of deploy/install-replace.yaml, as shipped, with the receivers of the manual, and with the user that
//! OpenShift would assign.

use chrono::{DurationRound, FixedOffset, TimeDelta};
use cronjob_controller::clock::Clock;
use serde_json::{Value, json};

use crate::node::client::{Node, name, string};
use crate::node::installation::{NAME, NAMESPACE};
use crate::node::manual::{commands, run};
use crate::node::receiver::Receiver;
use crate::node::replica;
use crate::node::workload::{LEAP_DAY, cronjob, mark_adopted};

pub(crate) fn the_pod_of_install_replace_yaml_runs(node: &Node) {
    let workloads = node.create_namespace("manifest");
    let node = node.in_namespace(NAMESPACE);
    node.import_controller(&format!("{NAME}:{}", env!("CARGO_PKG_VERSION")));
    node.run("kubectl", &["apply", "--filename=deploy/install-replace.yaml"]);
    node.kubectl(&["scale", "deployment", NAME, "--replicas=1"]);
    check_replica(&workloads, replica::IMAGE_USER);
    let receiver = Receiver::start(&workloads);
    let [recipe] = commands("docs/guides/notifications.md", "With plain manifests");
    run(&node, &format!("WEBHOOK={}", receiver.url), &recipe);

    // OpenShift's admission adds these two fields, from the namespace's range.
    let user = 1_000_680_000;
    let container = json!({"name": "controller", "securityContext": {"runAsUser": user}});
    let patch =
        json!({"spec": {"template": {"spec": {"securityContext": {"fsGroup": user}, "containers": [container]}}}});
    node.kubectl(&["patch", "deployment", NAME, "--patch", &patch.to_string()]);
    let pod = check_replica(&workloads, user);
    let mut failing = cronjob("failing", "exit 1");
    mark_adopted(&mut failing, 3600);
    failing["spec"]["schedule"] = json!(LEAP_DAY);
    workloads.create(&failing);
    workloads.cron(&["trigger", "failing"]);
    workloads.wait_until("an alert", || receiver.messages().iter().any(|text| text.contains("manifest/failing")));
    assert_eq!(replica::signal(&node, &pod, "SIGTERM"), 0);

    containerd_rejects_a_group_without_a_user(&workloads);
}

/// Waits until the only replica is a ready one of this user, and checks that it starts a run.
fn check_replica(node: &Node, user: u32) -> Value {
    let pod = node.wait_for(&format!("a ready replica as user {user}"), || {
        let [pod] = <[Value; 1]>::try_from(replica::all(node)).ok()?;
        let wanted = pod["spec"]["containers"][0]["securityContext"]["runAsUser"].as_u64();
        (replica::is_ready(&pod) && wanted.unwrap_or(replica::IMAGE_USER.into()) == u64::from(user)).then_some(pod)
    });
    replica::assert_live_and_confined(node, &pod, user);
    starts_an_overdue_run(node, &format!("user-{user}"));
    pod
}

/// The CronJob is adopted, so the built-in controller leaves it alone. Its time zone has no file in the image.
fn starts_an_overdue_run(node: &Node, cronjob_name: &str) {
    let due = Clock::system().wall().duration_trunc(TimeDelta::minutes(1)).unwrap() - TimeDelta::minutes(2);
    let local = due.with_timezone(&FixedOffset::east_opt(8 * 3600).unwrap());
    let mut overdue = cronjob(cronjob_name, "true");
    overdue["spec"]["schedule"] = json!(local.format("%-M %-H * * *").to_string());
    overdue["spec"]["timeZone"] = json!("Asia/Shanghai");
    mark_adopted(&mut overdue, 3600);
    node.create(&overdue);
    let status = json!({"status": {"lastScheduleTime": due - TimeDelta::days(1)}}).to_string();
    node.kubectl(&["patch", "cronjob", cronjob_name, "--subresource=status", "--type=merge", "--patch", &status]);
    let expected = format!("{cronjob_name}-{}", due.timestamp() / 60);
    let job = node.wait_for(&expected, || node.list(&["jobs"]).into_iter().find(|job| name(job) == expected));
    assert_eq!(job["metadata"]["annotations"]["batch.kubernetes.io/cronjob-scheduled-timestamp"], local.to_rfc3339());
}

/// This is why the manifests set `runAsGroup` on the container.
fn containerd_rejects_a_group_without_a_user(node: &Node) {
    let container = json!({"name": "main", "image": "localhost/busybox:1"});
    let spec = json!({"securityContext": {"runAsGroup": replica::IMAGE_USER}, "containers": [container]});
    node.create(&json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "group-only"}, "spec": spec}));
    let selector = "--field-selector=reason=FailedCreatePodSandBox,involvedObject.name=group-only";
    let event = node.wait_for("the rejection of the sandbox", || node.list(&["events", selector]).pop());
    assert!(string(&event["message"]).contains("without user"), "{event}");
}
