//! A running dashboard.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::support::process::{KillOnDrop, binary};
use crate::support::web::get_plain;

pub(crate) struct Served {
    _process: KillOnDrop,
    pub(crate) url: String,
    pub(crate) port: u16,
    /// What the path of each page begins with.
    pub(crate) root: String,
}

pub(crate) fn command(kubeconfig: &Path) -> Command {
    let mut command = binary();
    command.args(["dashboard", "--kubeconfig"]).arg(kubeconfig);
    command
}

impl Served {
    pub(crate) fn start(kubeconfig: &Path, flags: &[&str]) -> Self {
        Self::spawn(command(kubeconfig).arg("--port=0").args(flags), "")
    }

    /// The URL is the rest of the first line that begins with `prefix`.
    pub(crate) fn spawn(command: &mut Command, prefix: &str) -> Self {
        let mut process = KillOnDrop::spawn(command.stdout(Stdio::piped()));
        let mut lines = BufReader::new(process.0.stdout.take().unwrap()).lines();
        let url = lines.find_map(|line| line.unwrap().strip_prefix(prefix).map(str::to_owned)).unwrap();
        let rest = url.strip_prefix("http://127.0.0.1:").unwrap();
        let (port, root) = rest.split_at(rest.find('/').unwrap());
        Self { _process: process, port: port.parse().unwrap(), root: root.trim_end_matches('/').to_owned(), url }
    }

    pub(crate) async fn synced(self) -> Self {
        self.until("/readyz", 200, "ok").await;
        self
    }

    /// The body, with each run of white space as one space. All paths but `/readyz` are below the root.
    async fn request(&self, path: &str) -> (u16, String) {
        let root = if path == "/readyz" { "" } else { &self.root };
        let (code, body) = get_plain(self.port, &format!("{root}{path}")).await.unwrap();
        (code, body.split_whitespace().collect::<Vec<_>>().join(" "))
    }

    pub(crate) async fn get(&self, path: &str, code: u16) -> String {
        let response = self.request(path).await;
        assert_eq!(response.0, code, "{path}: {}", response.1);
        response.1
    }

    /// Like [`Self::get`], with the white space unchanged.
    pub(crate) async fn get_raw(&self, path: &str, code: u16) -> String {
        let response = get_plain(self.port, &format!("{}{path}", self.root)).await.unwrap();
        assert_eq!(response.0, code, "{path}: {}", response.1);
        response.1
    }

    pub(crate) async fn until(&self, path: &str, code: u16, text: &str) -> String {
        for _attempt in 0..900 {
            let response = self.request(path).await;
            if response.0 == code && response.1.contains(text) {
                return response.1;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        panic!("{path} never had {code} and {text:?}: {:?}", self.request(path).await);
    }

    /// The names in the table.
    pub(crate) async fn names(&self, path: &str) -> Vec<String> {
        between(&self.get(path, 200).await, "/</span><b>", "</b>")
    }
}

pub(crate) fn between(page: &str, start: &str, end: &str) -> Vec<String> {
    page.split(start).skip(1).map(|rest| rest.split_once(end).unwrap().0.to_owned()).collect()
}

#[track_caller]
pub(crate) fn assert_shows(page: &str, texts: &[&str]) {
    for text in texts {
        assert!(page.contains(text), "no {text:?} in {page}");
    }
}
