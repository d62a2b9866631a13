//! A burst of Jobs beside the real kube-scheduler (rule `pods-wait-for-scheduler`).

use std::collections::BTreeSet;

use http::Method;
use serde_json::{Value, json};

use super::servers::controller;
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::request::request;
use crate::support::scheduler::create_node;
use crate::support::turns::{self, Load};

const JOBS: usize = 700;
/// Every tenth Job fits no Node.
const UNSCHEDULABLE: usize = JOBS / 10;
/// Below the default, so that the scheduler is the limit even for a debug build on a slow machine.
const SCHEDULER_QPS: usize = 30;

/// The fields of each Pod that show whether the scheduler has handled it, as `NODE/STATUS`.
fn placements(plane: &ControlPlane) -> Vec<String> {
    let fields =
        r#"jsonpath={range .items[*]}{.spec.nodeName}/{.status.conditions[?(@.type=="PodScheduled")].status} {end}"#;
    plane.kubectl_ok(&["get", "pods", "-o", fields]).split_whitespace().map(str::to_owned).collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn a_burst_keeps_the_queue_of_kube_scheduler_short() {
    turns::take(Load::Timed);
    let mut plane = ControlPlane::start(Options::without_accounts()).await;
    plane.start_scheduler(SCHEDULER_QPS);
    let client = plane.client().await;
    for number in 0..7 {
        create_node(client.clone(), format!("node-{number}")).await;
    }
    for number in 0..JOBS {
        let mut template = pod_template("hang");
        if number % 10 == 0 {
            template["spec"]["nodeSelector"] = json!({"missing": "true"});
        }
        let job = json!({"metadata": {"name": format!("job-{number}")}, "spec": {"template": template}});
        request(&client, Method::POST, "/apis/batch/v1/namespaces/default/jobs", &job).await.unwrap();
    }
    let flags = ["--controllers=kubernetes-job", "--job-controller=all"];
    plane.spawn("ours", &mut controller(&plane.admin_kubeconfig(), &flags));

    let mut longest_queue = 0;
    let all_handled = || {
        let placements = placements(&plane);
        let unhandled = placements.iter().filter(|placement| *placement == "/").count();
        longest_queue = longest_queue.max(unhandled);
        (placements.len() >= JOBS && unhandled == 0).then_some(placements)
    };
    let placements = plane.eventually("ours", "all Pods to be handled", all_handled).await;
    assert_eq!(placements.iter().filter(|placement| *placement == "/False").count(), UNSCHEDULABLE);
    assert!(longest_queue < JOBS / 4, "{longest_queue} Pods waited for the scheduler at once");

    let pods = request(&client, Method::GET, "/api/v1/namespaces/default/pods", &Value::Null).await.unwrap();
    let owners = pods["items"].as_array().unwrap().iter().map(|pod| pod["metadata"]["generateName"].to_string());
    assert_eq!((placements.len(), BTreeSet::from_iter(owners).len()), (JOBS, JOBS));
}
