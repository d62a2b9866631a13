//! The admission policy that gives the CronJobs of a namespace default annotations.

use serde_json::{Value, json};

use crate::node::client::Node;
use crate::node::manual::{commands, run};
use crate::node::workload::{LEAP_DAY, cronjob};

const PAGE: &str = "docs/guides/namespace-defaults.md";

/// The values of `jitter`, `succeed-within` and `notify`.
fn values(cronjob: &Value) -> Value {
    let annotations = &cronjob["metadata"]["annotations"];
    json!(["jitter", "succeed-within", "notify"].map(|key| &annotations[format!("cronjob-controller.dev/{key}")]))
}

fn create(node: &Node, name: &str, annotations: &Value) {
    let mut cronjob = cronjob(name, "true");
    cronjob["spec"]["schedule"] = json!(LEAP_DAY);
    cronjob["metadata"]["annotations"] = annotations.clone();
    node.create(&cronjob);
}

pub(crate) fn a_namespace_gives_defaults_to_its_cronjobs(other: &Node) {
    let node = other.create_namespace("shop");
    let stored = |name: &str| values(&node.get(&format!("cronjob/{name}")));
    create(&node, "older", &Value::Null);
    let [policy] = commands(PAGE, "Install the policy");
    run(&node, "", &policy);
    let [set, update] = commands(PAGE, "Set the defaults");
    run(&node, "", &set);
    let wait_for_defaults = |expected: Value| {
        let probe = ["create", "cronjob", "probe", "--image=a", "--schedule=@daily", "--dry-run=server", "-o=json"];
        node.wait_until("the defaults", || values(&serde_json::from_str(&node.kubectl(&probe)).unwrap()) == expected);
    };
    wait_for_defaults(json!(["5m", "2h", "team"]));

    create(&node, "plain", &Value::Null);
    create(&node, "own", &json!({"cronjob-controller.dev/notify": "none"}));
    create(other, "elsewhere", &Value::Null);
    assert_eq!([stored("plain"), stored("own")], [json!(["5m", "2h", "team"]), json!(["5m", "2h", "none"])]);
    let none = json!([null, null, null]);
    assert_eq!([stored("older"), values(&other.get("cronjob/elsewhere"))], [none.clone(), none]);
    run(&node, "", &update);
    assert_eq!(stored("older"), stored("plain"));

    let [change, replace] = commands(PAGE, "Change a default");
    run(&node, "", &change);
    wait_for_defaults(json!(["10m", "2h", "team"]));
    run(&node, "", &update);
    assert_eq!(stored("plain"), json!(["5m", "2h", "team"]));
    run(&node, "", &replace);
    assert_eq!(stored("own"), json!(["10m", "2h", "none"]));

    // The controller accepts annotations that no field manager owns.
    node.cron(&["adopt", "own"]);
    node.cron(&["trigger", "own", "--wait"]);
    let job = node.list(&["jobs"]).pop().unwrap();
    assert!(job.to_string().contains("CRONJOB_SCHEDULED_TIME"), "{job}");
    assert_eq!(node.list(&["events", "--field-selector=reason=IgnoredAnnotation"]), [] as [Value; 0]);
    node.cron(&["release", "own", "--wait=3m"]);
}
