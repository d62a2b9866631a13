//! Sends the same scripts of requests (`scripts/`) to the sandbox and to a real kube-apiserver, and compares the
//! responses.
//!
//! `golden/` holds the real server's responses, so comparing the sandbox needs no control plane. A second test checks
//! the recordings against the real server, and `CRONJOB_RECORD_CONFORMANCE=1` rewrites them. `allowed.rs` lists the
//! accepted differences; one that no longer occurs fails the test.

mod allowed;
mod answer;
mod compare;
mod normal;
mod script;
mod servers;
mod statuses;

use crate::support::controlplane::{ControlPlane, Options};
use allowed::Allowances;
use script::Script;
use servers::{Real, Sandboxed};

const RECORD: &str = "CRONJOB_RECORD_CONFORMANCE";

#[tokio::test(start_paused = true)]
async fn the_sandbox_responds_as_the_real_server_does() {
    let mut allowances = Allowances::new();
    let mut faults = Vec::new();
    let mut steps = 0;
    for script in Script::all() {
        let golden = answer::read(&script.name);
        let answers = script.run(&mut Sandboxed::new()).await;
        assert_eq!(
            golden.len(),
            answers.len(),
            "{}: golden answers are of another script; record them anew",
            script.name
        );
        steps += answers.len();
        for (golden, answer) in golden.iter().zip(&answers) {
            let differences = compare::differences(golden, answer);
            faults.extend(allowances.unexplained(&script.name, &answer.step, differences));
        }
    }
    faults.extend(allowances.unused());
    println!("{steps} requests compared; allowed differences: {}", allowances.summary());
    assert!(faults.is_empty(), "{} differences:\n{}", faults.len(), faults.join("\n"));
}

#[tokio::test]
#[ignore = "needs a control plane"]
async fn the_recorded_responses_are_those_of_the_real_server() {
    let plane = ControlPlane::start(Options::default()).await;
    let definitions = concat!(env!("CARGO_MANIFEST_DIR"), "/config/crd");
    plane.kubectl_ok(&["apply", "-f", definitions]);
    plane.kubectl_ok(&["wait", "--for=condition=Established", "--timeout=30s", "-f", definitions]);
    let record = std::env::var(RECORD).is_ok_and(|value| value == "1");
    let mut faults = Vec::new();
    for script in Script::all() {
        let answers = script.run(&mut Real::new(&plane).await).await;
        if record {
            answer::write(&script.name, &answers);
            continue;
        }
        let golden = answer::read(&script.name);
        assert_eq!(golden.len(), answers.len(), "{}: another number of answers than recorded", script.name);
        for (golden, answer) in golden.iter().zip(&answers) {
            let differences = compare::differences(golden, answer);
            faults.extend(differences.iter().map(|found| format!("{} / {}: {found}", script.name, answer.step)));
        }
    }
    assert!(faults.is_empty(), "not as recorded ({RECORD}=1 records anew):\n{}", faults.join("\n"));
}
