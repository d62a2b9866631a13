//! Runs the CronJobs of a file in tests/fixtures/causes once, and checks what their annotations expect.

use std::path::Path;

use serde_json::{Value, json};

use crate::node::client::{Node, name, string};
use crate::node::recording::Recording;
use crate::node::workload::mark_adopted;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Mode {
    Adopted,
    Observed,
}

fn expected<'a>(cronjob: &'a Value, what: &str) -> &'a str {
    string(&cronjob["metadata"]["annotations"][format!("expected/{what}")])
}

/// `Err` has the explanation.
fn check(node: &Node, cronjob: &Value, with_advice: bool) -> Result<(), Value> {
    let (output, _) = node.cron(&["explain", name(cronjob), "--output=json"]);
    let explanation: Value = serde_json::from_str(&output).unwrap();
    let (summary, run) = (&explanation["cronJob"], &explanation["run"]);
    let is_right = summary["health"] == expected(cronjob, "health")
        && run["cause"]["kind"].as_str().unwrap_or_default() == expected(cronjob, "cause")
        && run["message"].as_str().unwrap_or_default().contains(expected(cronjob, "message"))
        && (!with_advice || explanation["advice"].to_string().contains(expected(cronjob, "advice")));
    if is_right { Ok(()) } else { Err(explanation) }
}

/// Returns the CronJobs once each shows what it expects. `meanwhile` is called after their Jobs were created.
pub(crate) fn run(node: &Node, file: &str, modes: &[Mode], meanwhile: impl FnOnce()) -> Vec<Value> {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/causes").join(file);
    let templates: Vec<Value> = serde_saphyr::from_multiple(&std::fs::read_to_string(&file).unwrap()).unwrap();
    let api = string(&templates[0]["apiVersion"]);
    let recording = Recording::start(node, api);
    for (mode, mut cronjob) in modes.iter().flat_map(|mode| templates.iter().map(move |it| (mode, it.clone()))) {
        cronjob["metadata"]["name"] = format!("{}-{mode:?}", name(&cronjob)).to_lowercase().into();
        match mode {
            Mode::Adopted => mark_adopted(&mut cronjob, 300),
            Mode::Observed => cronjob["metadata"]["labels"] = json!({"cronjob-controller.dev/observed": "true"}),
        }
        node.create(&cronjob);
    }
    let cronjobs = node.list(&[&format!("cronjobs.{}", api.split_once('/').unwrap().0)]);
    std::thread::scope(|scope| {
        cronjobs.iter().for_each(|cronjob| drop(scope.spawn(move || node.cron(&["trigger", name(cronjob)]))));
    });
    meanwhile();
    for cronjob in &cronjobs {
        node.wait_for_ok(name(cronjob), || check(node, cronjob, true));
    }
    recording.into_iter().for_each(|it| it.save(&cronjobs, &file.with_extension("jsonl.gz")));
    cronjobs
}

/// The failures among `cronjobs` keep their causes in `explain` and `list` without Pods and events.
pub(crate) fn assert_stored(node: &Node, cronjobs: &[Value]) {
    let failing = Vec::from_iter(cronjobs.iter().filter(|it| expected(it, "health") == "Failing"));
    for cronjob in &failing {
        let object = format!("cronjob.{}/{}", string(&cronjob["apiVersion"]).split_once('/').unwrap().0, name(cronjob));
        node.wait_for_ok(&format!("the history of {object}"), || {
            let history = node.get(&object)["metadata"]["annotations"]["cronjob-controller.dev/history"].take();
            let history: Value = serde_json::from_str(history.as_str().unwrap_or("{}")).unwrap();
            let cause =
                history["lastFailure"]["cause"].as_u64().map(|index| &history["causes"][index as usize]["kind"]);
            if cause.is_some_and(|kind| kind == expected(cronjob, "cause")) { Ok(()) } else { Err(history) }
        });
    }
    node.kubectl(&["delete", "pods,events", "--all", "--timeout=3m"]);
    for cronjob in failing {
        check(node, cronjob, false).unwrap_or_else(|explanation| panic!("{explanation:#}"));
        let (output, _) = node.cron(&["list", name(cronjob)]);
        assert!(output.contains(expected(cronjob, "cause")), "{output}");
    }
}
