//! Records the watch events of a namespace as a fixture of the unit tests, if `CRONJOB_RECORD=1`.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::Value;

use crate::node::client::{Node, string};
use crate::support::process::KillOnDrop;

pub(crate) struct Recording(Vec<(KillOnDrop, PathBuf)>);

impl Recording {
    pub(crate) fn start(node: &Node, api: &str) -> Option<Self> {
        std::env::var_os("CRONJOB_RECORD").filter(|value| value == "1")?;
        let api = format!("/apis/{api}");
        let watch = |(api, resource): (&str, &str)| {
            let file = node.directory().join(resource);
            let path = format!("{api}/namespaces/{}/{resource}?watch=true", node.namespace);
            let mut kubectl = node.command("kubectl");
            (KillOnDrop::spawn(kubectl.args(["get", "--raw", &path]).stdout(File::create(&file).unwrap())), file)
        };
        Some(Self([("/api/v1", "pods"), ("/api/v1", "events"), (&api, "jobs")].map(watch).into()))
    }

    /// Writes `cronjobs` and then the events, in the order of their resource versions.
    pub(crate) fn save(self, cronjobs: &[Value], fixture: &Path) {
        let files = Vec::from_iter(self.0.iter().map(|(_, file)| std::fs::read_to_string(file).unwrap()));
        let lines = files.iter().flat_map(|text| text.split_inclusive('\n')).filter(|line| line.ends_with('\n'));
        let mut events = Vec::from_iter(lines.map(|line| serde_json::from_str::<Value>(line).unwrap()));
        events.sort_by_key(|it| string(&it["object"]["metadata"]["resourceVersion"]).parse::<u64>().unwrap());
        let cronjobs = cronjobs.iter().map(|object| serde_json::json!({"type": "ADDED", "object": object}));
        let mut file = GzEncoder::new(File::create(fixture).unwrap(), Compression::best());
        for mut event in cronjobs.chain(events) {
            event["object"]["metadata"].as_object_mut().unwrap().remove("managedFields");
            writeln!(file, "{event}").unwrap();
        }
        file.finish().unwrap();
    }
}
