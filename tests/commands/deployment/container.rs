//! The security context of the chart's Pod. `tests/live/node` runs the Pod under containerd.

use serde_json::json;

use crate::deployment::objects::{charted, template};

#[test]
#[ignore = "needs Helm"]
fn the_chart_sets_a_group_on_the_pod_only_with_a_user() {
    for (values, expected) in [
        (&[][..], json!([null, 65532])),
        (&["podSecurityContext.runAsGroup=0"], json!([null, 0])),
        (&["podSecurityContext.runAsGroup=null"], json!([null, null])),
        (&["podSecurityContext.runAsUser=7", "podSecurityContext.runAsGroup=8"], json!([8, null])),
        (&["securityContext.runAsUser=7", "securityContext.runAsGroup=0"], json!([null, 0])),
    ] {
        let objects = charted("cronjob-controller", values);
        let pod = &template(&objects)["spec"];
        let groups = [pod, &pod["containers"][0]].map(|it| &it["securityContext"]["runAsGroup"]);
        assert_eq!(json!(groups), expected, "{values:?}");
    }
}
