//! Creates the objects from the manifests of `sandbox -f`, or from the samples, on the sandbox's API server. Each
//! object that is skipped or rejected is reported.

use serde_json::{Value, json};

use super::terminal;
use super::terminal::print_line;
use crate::manifest::ManifestObject;
use crate::sandbox::resources::RESOURCES;
use crate::schedule::Schedule;

enum Outcome {
    Created,
    Skipped(String),
}

/// Creates the objects, and the namespaces that they name.
pub(super) async fn create_all(client: &kube::Client, mut objects: Vec<ManifestObject>) -> anyhow::Result<()> {
    // A declared namespace must exist before another object creates it implicitly.
    objects.sort_by_key(|object| object.kind() != "Namespace");
    let mut created = 0;
    for object in &objects {
        match create(client, object).await {
            Ok(Outcome::Created) => created += 1,
            Ok(Outcome::Skipped(why)) => print_line(format_args!("skipped  {object} of {}: {why}", object.source)),
            Err(why) => print_line(format_args!("rejected {object} of {}: {why}", object.source)),
        }
    }
    anyhow::ensure!(created > 0, "nothing was created: there was no object, or each was skipped or rejected");
    print_line(format_args!("created {created} of {} objects", objects.len()));
    print_line(format_args!(""));
    Ok(())
}

/// Creates one object. The error is the reason why it was rejected.
async fn create(client: &kube::Client, object: &ManifestObject) -> Result<Outcome, String> {
    // A CronJob or Job with an obsolete apiVersion is an error, not another kind.
    object.flavor()?;
    let (api_version, kind) = (object.api_version(), object.kind());
    let (group, version) = api_version.rsplit_once('/').unwrap_or(("", api_version));
    let Some(resource) = RESOURCES.iter().find(|r| (r.group, r.version, r.kind) == (group, version, kind)) else {
        return Ok(Outcome::Skipped(format!("the sandbox does not serve {kind} of {api_version}")));
    };
    let mut path = if group.is_empty() { format!("/api/{version}") } else { format!("/apis/{group}/{version}") };
    if resource.namespaced {
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": object.namespace()}});
        match post(client, "/api/v1/namespaces", &namespace).await {
            Err(error) if !already_exists(&error) => return Err(message(&error)),
            _ => path = format!("{path}/namespaces/{}", object.namespace()),
        }
    }
    let validation = if object.is_exported() { "Ignore" } else { "Strict" };
    let path = format!("{path}/{}?fieldValidation={validation}", resource.plural);
    match post(client, &path, &without_origin(object.applied())).await {
        Ok(()) => {
            if object.is_exported()
                && let Ok(Some(decoded)) = object.cronjob()
            {
                decoded.rejections.iter().for_each(|reason| terminal::warning(object.problem(reason)));
            }
            Ok(Outcome::Created)
        }
        Err(error) if kind == "Namespace" && already_exists(&error) => Ok(Outcome::Skipped(message(&error))),
        Err(error) => Err(message(&error) + &schedule_hint(object).unwrap_or_default()),
    }
}

/// A suffix for an error message that explains how to correct the object's `spec.schedule`, if it has a common mistake.
fn schedule_hint(object: &ManifestObject) -> Option<String> {
    let error = Schedule::parse(object.value["spec"]["schedule"].as_str()?).err()?;
    Some(format!("; {}", error.hint()?))
}

/// Removes `resourceVersion` and `ownerReferences`, which refer to the cluster that the object was exported from.
fn without_origin(mut object: Value) -> Value {
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("resourceVersion");
        metadata.remove("ownerReferences");
    }
    object
}

async fn post(client: &kube::Client, path: &str, object: &Value) -> kube::Result<()> {
    let request = http::Request::post(path).header(http::header::CONTENT_TYPE, "application/json");
    let request = request.body(object.to_string().into_bytes()).map_err(kube::Error::HttpError)?;
    client.request::<Value>(request).await.map(drop)
}

fn already_exists(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.reason == "AlreadyExists")
}

fn message(error: &kube::Error) -> String {
    if let kube::Error::Api(status) = error { status.message.clone() } else { error.to_string() }
}
