//! `max-duration` under `concurrencyPolicy: Forbid`, with a container that uses its whole grace period.

use serde_json::json;

use crate::node::client::{Node, name};
use crate::node::workload::{cronjob, history, pod_spec};

pub(crate) fn forbid_waits_for_the_pod_of_a_timed_out_run(node: &Node) {
    let mut ledger = cronjob("ledger", "trap 'echo finishing the batch' TERM; while :; do sleep 1; done");
    // Just over a minute, so that the next run is already due when the first one times out.
    ledger["metadata"]["annotations"] = json!({"cronjob-controller.dev/max-duration": "62s"});
    ledger["spec"]["concurrencyPolicy"] = json!("Forbid");
    // Keeps the built-in controller from starting the first run.
    ledger["spec"]["suspend"] = json!(true);
    pod_spec(&mut ledger)["terminationGracePeriodSeconds"] = json!(15);
    node.create(&ledger);
    node.controller(&["adopt", "ledger"]);
    let mut events = node.watch_pods();
    node.cron(&["resume", "ledger"]);

    let first = events.next().expect("the first run's Pod")["object"].take();
    let (mut ran_while_terminating, mut ended) = (false, false);
    loop {
        let event = events.next().expect("the next run's Pod");
        let pod = &event["object"];
        if name(pod) != name(&first) {
            assert!(ended, "{} was created before {} had ended", name(pod), name(&first));
            assert_ne!(pod["metadata"]["ownerReferences"], first["metadata"]["ownerReferences"], "not a new run");
            break;
        }
        let phase = &pod["status"]["phase"];
        ended = event["type"] == "DELETED" || phase == "Failed";
        ran_while_terminating |= phase == "Running" && pod["metadata"]["deletionTimestamp"].is_string();
    }
    assert!(ran_while_terminating, "the first Pod had no grace period");

    let run = node.wait_for("the first run's outcome", || history(node, "ledger").into_iter().next());
    assert_eq!(run["result"], "timedOut", "{run}");
    node.wait_until("the next run's container", || {
        node.list(&["pods"]).iter().any(|pod| name(pod) != name(&first) && pod["status"]["phase"] == "Running")
    });
    node.kubectl(&["delete", "cronjob/ledger", "--cascade=foreground", "--timeout=3m"]);
}
