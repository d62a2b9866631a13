//! CronJobs that the built-in controller runs alone, and the same observed with receivers.

use std::process::{Command, Stdio};

use chrono::TimeDelta;

use super::conflicts::AuditLog;
use super::kind::Kind;
use super::script::{self, Action, Mismatch};
use super::servers::{Server, controller};
use super::world::{Difference, World};
use super::{UNTHROTTLED, seed};
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::process::KillOnDrop;
use crate::support::turns::{self, Load};
use crate::volcano::find_volcano;

const PAIRS: usize = 50;
const POLICIES: [&str; 4] = ["Forbid", "Allow", "Forbid", "Replace"];
const ACTIONS: [Action; 10] = [
    Action::Hang,
    Action::Hang,
    Action::Hang,
    Action::Succeed,
    Action::Succeed,
    Action::Fail,
    Action::DeleteJob,
    Action::ToggleSuspend,
    Action::ToggleSchedule,
    Action::CreateJobByHand,
];
const OBSERVER: &str = "observer";
/// A write of ours can still fall into the same milliseconds as a user's action.
const MOST_CONFLICTS: usize = 3;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn observing_changes_no_run_of_the_built_in_controller() {
    turns::take(Load::Timed);
    let seed = seed();
    let (mut plane, audit) = start_plane().await;
    let controllers = "cronjob-controller,ttl-after-finished-controller,garbage-collector-controller";
    plane.start_controller_manager(controllers, &UNTHROTTLED);
    compare(&plane, &audit, Kind::Kubernetes, seed).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Volcano"]
async fn observing_changes_no_run_of_volcano() {
    let volcano = find_volcano();
    turns::take(Load::Timed);
    let seed = seed();
    let (mut plane, audit) = start_plane().await;
    let crds = volcano.join("crds").display().to_string();
    plane.kubectl_ok(&["create", "--filename", &crds]);
    plane.kubectl_ok(&["wait", "--for=condition=Established", "--filename", &crds]);
    plane.start_controller_manager("garbage-collector-controller", &UNTHROTTLED);
    let mut manager = Command::new(volcano.join("vc-controller-manager"));
    manager.args(["--leader-elect=false", "--controllers=+cronjob-controller,+gc-controller"]);
    manager.args(["--kube-api-qps=500", "--kube-api-burst=1000", "--worker-threads-for-cronjob=20"]);
    plane.spawn("volcano", manager.arg("--kubeconfig").arg(plane.admin_kubeconfig()));
    compare(&plane, &audit, Kind::Volcano, seed).await;
}

async fn start_plane() -> (ControlPlane, AuditLog) {
    let audit = AuditLog::new();
    let plane = ControlPlane::start(Options { apiserver: audit.flags().to_vec() }).await;
    (plane, audit)
}

async fn compare(plane: &ControlPlane, audit: &AuditLog, kind: Kind, seed: u64) {
    let (client, receiver) = (plane.client().await, Server::receiver().await);
    let worlds = [World::new(&client, kind, "alone").await, World::new(&client, kind, "observed").await];
    let kubeconfig = plane.kubeconfig(OBSERVER, OBSERVER, Some("system:masters"));
    let mut observer =
        controller(&kubeconfig, &["--cronjob-controller=none", "--observe=all", "--namespaces=observed"]);
    observer.arg("--config").arg(receiver.configuration(plane)).stderr(Stdio::null());
    let first = KillOnDrop::spawn(&mut observer);

    let pairs = script::draw(seed, PAIRS, &POLICIES, &ACTIONS);
    let start = script::start().await;
    tokio::join!(worlds[0].create(&pairs, |_| {}), worlds[1].create(&pairs, |_| {}));
    let restart = async {
        // The new process catches up while the runs of the next minute start.
        script::wait_until(start + TimeDelta::seconds(2 * 60 + 30)).await;
        drop(first);
        script::wait_until(start + TimeDelta::milliseconds(3 * 60_000 - 300)).await;
        KillOnDrop::spawn(&mut observer)
    };
    let (mismatches, _second) = tokio::join!(script::play(&pairs, &worlds, start), restart);

    let (writes, jobs) = (audit.writes(OBSERVER), worlds[0].created_jobs());
    println!(
        "{kind:?}, seed {seed}: {} of {PAIRS} pairs differ; {jobs} Jobs alone; {} writes of ours, {} conflicts; {} notifications",
        mismatches.len(),
        writes.ours,
        writes.conflicts.len(),
        receiver.count(),
    );
    if is_tolerated(kind, &mismatches) {
        println!("tolerated, because only the unobserved twin was late: {}", script::describe(&mismatches));
    } else {
        assert!(mismatches.is_empty(), "{}", script::describe(&mismatches));
    }
    assert!(writes.conflicts.len() <= MOST_CONFLICTS, "{:#?}", writes.conflicts);
    assert!(jobs > 2 * PAIRS && writes.ours > 2 * PAIRS && receiver.count() > PAIRS, "too little has happened");
    assert_eq!((worlds[0].histories().len(), worlds[1].histories().len()), (0, PAIRS));
}

/// Volcano can create a Job late by itself. One such Job of a CronJob that is not observed says nothing about observing.
fn is_tolerated(kind: Kind, mismatches: &[Mismatch]) -> bool {
    let [only] = mismatches else { return false };
    kind == Kind::Volcano && only.difference == Difference::LateControl
}

#[test]
fn only_one_late_control_beside_volcano_is_tolerated() {
    let late_control = || Mismatch { difference: Difference::LateControl, description: String::new() };
    let other = || Mismatch { difference: Difference::Other, description: String::new() };
    assert!(is_tolerated(Kind::Volcano, &[late_control()]));
    assert!(!is_tolerated(Kind::Kubernetes, &[late_control()]));
    assert!(!is_tolerated(Kind::Volcano, &[other()]));
    assert!(!is_tolerated(Kind::Volcano, &[late_control(), late_control()]));
    assert!(!is_tolerated(Kind::Volcano, &[late_control(), other()]));
}
