//! Reads calendar ConfigMaps.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::{Stream, StreamExt, stream};
use k8s_openapi::api::core::v1::ConfigMap;
use serde_json::Value;

use super::{Client, CronJobRecord, Report, collection, encoded};
use crate::api::decode_calendar;
use crate::model::{ApiFailure, ObjectKey};
use crate::plan::{CALENDAR_LABEL, Calendar};

const CONCURRENCY: usize = 16;

/// `None` for a ConfigMap that does not exist.
pub(crate) fn read_config_maps(
    client: &Client,
    keys: BTreeSet<ObjectKey>,
) -> impl Stream<Item = (Result<Option<Value>, ApiFailure>, ObjectKey)> {
    let path = |key: &ObjectKey| format!("{}/{}", collection::<ConfigMap>(Some(&key.namespace)), encoded(&key.name));
    stream::iter(keys).map(move |key| async move { (client.find(&path(&key)).await, key) }).buffered(CONCURRENCY)
}

/// The calendars that `cronjobs` name, as the controller sees them. Warns of those that cannot be read.
pub(crate) async fn read_calendars(
    client: &Client,
    cronjobs: &[CronJobRecord],
    report: &dyn Report,
) -> BTreeMap<ObjectKey, Arc<Calendar>> {
    let decode = |object: Result<Option<Value>, ApiFailure>, key: &ObjectKey| {
        anyhow::Ok(match object?.filter(|object| object["metadata"]["labels"][CALENDAR_LABEL] == "true") {
            Some(object) => decode_calendar(&object.to_string())?,
            None => Calendar::missing(key.clone()),
        })
    };
    let responses = read_config_maps(client, cronjobs.iter().filter_map(|cronjob| cronjob.calendar()).collect());
    let calendars = responses.filter_map(|(object, key)| {
        let warn = |error| report.warning(format!("continuing without the calendar {key}: {error}"));
        std::future::ready(decode(object, &key).map_err(warn).ok().map(|calendar| (key, Arc::new(calendar))))
    });
    calendars.collect().await
}
