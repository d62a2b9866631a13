//! No message about a manifest quotes a secret, wherever the manifest has it.

use serde_json::{Value, json};

use crate::manifests::check;

/// Each has the word `made-up` in its secret.
const VALUES: [&str; 8] = [
    "DB_PASSWORD=made-up-1",
    "now DB_PASSWORD=made-up-2",
    "https://bot:made-up-3@registry.example/app:1",
    "bot:made-up-4@registry.example/Team/App",
    " bot:made-up-5@registry.example/app",
    "mysqldump -u app -pmade-up-6 shop",
    "0 2 * * * mysqldump -u app -pmade-up-7 shop",
    "${HOST}/export?token=made-up-8",
];
const ANNOTATIONS: &str = "after calendar dst exclude jitter job-controller keep-output lint-ignore max-active \
    max-duration missed-runs missed-runs-limit not-after not-before notify notify-on pause-after-failures pause-until \
    pool run.a schedules starting-deadline-seconds succeed-within";

fn cronjobs() -> [Value; 2] {
    let container = json!({"name": "main", "image": "busybox", "imagePullPolicy": "Always", "command": ["true"],
        "env": [{"name": "A", "value": "b"}], "resources": {"limits": {"cpu": "1"}},
        "volumeMounts": [{"name": "data", "mountPath": "/data"}]});
    let pod = json!({"metadata": {"labels": {"a": "b"}}, "spec": {"restartPolicy": "Never", "serviceAccountName": "a",
        "containers": [container], "volumes": [{"name": "data", "emptyDir": {}}]}});
    let task = json!({"name": "a", "replicas": 1, "topologyPolicy": "none", "template": pod});
    [("batch/v1", json!({"template": pod})), ("batch.volcano.sh/v1alpha1", json!({"tasks": [task]}))].map(
        |(api, job)| {
            json!({"apiVersion": api, "kind": "CronJob",
            "metadata": {"name": "export", "labels": {"cronjob-controller.dev/managed": "true"}},
            "spec": {"schedule": "15 3 * * *", "timeZone": "Etc/UTC", "concurrencyPolicy": "Allow", "suspend": false,
                "startingDeadlineSeconds": 0, "jobTemplate": {"spec": job}}})
        },
    )
}

/// The JSON pointers of `value`, which is at `pointer`, and of all that it contains.
fn pointers(value: &Value, pointer: &str) -> Vec<String> {
    let children: Vec<(String, &Value)> = match value {
        Value::Object(fields) => fields.iter().map(|(key, child)| (key.replace('/', "~1"), child)).collect(),
        Value::Array(items) => items.iter().enumerate().map(|(index, child)| (index.to_string(), child)).collect(),
        _ => Vec::new(),
    };
    let mut all = vec![pointer.to_owned()];
    all.extend(children.iter().flat_map(|(key, child)| pointers(child, &format!("{pointer}/{key}"))));
    all
}

/// A copy of each CronJob for each field and annotation, with `value` there.
fn manifests_with(value: &str) -> String {
    let mut manifests = Vec::new();
    for cronjob in cronjobs() {
        let labels = pointers(&cronjob["metadata"]["labels"], "/metadata/labels");
        for pointer in pointers(&cronjob["spec"], "/spec").into_iter().chain(labels) {
            let mut copy = cronjob.clone();
            *copy.pointer_mut(&pointer).unwrap() = value.into();
            manifests.push(copy);
        }
        for key in ANNOTATIONS.split_whitespace() {
            let mut copy = cronjob.clone();
            copy["metadata"]["annotations"][format!("cronjob-controller.dev/{key}")] = value.into();
            manifests.push(copy);
        }
    }
    manifests.iter().map(|manifest| format!("---\n{manifest}\n")).collect()
}

#[test]
fn lint_and_next_mask_every_value_that_they_quote() {
    let mut leaks = Vec::new();
    for value in VALUES {
        let manifests = manifests_with(value);
        for (command, code) in [("lint -o yaml --fail-on never a", 0), ("next -f a", 2)] {
            let output = check(command, &[("a", &manifests)], code, &["***"]);
            let lines = output.lines().filter(|line| line.contains("made-up"));
            leaks.extend(lines.map(|line| format!("{command}: {line}")));
        }
    }
    assert!(leaks.is_empty(), "{}", leaks.join("\n"));
}

#[test]
fn a_secret_at_the_cut_of_a_long_value_is_masked_and_other_values_stay() {
    for padding in [40, 50, 60, 160, 170, 180] {
        let mut cronjob = cronjobs()[0].clone();
        let url = format!("{} https://bot:made-up-made-up-made-up@registry.example/app", "a ".repeat(padding / 2));
        cronjob["metadata"]["annotations"]["cronjob-controller.dev/jitter"] = url.as_str().into();
        let pod = &mut cronjob["spec"]["jobTemplate"]["spec"]["template"]["spec"];
        pod["containers"][0]["image"] = url.into();
        pod["containers"][0]["volumeMounts"][0]["name"] = "api-token".into();
        let output = check("lint a", &[("a", &cronjob.to_string())], 1, &["there is no volume \"api-token\"; the API"]);
        assert!(!output.contains("made"), "{output}");
    }
}

#[test]
fn a_number_in_place_of_a_string_is_not_quoted() {
    let mut cronjob = cronjobs()[0].clone();
    let container = &mut cronjob["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"][0];
    container["env"] = json!([{"name": "DB_PASSWORD", "value": 87_654_321}]);
    container["command"] = json!(["login", "--pin", 87_654_321]);
    let output = check("lint a", &[("a", &cronjob.to_string())], 1, &["env[0].value", "put the value in quotes"]);
    assert!(!output.contains("87654321"), "{output}");
}
