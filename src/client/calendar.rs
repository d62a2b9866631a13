//! Reads the calendars that CronJobs name. A calendar is a labelled ConfigMap that lists the times at which runs are
//! excluded.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::{Stream, StreamExt, stream};
use k8s_openapi::api::core::v1::ConfigMap;
use serde_json::Value;

use super::{Client, CommandReporter, CronJobRecord, collection};
use crate::api::decode_calendar;
use crate::model::{ApiFailure, ObjectKey};
use crate::plan::{CALENDAR_LABEL, Calendar};
use crate::util::percent;

const CONCURRENCY: usize = 16;

/// Reads the ConfigMaps concurrently, and yields each response with its key. The response is `Ok(None)` if the
/// ConfigMap does not exist.
pub(crate) fn read_config_maps(
    client: &Client,
    keys: BTreeSet<ObjectKey>,
) -> impl Stream<Item = (Result<Option<Value>, ApiFailure>, ObjectKey)> {
    let path =
        |key: &ObjectKey| format!("{}/{}", collection::<ConfigMap>(Some(&key.namespace)), percent::encode(&key.name));
    let responses = stream::iter(keys).map(move |key| async move { (client.find(&path(&key)).await, key) });
    client.progress.count_stream("Reading calendars", responses.buffered(CONCURRENCY))
}

/// Reads the calendars that `cronjobs` name. As in the controller, a ConfigMap without the calendar label counts as
/// missing. A calendar that cannot be read is left out, with a warning.
pub(crate) async fn read_calendars(
    client: &Client,
    cronjobs: &[CronJobRecord],
    report: &dyn CommandReporter,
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
