//! The binary under test as a process of its own, which ends with its test.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, ChildStderr, Command, Output, Stdio};

use serde_json::Value;

/// The binary with nothing in its environment that could set a flag.
pub(crate) fn binary() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cronjob-controller"));
    command.env_clear().current_dir(env!("CARGO_MANIFEST_DIR")).stdin(Stdio::null());
    command
}

/// Runs it to its end.
pub(crate) fn run(arguments: &[&str]) -> Output {
    binary().args(arguments).output().unwrap()
}

pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

/// Sends the signal `name`, such as `TERM`, to a process that the test has started.
pub(crate) fn signal(pid: u32, name: &str) {
    let status = Command::new("sh").args(["-c", &format!("kill -{name} {pid}")]).status().unwrap();
    assert!(status.success(), "kill -{name} {pid}");
}

/// A child that does not outlive its test.
pub(crate) struct KillOnDrop(pub(crate) Child);

impl KillOnDrop {
    pub(crate) fn spawn(command: &mut Command) -> Self {
        Self(command.spawn().unwrap())
    }
}

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The API server of the sandbox, without controllers, and the path of its kubeconfig in `folder`. It holds the samples, if
/// `flags` do not say what else.
pub(crate) fn api_server(folder: &Path, flags: &[&str]) -> (KillOnDrop, String) {
    let kubeconfig = folder.join("kubeconfig.yaml").to_str().unwrap().to_owned();
    let mut server = KillOnDrop::spawn(
        binary()
            .args(["sandbox", "--controllers=-cronjob-controller", "--speed", "1", "--kubeconfig", &kubeconfig])
            .args(flags)
            .stdout(Stdio::piped()),
    );
    let lines = BufReader::new(server.0.stdout.as_mut().unwrap()).lines();
    assert!(lines.map(Result::unwrap).any(|line| line.starts_with("created ")));
    (server, kubeconfig)
}

/// `run`, logging JSON.
pub(crate) struct Running {
    _child: KillOnDrop,
    log: std::io::Lines<BufReader<ChildStderr>>,
    /// What was logged so far.
    pub(crate) seen: Vec<Value>,
}

impl Running {
    pub(crate) fn start(command: &mut Command) -> Self {
        let mut child = KillOnDrop::spawn(command.stderr(Stdio::piped()));
        let log = BufReader::new(child.0.stderr.take().unwrap()).lines();
        Self { _child: child, log, seen: Vec::new() }
    }

    /// Reads the log up to the line with this message, which may have been read before.
    pub(crate) fn logged(&mut self, message: &str, of: impl Fn(&Value) -> bool) -> Value {
        let mut fits = self.seen.iter().position(|line| line["message"] == message && of(line));
        while fits.is_none() {
            let line = self.log.next().unwrap_or_else(|| panic!("no {message:?} in {:#?}", self.seen)).unwrap();
            let line: Value = serde_json::from_str(&line).unwrap_or_else(|_| panic!("not JSON: {line}"));
            let found = line["message"] == message && of(&line);
            self.seen.push(line);
            fits = found.then(|| self.seen.len() - 1);
        }
        self.seen[fits.unwrap()].clone()
    }

    /// The port that a flag opened.
    pub(crate) fn port(&mut self, flag: &str) -> u16 {
        let line = self.logged("listening", |line| line["flag"] == flag);
        port_of(&line).unwrap()
    }
}

/// The port that a flag opened, if a log in JSON tells it already.
pub(crate) fn port_in(log: &str, flag: &str) -> Option<u16> {
    let mut lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    port_of(&lines.find(|line| line["message"] == "listening" && line["flag"] == flag)?)
}

fn port_of(line: &Value) -> Option<u16> {
    line["address"].as_str()?.rsplit(':').next()?.parse().ok()
}
