//! Adopted CronJobs, and the same with everything that reports on them while the reads and writes for that are slow.

use serde_json::{Value, json};

use super::kind::Kind;
use super::script::{self, Action};
use super::servers::{Server, controller};
use super::world::World;
use super::{UNTHROTTLED, seed};
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::turns::{self, Load};

const PAIRS: usize = 10;
/// `Replace` and a deleted Job are left out, because there the decision itself needs a GET.
const POLICIES: [&str; 2] = ["Forbid", "Allow"];
const ACTIONS: [Action; 6] = [Action::Hang, Action::Hang, Action::Hang, Action::Fail, Action::Fail, Action::Succeed];

fn adopt(cronjob: &mut Value) {
    cronjob["metadata"]["labels"] = json!({"cronjob-controller.dev/managed": "true"});
    cronjob["spec"]["startingDeadlineSeconds"] = 0.into();
    cronjob["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = Value::Null;
}

fn adopt_and_report(cronjob: &mut Value) {
    adopt(cronjob);
    cronjob["metadata"]["annotations"] =
        json!({"cronjob-controller.dev/succeed-within": "30s", "cronjob-controller.dev/keep-output": "true"});
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn reporting_delays_no_run_while_its_requests_are_slow() {
    turns::take(Load::Timed);
    let seed = seed();
    let mut plane = ControlPlane::start(Options::default()).await;
    plane.start_controller_manager("cronjob-controller", &UNTHROTTLED);
    let client = plane.client().await;
    let (receiver, proxy) = (Server::receiver().await, Server::slow_proxy(client.clone()).await);
    let kind = Kind::Kubernetes;
    let worlds = [World::new(&client, kind, "plain").await, World::new(&client, kind, "reported").await];
    let mut plain = controller(&plane.admin_kubeconfig(), &["--cronjob-controller=marked", "--namespaces=plain"]);
    plane.spawn("plain", &mut plain);
    let mut reported = controller(&proxy.kubeconfig(&plane), &["--cronjob-controller=marked", "--namespaces=reported"]);
    plane.spawn("reported", reported.arg("--config").arg(receiver.configuration(&plane)));

    let pairs = script::draw(seed, PAIRS, &POLICIES, &ACTIONS);
    let start = script::start().await;
    tokio::join!(worlds[0].create(&pairs, adopt), worlds[1].create(&pairs, adopt_and_report));
    let mismatches = script::play(&pairs, &worlds, start).await;

    let jobs = worlds[0].created_jobs();
    println!(
        "adopted, seed {seed}: {} of {PAIRS} pairs differ; {jobs} Jobs without reports; {} requests held; {} notifications",
        mismatches.len(),
        proxy.count(),
        receiver.count(),
    );
    assert!(mismatches.is_empty(), "{}\n{}", script::describe(&mismatches), plane.logged("reported"));
    assert!(jobs > 2 * PAIRS && proxy.count() > 0 && receiver.count() > 0, "too little has happened");
}
