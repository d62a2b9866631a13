//! The MutatingAdmissionPolicy that adopts whole namespaces.

use serde_json::json;

use crate::managed::cluster::{APIS, LABEL, assert_has, cronjob, marks};
use crate::support::controlplane::ControlPlane;

async fn await_policy(plane: &ControlPlane, applies: bool) {
    let is_marked = |api| marks(&plane.send("create --dry-run=server", &cronjob(api, "probe", None)))[0] == "true";
    let poll = || APIS.into_iter().all(|api| is_marked(api) == applies).then_some(());
    plane.eventually("kube-apiserver", "the policy's caches", poll).await;
}

pub(crate) async fn a_namespace_is_adopted(plane: &ControlPlane) {
    plane.ctl("apply -k deploy/kustomize/components/adoption");
    plane.ctl(&format!("label namespace default {LABEL}=true"));
    await_policy(plane, true).await;
    for api in APIS {
        for (name, apply) in [("client", "apply"), ("server", "apply --server-side")] {
            for deadline_s in [Some(300), Some(60), None, Some(30)] {
                let stored = plane.send(apply, &cronjob(api, name, deadline_s));
                assert_eq!(marks(&stored), json!(["true", 0, deadline_s.map(|s| s.to_string())]), "{api}: {apply}");
            }
        }
        let mut excluded = cronjob(api, "excluded", Some(5));
        excluded["metadata"]["labels"] = json!({LABEL: "false"});
        assert_eq!(marks(&plane.send("create", &excluded)), json!(["false", 5, null]));
        assert_eq!(marks(&plane.send("create", &cronjob(api, "dormant", Some(0)))), json!([null, 0, null]));
    }
    assert_has(&plane.command(1, "release --all"), "marked it again");
    // A refused release leaves the deadline with its manager.
    plane.send("apply --server-side", &cronjob(APIS[0], "server", Some(45)));
    plane.ctl(&format!("label namespace default {LABEL}-"));
    await_policy(plane, false).await;
    plane.command(0, "release --all");
    assert_eq!(marks(&plane.json("get cronjobs.batch/client")), json!([null, 30, null]));
}
