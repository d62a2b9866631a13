//! CloudEvents 1.0 in the structured mode of the HTTP binding.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::Request;
use super::text::{self, Audience, api_version, timestamp};
use crate::model::{Notification, WallTime};

pub(super) fn event(notification: &Notification, audience: Audience) -> Request {
    let (key, api_version) = (&notification.cronjob, api_version(notification.flavor));
    let event = json!({
        "id": notification.id,
        "source": format!("/apis/{api_version}/namespaces/{}/cronjobs/{}", key.namespace, key.name),
        "type": format!("dev.cronjob-controller.run.{}", notification.kind.as_str()),
        "subject": key.to_string(),
        "time": timestamp(notification.time),
    });
    let labels: BTreeMap<_, _> = notification.labels.iter().map(|(name, value)| (name, value)).collect();
    let links: BTreeMap<_, _> = audience.links(notification).into_iter().map(|link| (link.name, link.url)).collect();
    let data = json!({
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
    });
    request(event, data, audience)
}

pub(super) fn test(now: WallTime, audience: Audience) -> Request {
    let event = json!({
        "id": format!("test-{}", now.timestamp_micros()),
        "source": "/cronjob-controller",
        "type": "dev.cronjob-controller.test",
        "time": timestamp(now),
    });
    request(event, json!({"message": text::TEST_MESSAGE}), audience)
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
