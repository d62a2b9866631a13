//! Reads a calendar as the controller sees it.

use super::Client;
use crate::api::decode_calendar;
use crate::model::ObjectKey;
use crate::plan::{CALENDAR_LABEL, Calendar};

pub(crate) async fn read_calendar(client: &Client, key: &ObjectKey) -> anyhow::Result<Calendar> {
    let object = client.find(&format!("/api/v1/namespaces/{}/configmaps/{}", key.namespace, key.name)).await?;
    Ok(match object.filter(|object| object["metadata"]["labels"][CALENDAR_LABEL] == "true") {
        Some(object) => decode_calendar(&object.to_string())?,
        None => Calendar::missing(key.clone()),
    })
}
