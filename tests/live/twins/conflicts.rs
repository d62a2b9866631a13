//! Counts, in the API server's audit log, the status writes of the built-in controller that a write of ours made conflict.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tempfile::TempDir;

pub(super) struct AuditLog(TempDir);

#[derive(Debug, Default)]
pub(super) struct Writes {
    /// Our successful writes to CronJobs.
    pub(super) ours: usize,
    /// The 409s that the built-in controller got for a version that a write of ours had replaced.
    pub(super) conflicts: Vec<String>,
}

impl AuditLog {
    pub(super) fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let resources = ["batch", "batch.volcano.sh"]
            .map(|group| json!({"group": group, "resources": ["cronjobs", "cronjobs/status"]}));
        let policy = json!({
            "apiVersion": "audit.k8s.io/v1", "kind": "Policy", "omitStages": ["RequestReceived"], "omitManagedFields": true,
            "rules": [{"level": "Request", "verbs": ["update", "patch"], "resources": resources}, {"level": "None"}],
        });
        std::fs::write(folder.path().join("policy.json"), policy.to_string()).unwrap();
        Self(folder)
    }

    /// Flags of the API server.
    pub(super) fn flags(&self) -> [String; 2] {
        let folder = self.0.path().display();
        [format!("--audit-policy-file={folder}/policy.json"), format!("--audit-log-path={folder}/audit.log")]
    }

    /// Each write of ours and of the built-in controller names the version that it replaces.
    pub(super) fn writes(&self, our_user: &str) -> Writes {
        let text = std::fs::read_to_string(self.0.path().join("audit.log")).unwrap();
        let mut replaced_by_us = BTreeMap::new();
        let mut rejected = Vec::new();
        for entry in text.lines().filter_map(|line| line.parse::<Value>().ok()) {
            let object = format!("{}/{}", entry["objectRef"]["namespace"], entry["objectRef"]["name"]);
            let version = entry["requestObject"]["metadata"]["resourceVersion"].to_string();
            let is_ours = entry["user"]["username"] == our_user;
            match entry["responseStatus"]["code"].as_u64() {
                Some(200) if is_ours => _ = replaced_by_us.insert((object, version), entry["stageTimestamp"].clone()),
                Some(409) if !is_ours => rejected.push((object, version)),
                _ => {}
            }
        }
        let mut writes = Writes { ours: replaced_by_us.len(), conflicts: Vec::new() };
        for key in rejected {
            if let Some(time) = replaced_by_us.remove(&key) {
                writes.conflicts.push(format!("{} at {time}", key.0).replace('"', ""));
            }
        }
        writes
    }
}
