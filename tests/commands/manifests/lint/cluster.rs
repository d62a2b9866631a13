//! `lint` with a real API server.

use super::{CALENDAR, VOLCANO, annotated, columns, invalid, pods, report, scheduled, with_metadata, with_spec};
use crate::manifests::{CRONJOB, check};
use crate::support::controlplane::{ControlPlane, Options};

#[tokio::test]
#[ignore = "needs a control plane"]
async fn a_cluster_is_checked_with_the_users_permissions_and_rejects_what_lint_rejects() {
    let plane = ControlPlane::start(Options::default()).await;
    let kubectl = |line: &str| plane.kubectl_ok(&line.split(' ').collect::<Vec<_>>());
    let apply = |manifest: &str| {
        std::fs::write(plane.path("manifest.yaml"), manifest).unwrap();
        plane.kubectl(&["apply", "-f", plane.path("manifest.yaml").to_str().unwrap()]).status.success()
    };
    let kubeconfig = std::fs::read_to_string(plane.admin_kubeconfig()).unwrap();
    let files = [("config", &*kubeconfig)];
    let lint = |flags: &str, code, expected: &[&str]| {
        check(&format!("lint --kubeconfig config {flags}"), &files, code, expected)
    };
    lint("-A", 1, &["Checked 0 CronJobs in the cluster (all namespaces; batch/v1)"]);

    kubectl("create -f config/crd");
    kubectl("wait --for=condition=Established -f config/crd");
    for (manifest, ..) in invalid().into_iter().chain(pods::invalid()) {
        assert!(!apply(&manifest), "{manifest}");
    }
    for (manifest, ..) in pods::accepted() {
        std::fs::write(plane.path("accepted.yaml"), manifest).unwrap();
        plane.kubectl_ok(&["create", "--dry-run=server", "-f", plane.path("accepted.yaml").to_str().unwrap()]);
    }
    let objects = [
        with_metadata(CRONJOB, "labels: {team: a}").replace("export", "clean"),
        annotated(&scheduled("*/7 * * * *"), "@/calendar: holidays"),
        CALENDAR.replace("12-25", "25-12"),
        with_spec(VOLCANO, "timeZone: Mars"),
        with_metadata(&annotated(CRONJOB, "@/calendar: holidays"), "namespace: kube-public"),
    ];
    assert!(apply(&objects.join("---\n")));
    let found =
        columns(&report("--kubeconfig config -A", &files), &["/file", "/object/namespace", "/object/name", "/id"]);
    let expected = [
        "default export uneven-step",
        "default holidays invalid-calendar",
        "default train invalid-time-zone",
        "kube-public export invalid-calendar",
    ];
    assert_eq!(found, expected);
    lint("-l team=a", 0, &["1 CronJob in the cluster (namespace default; labels team=a;", "no findings"]);
    lint("-n default --api volcano", 1, &["Volcano CronJob default/train", "Checked 1 CronJob "]);
    let exported = kubectl("get cronjobs.batch -l team=a -o yaml --show-managed-fields");
    check("lint a", &[("a", &exported)], 0, &["no findings"]);

    kubectl("create role lister --verb=list --resource=cronjobs.batch");
    kubectl("create rolebinding lister --role=lister --user=ada");
    lint("-n default --as ada", 2, &["forbidden", "cannot read ConfigMap", "[uneven-step]", "incomplete"]);
    check("adopt export --force --dry-run --api kubernetes --as ada --kubeconfig config", &files, 0, &["adopted"]);
}
