//! Writes random Job statuses to both servers, which must accept the same ones and reject the others with the same
//! message. So a cluster accepts any status that our Job controller can write on the sandbox.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::answer::Answer;
use super::compare::differences;
use super::normal::Normal;
use super::script::{Request, Server};
use super::servers::{Real, Sandboxed};
use crate::support::controlplane::{ControlPlane, Options};

/// Another number draws others.
const SEED: &str = "CRONJOB_STATUS_SEED";

const NAMESPACE: &str = "c-drawn-statuses";
/// Jobs of each sort, and writes to each: few of these get past the end of a Job.
const JOBS: usize = 6;
const WRITES: usize = 40;

/// A server, and how its answers become comparable.
struct Side<S> {
    server: S,
    normal: Normal,
}

impl<S: Server> Side<S> {
    fn new(server: S) -> Self {
        Self { server, normal: Normal::default() }
    }

    async fn send(&mut self, method: &str, path: &str, body: &Value) -> Answer {
        let content = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let headers = vec![("content-type".to_owned(), content.to_owned())];
        let request =
            Request { method: method.to_owned(), path: path.to_owned(), headers, body: body.to_string(), watch: None };
        Answer::new(path, &self.server.send(request).await, false, &mut self.normal)
    }
}

#[tokio::test]
#[ignore = "needs a control plane"]
async fn statuses_drawn_at_random_are_judged_alike() {
    let plane = ControlPlane::start(Options::default()).await;
    let (mut real, mut sandbox) = (Side::new(Real::new(&plane).await), Side::new(Sandboxed::new()));
    let seed = std::env::var(SEED).map_or(1, |seed| seed.parse().unwrap());
    let mut random = StdRng::seed_from_u64(seed);
    let namespace = json!({"metadata": {"name": NAMESPACE}});
    assert_eq!(real.send("POST", "/api/v1/namespaces", &namespace).await.code, 201);
    assert_eq!(sandbox.send("POST", "/api/v1/namespaces", &namespace).await.code, 201);
    let jobs = format!("/apis/batch/v1/namespaces/{NAMESPACE}/jobs");
    let (mut taken, mut refused, mut faults) = (0, 0, Vec::new());
    for (at, spec) in specs().iter().flat_map(|spec| vec![spec; JOBS]).enumerate() {
        // Numbers begin anew, so that a difference shows in one Job.
        (real.normal, sandbox.normal) = Default::default();
        let name = format!("j{at}");
        // Without a label of its own, the first write that changes nothing would still store what the real server fills in when it reads.
        let job = json!({"metadata": {"name": name, "labels": {"drawn": "true"}}, "spec": spec});
        assert_eq!(real.send("POST", &jobs, &job).await.code, 201, "{job}");
        assert_eq!(sandbox.send("POST", &jobs, &job).await.code, 201, "{job}");
        let mut before = Value::Null;
        for _ in 0..WRITES {
            let (path, patch) = drawn(&mut random, &format!("{jobs}/{name}"));
            let (said, here) = (real.send("PATCH", &path, &patch).await, sandbox.send("PATCH", &path, &patch).await);
            let found: Vec<String> = differences(&said, &here).iter().map(ToString::to_string).collect();
            if !found.is_empty() {
                faults.push(format!("{spec}\n  {before}\n  {patch}\n  {}", found.join("\n  ")));
                // From here on the two have different Jobs.
                break;
            }
            if said.code == 200 {
                before = said.body["status"].clone();
                taken += 1;
            } else {
                refused += 1;
            }
        }
    }
    println!("seed {seed}: {taken} statuses taken and {refused} refused by both");
    assert!(faults.is_empty(), "seed {seed}, {} differences:\n{}", faults.len(), faults.join("\n"));
    assert!(taken > 100 && refused > 100, "{taken} taken, {refused} refused: nothing was compared");
}

/// Jobs whose statuses obey different rules.
fn specs() -> Vec<Value> {
    let template = json!({"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}});
    let indexed = json!({"completionMode": "Indexed", "completions": 3, "parallelism": 3});
    let more = [
        json!({"parallelism": 2, "completions": 2}),
        json!({"suspend": true, "completions": 0}),
        json!({"suspend": true, "completions": 2}),
        indexed.clone(),
        json!({"backoffLimitPerIndex": 1}),
        json!({"successPolicy": {"rules": [{"succeededCount": 1}]}}),
    ];
    let with = |(at, fields): (usize, Value)| {
        let mut spec = if at > 3 { indexed.clone() } else { json!({}) };
        spec.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        spec["template"] = template.clone();
        spec
    };
    more.into_iter().enumerate().map(with).collect()
}

/// The path and body of a write: mostly of a status, now and then of what statuses are judged by.
fn drawn(random: &mut StdRng, job: &str) -> (String, Value) {
    if random.random_ratio(1, 12) {
        let spec = [json!({"suspend": true}), json!({"suspend": false}), json!({"completions": 2, "parallelism": 2})];
        return (job.to_owned(), json!({"spec": one_of(random, &spec)}));
    }
    let numbers = || vec![json!(null), json!(0), json!(0), json!(1), json!(2), json!(-1)];
    let times = || vec![json!(null), json!("2020-01-01T00:00:00Z"), json!("2020-01-01T00:01:00Z")];
    let indexes = || {
        [json!(null), json!(""), json!("0"), json!("1"), json!("0-2"), json!("0,2"), json!("3"), json!("1,0")].to_vec()
    };
    let uids = ["a", "b"].map(|uid| json!([uid]));
    let uncounted = vec![
        json!(null),
        json!({}),
        json!({"succeeded": uids[0], "failed": null}),
        json!({"succeeded": null, "failed": uids[0]}),
        json!({"succeeded": uids[0], "failed": uids[1]}),
        json!({"succeeded": uids[1], "failed": uids[1]}),
    ];
    let fields = [
        ("active", numbers()),
        ("ready", numbers()),
        ("terminating", numbers()),
        ("succeeded", numbers()),
        ("failed", numbers()),
        ("startTime", times()),
        ("startTime", times()),
        ("completionTime", times()),
        ("completedIndexes", indexes()),
        ("failedIndexes", indexes()),
        ("uncountedTerminatedPods", uncounted),
    ];
    let mut status = json!({});
    for _ in 0..random.random_range(0..4) {
        let (field, values) = one_of(random, &fields);
        status[field] = one_of(random, &values);
    }
    if random.random_ratio(1, 2) {
        status["conditions"] = conditions(random);
    }
    (format!("{job}/status"), json!({ "status": status }))
}

fn conditions(random: &mut StdRng) -> Value {
    let verdicts = [
        vec!["SuccessCriteriaMet"],
        vec!["SuccessCriteriaMet", "Complete"],
        vec!["FailureTarget"],
        vec!["FailureTarget", "Failed"],
        vec!["Suspended"],
        vec!["Complete", "Failed"],
        vec!["SuccessCriteriaMet", "FailureTarget"],
        vec!["Complete"],
        vec![],
    ];
    let condition = |kind: &str, status: &str| json!({"type": kind, "status": status});
    let mut all: Vec<Value> = one_of(random, &verdicts).iter().map(|kind| condition(kind, "True")).collect();
    if random.random_ratio(1, 4) {
        let kinds = ["Suspended", "FailureTarget", "Complete"];
        all.push(condition(one_of(random, &kinds), "False"));
    }
    all.into()
}

fn one_of<T: Clone>(random: &mut StdRng, all: &[T]) -> T {
    all[random.random_range(0..all.len())].clone()
}
