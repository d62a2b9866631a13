//! The commands on objects that another tool manages, on a real API server. kubectl plays each tool, with that tool's
//! field manager, labels and annotations.

mod installation;

use serde_json::{Value, json};

use crate::support::installed::pod_template;

/// A CronJob that is not due during a test.
fn task() -> Value {
    let spec = json!({"schedule": "0 0 29 2 *", "jobTemplate": {"spec": {"template": pod_template("complete")}}});
    json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "task"}, "spec": spec})
}
