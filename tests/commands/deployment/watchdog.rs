//! The watchdog's Deployment, in the chart and as a kustomize component.

use serde_json::{Value, json};

use crate::deployment::manifests::overlaid;
use crate::deployment::notifications::NOTIFYING;
use crate::deployment::objects::{charted, map, names, object, template};

const RELEASE: &str = "cronjob-controller";
const NAME: &str = "cronjob-controller-watchdog";
const WATCHDOG: &str = "Deployment/cronjob-controller-watchdog";

/// The managed preset with receivers, a proxy and a NetworkPolicy, followed by `more`.
pub(crate) fn watched<'a>(more: &[&'a str]) -> Vec<&'a str> {
    [&[r#"cronJobs="marked""#, "rbac.jobs=true"], &NOTIFYING[..], more].concat()
}

fn pod(objects: &[Value]) -> &Value {
    &object(objects, WATCHDOG)["spec"]["template"]
}

pub(crate) fn selects(selector: &Value, pod: &Value) -> bool {
    map(selector).iter().all(|(key, value)| pod["metadata"]["labels"][key] == *value)
}

fn assert_apart_from_the_replicas(objects: &[Value]) {
    let spec = |name: &str| &object(objects, name)["spec"];
    assert!(!selects(&spec("Service/cronjob-controller-metrics")["selector"], pod(objects)));
    assert!(!selects(&spec("PodDisruptionBudget/cronjob-controller")["selector"]["matchLabels"], pod(objects)));
    assert!(selects(&spec("NetworkPolicy/cronjob-controller-watchdog")["podSelector"]["matchLabels"], pod(objects)));
    let rule = json!({"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "resourceNames": [RELEASE], "verbs": ["get"]});
    assert_eq!(object(objects, "Role/cronjob-controller-watchdog")["rules"], json!([rule]));
    let rule = json!({"apiGroups": ["apps"], "resources": ["deployments"], "resourceNames": [NAME], "verbs": ["get"]});
    assert_eq!(object(objects, "Role/cronjob-controller-watchdog-reader")["rules"], json!([rule]));
    assert!(template(objects)["spec"]["containers"].to_string().contains(NAME), "the leader does not know it");
    assert!(!selects(&spec("Deployment/cronjob-controller")["selector"]["matchLabels"], pod(objects)));
    assert!(!names(objects).iter().any(|name| name.starts_with("CronJob/")), "each new Pod could preempt another");
}

#[test]
#[ignore = "needs Helm"]
fn the_chart_has_the_watchdog_only_where_it_can_work() {
    let no_default = r#"notifications.receivers=[{"name":"a","type":"slack","secretName":"a"}]"#;
    for (values, expected) in [
        (&[][..], true),
        (&["watchdog=null"], true),
        (&["watchdog.create=false"], false),
        (&[r#"cronJobs="all""#], false),
        (&[r#"cronJobs="none""#, "rbac.jobs=false"], false),
        (&[no_default], false),
        (&["rbac.create=false"], false),
    ] {
        let objects = charted(RELEASE, &watched(values));
        assert_eq!(names(&objects).iter().any(|name| name.contains("watchdog")), expected, "{values:?}");
    }
}

#[test]
#[ignore = "needs Helm"]
fn the_watchdog_has_what_the_replicas_have_and_is_none_of_them() {
    let values = watched(&[r#"tolerations=[{"operator":"Exists"}]"#, r#"imagePullSecrets=[{"name":"registry"}]"#]);
    let objects = charted(RELEASE, &values);
    assert_apart_from_the_replicas(&objects);
    for field in [
        "/metadata/annotations/cronjob-controller.dev~1config",
        "/spec/containers/0/image",
        "/spec/containers/0/env",
        "/spec/containers/0/volumeMounts",
        "/spec/volumes",
        "/spec/imagePullSecrets",
        "/spec/nodeSelector",
        "/spec/tolerations",
        "/spec/priorityClassName",
    ] {
        assert_eq!(pod(&objects).pointer(field), Some(template(&objects).pointer(field).unwrap()), "{field}");
    }
    let egress = |name: &str| &object(&objects, name)["spec"]["egress"];
    assert_eq!(egress("NetworkPolicy/cronjob-controller-watchdog"), egress("NetworkPolicy/cronjob-controller"));
}

#[test]
#[ignore = "needs Helm and kubectl"]
fn the_component_makes_the_same_deployment_apart_from_its_files() {
    let image = json!({"images": [{"name": "cronjob-controller", "newName": "registry/own", "newTag": "7"}]});
    let component = overlaid("overlays/managed", &["watchdog"], image);
    let values = watched(&[r#"image.repository="registry/own""#, r#"image.tag="7""#]);
    let chart = charted(RELEASE, &values);
    assert_apart_from_the_replicas(&component);
    let comparable = |objects: &[Value]| {
        let mut spec = object(objects, WATCHDOG)["spec"].clone();
        let pod = &mut spec["template"];
        pod["metadata"].take();
        pod["spec"]["volumes"].take();
        for field in ["/args/1", "/env", "/volumeMounts"] {
            pod["spec"]["containers"][0].pointer_mut(field).unwrap().take();
        }
        spec
    };
    assert_eq!(comparable(&component), comparable(&chart));
}

#[test]
#[ignore = "needs kubectl"]
fn the_leader_is_given_the_name_that_an_overlay_gives_the_watchdog() {
    let objects = overlaid("overlays/managed", &["watchdog"], json!({"namePrefix": "prod-"}));
    let controller =
        &object(&objects, "Deployment/prod-cronjob-controller")["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(controller["env"], json!([{"name": "CRONJOB_CONTROLLER_WATCHDOG", "value": format!("prod-{NAME}")}]));
}

#[test]
#[ignore = "needs Helm"]
fn the_resources_of_the_watchdog_are_merged_over_its_defaults() {
    let resources =
        |values: &[&str]| pod(&charted(RELEASE, &watched(values)))["spec"]["containers"][0]["resources"].clone();
    let defaults = json!({"requests": {"cpu": "10m", "memory": "32Mi"}, "limits": {"memory": "128Mi"}});
    assert_eq!(resources(&[]), defaults);
    // With --reuse-values, an upgrade gets no defaults from values.yaml.
    assert_eq!(resources(&["watchdog=null"]), defaults);

    let replica_limit = r#"resources.limits.cpu="500m""#;
    assert_eq!(
        resources(&[replica_limit, r#"watchdog.resources.requests={"cpu":"50m","memory":"64Mi"}"#]),
        json!({"requests": {"cpu": "50m", "memory": "64Mi"}, "limits": {"cpu": "500m", "memory": "128Mi"}})
    );
    assert_eq!(resources(&[replica_limit, r#"watchdog.resources.limits.cpu="100m""#])["limits"]["cpu"], "100m");
}
