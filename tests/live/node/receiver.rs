//! A Pod that stands in for Slack.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::{Deserializer, Value, json};

use crate::node::client::{Node, string};
use crate::node::replica;

const SCRIPT: &str =
    "#!/bin/sh\nhead -c \"$CONTENT_LENGTH\" >>/www/requests\nprintf 'Content-Type: text/plain\\n\\nok'\n";

pub(crate) struct Receiver {
    node: Node,
    pub(crate) url: String,
}

impl Receiver {
    pub(crate) fn start(node: &Node) -> Self {
        let script = node.directory().join("cgi-bin/hook");
        fs::create_dir_all(script.parent().unwrap()).unwrap();
        fs::write(&script, SCRIPT).unwrap();
        fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
        let container = json!({
            "name": "main", "image": "localhost/busybox:1", "command": ["httpd", "-f", "-p", "8080", "-h", "/www"],
            "volumeMounts": [{"name": "www", "mountPath": "/www"}],
        });
        let volume = json!({"name": "www", "hostPath": {"path": node.directory()}});
        let spec = json!({"containers": [container], "volumes": [volume], "terminationGracePeriodSeconds": 1});
        node.create(&json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "receiver"}, "spec": spec}));
        let pod = node.wait_for("the receiver", || Some(node.get("pod/receiver")).filter(replica::is_ready));
        Self { node: node.clone(), url: format!("http://{}:8080/cgi-bin/hook", string(&pod["status"]["podIP"])) }
    }

    /// The texts of the messages so far.
    pub(crate) fn messages(&self) -> Vec<String> {
        let requests = fs::read_to_string(self.node.directory().join("requests")).unwrap_or_default();
        let bodies = Deserializer::from_str(&requests).into_iter::<Value>().map_while(Result::ok);
        bodies.map(|body| string(&body["text"]).to_owned()).collect()
    }
}
