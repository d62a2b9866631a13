//! The metrics of the binary, as it serves them while it runs against a sandbox.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::OnceLock;
use std::time::Duration;

use cronjob_controller::controllers::REGISTRY;

use crate::support::process::{Running, api_server, binary};

/// A gauge shows its labels only in a sample. So one CronJob succeeds, one is invalid, one has an outstanding time, and
/// one waits for a pool.
fn cronjobs() -> String {
    let succeeding = cronjob("succeeding", "", "complete");
    let invalid = cronjob("invalid", "cronjob-controller.dev/jitter: soon", "complete");
    let incomplete = cronjob("incomplete", "cronjob-controller.dev/missed-runs: all", "fail");
    let [first, second] = ["first", "second"].map(|name| cronjob(name, "cronjob-controller.dev/pool: db", "hang"));
    [succeeding, invalid, incomplete, first, second].join("---")
}

fn cronjob(name: &str, annotation: &str, outcome: &str) -> String {
    format!(
        r#"
apiVersion: batch/v1
kind: CronJob
metadata: {{name: {name}, namespace: default, annotations: {{{annotation}}}}}
spec:
  schedule: "@every 1s"
  jobTemplate:
    metadata:
      annotations:
        sandbox.cronjob-controller.dev/duration: 1s
        sandbox.cronjob-controller.dev/outcome: {outcome}
    spec: {{backoffLimit: 0, template: {{spec: {{restartPolicy: Never, containers: [{{name: c, image: c}}]}}}}}}
"#
    )
}

/// The metrics of notifications need a receiver. Its file is missing, so nothing is sent.
const CONFIG: &str = "
apiVersion: cronjob-controller.config/v1alpha1
kind: ControllerConfiguration
notifications:
  receivers: [{name: team, type: slack, urlFile: missing}]
  heartbeat: {urlFile: missing}
";

/// One family as the exposition tells it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Family {
    pub(crate) kind: String,
    pub(crate) help: String,
    pub(crate) labels: BTreeSet<String>,
}

/// The families by name, counters with their `_total`; read once.
pub(crate) fn families() -> &'static BTreeMap<String, Family> {
    static FAMILIES: OnceLock<BTreeMap<String, Family>> = OnceLock::new();
    FAMILIES.get_or_init(|| read_families(&scraped()))
}

fn scraped() -> String {
    let folder = tempfile::tempdir().unwrap();
    let manifest = folder.path().join("cronjob.yaml");
    std::fs::write(&manifest, cronjobs()).unwrap();
    let config = folder.path().join("config.yaml");
    std::fs::write(&config, CONFIG).unwrap();
    let (_server, kubeconfig) = api_server(folder.path(), &["--filename", manifest.to_str().unwrap()]);
    let mut running = Running::start(
        binary()
            .args([
                "run",
                "--cronjob-controller=all",
                "--logging-format=json",
                "--controllers=*,kubernetes-job,kubernetes-ttl-after-finished",
            ])
            .args(["--metrics-bind-address=127.0.0.1:0", "--metrics-secure=false", "--health-probe-bind-address=0"])
            .args(["--kubeconfig", &kubeconfig, "--config", config.to_str().unwrap()]),
    );
    let port = running.port("metrics-bind-address");
    for controller in &REGISTRY {
        running.logged("caches have synced; starting workers", |line| line["controller"] == controller.name);
    }
    // Some metrics of requests appear with the first request of their kind.
    for _try in 0..600 {
        let answer = get(port);
        if answer.contains("api_requests_queued{lane=\"event\"}")
            && answer.contains("method=\"PATCH\"")
            && answer.contains("waits_for=")
            && families_without_samples(&answer).is_empty()
        {
            return answer;
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    let metrics = get(port);
    panic!("samples are missing, and {:?} have none: {metrics}", families_without_samples(&metrics));
}

fn families_without_samples(metrics: &str) -> Vec<String> {
    let has_sample = |name: &str| ["{", " ", "_count"].iter().any(|end| metrics.contains(&format!("\n{name}{end}")));
    read_families(metrics).into_keys().filter(|name| !has_sample(name)).collect()
}

fn get(port: u16) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stream.write_all(b"GET /metrics HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    assert!(answer.starts_with("HTTP/1.1 200 "), "{answer}");
    answer
}

/// Reads `# HELP`, `# TYPE` and the labels of the samples.
fn read_families(text: &str) -> BTreeMap<String, Family> {
    let mut families: BTreeMap<String, Family> = BTreeMap::new();
    for line in text.lines().map(str::trim_end) {
        if let Some((name, help)) = line.strip_prefix("# HELP ").and_then(|rest| rest.split_once(' ')) {
            families.entry(name.to_owned()).or_default().help = help.trim_end_matches('.').to_owned();
        } else if let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' ')) {
            families.entry(name.to_owned()).or_default().kind = kind.to_owned();
        } else if let Some((sample, rest)) = line.split_once('{') {
            let family = sample_family(&mut families, sample);
            let labels = rest.rsplit_once('}').unwrap().0;
            // Values of ours hold no commas or quotes but for help of a host, which has none either.
            let keys = labels.split(',').filter_map(|pair| pair.split_once('=')).map(|(key, _)| key.to_owned());
            family.labels.extend(keys.filter(|key| key != "le"));
        }
    }
    families
}

/// The family of a sample, of whose name a histogram's suffix may have to go.
fn sample_family<'a>(families: &'a mut BTreeMap<String, Family>, sample: &str) -> &'a mut Family {
    let stem = ["_bucket", "_sum", "_count"].iter().find_map(|suffix| sample.strip_suffix(suffix));
    let name = stem.filter(|stem| families.contains_key(*stem)).unwrap_or(sample).to_owned();
    families.get_mut(&name).unwrap_or_else(|| panic!("a sample without a family: {sample}"))
}
