//! CloudEvents 1.0 in the structured mode of the HTTP binding.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::Request;
use super::text::{self, Audience, api_version, timestamp};
use crate::model::Notification;

pub(super) fn event(notification: &Notification, audience: Audience) -> Request {
    let (key, api_version) = (&notification.cronjob, api_version(notification.flavor));
    let event = json!({
        "id": notification.id,
        "source": format!("/apis/{api_version}/namespaces/{}/cronjobs/{}", key.namespace, key.name),
        "type": format!("dev.cronjob-controller.run.{}", notification.kind.as_str()),
        "subject": key.to_string(),
        "time": timestamp(notification.time),
    });
    request(event, data(notification, audience), audience)
}

fn data(notification: &Notification, audience: Audience) -> Value {
    let (key, api_version) = (&notification.cronjob, api_version(notification.flavor));
    let labels: BTreeMap<_, _> = notification.labels.iter().map(|(name, value)| (name, value)).collect();
    let links: BTreeMap<_, _> = audience.links(notification).into_iter().map(|link| (link.name, link.url)).collect();
    json!({
        "kind": notification.kind.as_str(),
        "apiVersion": api_version,
        "namespace": key.namespace,
        "cronJob": key.name,
        "uid": notification.uid.as_str(),
        "scheduledTime": timestamp(notification.scheduled_time),
        "request": notification.request,
        "job": notification.job.as_ref().map(|job| &job.name),
        "outcome": notification.outcome,
        "cause": notification.cause,
        "message": text::message(notification),
        "exitCode": notification.exit_code,
        "terminationMessage": audience.termination_message(notification),
        "durationSeconds": notification.duration_s,
        "failuresInARow": notification.failures_in_a_row,
        "command": notification.command,
        "labels": (!labels.is_empty()).then_some(labels),
        "links": (!links.is_empty()).then_some(links),
    })
}

/// It has a type of its own, so that no program acts on a failure that did not happen.
pub(super) fn test(sample: &Notification, audience: Audience) -> Request {
    let event = json!({
        "id": sample.id,
        "source": "/cronjob-controller",
        "type": "dev.cronjob-controller.test",
        "subject": sample.cronjob.to_string(),
        "time": timestamp(sample.time),
    });
    request(event, data(sample, audience), audience)
}

fn request(mut event: Value, mut data: Value, audience: Audience) -> Request {
    data["cluster"] = audience.cluster.into();
    if let Some(fields) = data.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
    }
    event["specversion"] = "1.0".into();
    event["datacontenttype"] = text::JSON.into();
    event["data"] = data;
    Request::new(&audience.receiver.name, "", "application/cloudevents+json; charset=utf-8", event.to_string())
}
