//! Compares the fields that `lint` accepts with the OpenAPI schema of an API server.

use serde_json::{Value, json};

use crate::support::controlplane::ControlPlane;
use crate::support::process::{binary, text};

/// A value of `schema` that has every field, and one item in each list.
fn example(schema: &Value, schemas: &Value) -> Value {
    if let Some(first) = schema["allOf"].get(0) {
        return example(first, schemas);
    }
    if let Some(reference) = schema["$ref"].as_str() {
        return example(&schemas[reference.rsplit('/').next().unwrap()], schemas);
    }
    if let Some(properties) = schema["properties"].as_object() {
        return properties.iter().map(|(name, schema)| (name.clone(), example(schema, schemas))).collect();
    }
    match schema["type"].as_str() {
        Some("array") => json!([example(&schema["items"], schemas)]),
        Some("object") => json!({}),
        Some("integer") => json!(1),
        Some("boolean") => json!(true),
        _ if schema["format"] == "date-time" => json!("2027-01-01T00:00:00Z"),
        _ => json!("1"),
    }
}

pub(super) fn lint_knows_every_field(plane: &ControlPlane) {
    let document: Value = plane.kubectl_ok(&["get", "--raw", "/openapi/v3/apis/batch/v1"]).parse().unwrap();
    let schemas = &document["components"]["schemas"];
    let mut spec = example(&schemas["io.k8s.api.batch.v1.CronJobSpec"], schemas);
    spec["schedule"] = json!("@daily");
    spec["control"] = json!("no version has this field");
    let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "a"}, "spec": spec});
    let file = plane.path("every-field.json");
    std::fs::write(&file, cronjob.to_string()).unwrap();

    let report = text(&binary().arg("lint").arg(file).output().unwrap().stdout);
    assert_eq!(report.matches("error: unknown field").count(), 1, "{report}");
    assert!(report.contains("spec.control"), "{report}");
}
