//! Reads the CronJobs of a cluster, and the calendars that they name.

use std::collections::BTreeSet;

use futures::StreamExt;
use serde_json::Value;

use super::output::{ClusterScope, Source};
use crate::api::wire;
use crate::cli::connection::Connection;
use crate::cli::with_causes;
use crate::client::Client;
use crate::lint::{Input, Unavailable, calendar_of};
use crate::manifest::Object;

const CONCURRENT_REQUESTS: usize = 16;

/// A failed request is part of the result, and does not stop the others.
pub(super) async fn read(connection: Connection, selector: Option<String>) -> (Source, Input) {
    let (mut checked, mut input) = (ClusterScope { selector, ..ClusterScope::default() }, Input::default());
    match read_cronjobs(connection, &mut checked, &mut input).await {
        Ok(client) => read_calendars(&client, &mut input).await,
        Err(error) => input.failures.push(with_causes(&error)),
    }
    (Source::Cluster(checked), input)
}

async fn read_cronjobs(
    connection: Connection,
    checked: &mut ClusterScope,
    input: &mut Input,
) -> anyhow::Result<Client> {
    let (client, scope) = connection.connect(None).await?;
    checked.all_namespaces = scope.namespaces.contains(&None);
    checked.namespaces = scope.namespaces.iter().flatten().cloned().collect();
    for api in scope.flavors(&client).await?.into_iter().map(wire) {
        checked.apis.push(api.api_version);
        for namespace in &scope.namespaces {
            let add = |item: &Value| input.found.cronjobs.push(cronjob(api.api_version, item));
            let path = api.cronjobs_path(namespace.as_deref());
            let listed = client.list(&path, checked.selector.as_deref().unwrap_or_default(), add).await;
            input.failures.extend(listed.err().map(|error| with_causes(&error) + "; -n and --api narrow the check"));
        }
    }
    Ok(client)
}

/// Adds the type, which list items lack, and drops the large parts that no rule reads.
fn cronjob(api_version: &str, item: &Value) -> Object {
    let metadata = item["metadata"].as_object().into_iter().flatten().filter(|(name, _)| *name != "managedFields");
    Object::stored(Value::from_iter([
        ("apiVersion", api_version.into()),
        ("kind", "CronJob".into()),
        ("metadata", metadata.map(|(name, value)| (name, value.clone())).collect()),
        ("spec", item["spec"].clone()),
    ]))
}

async fn read_calendars(client: &Client, input: &mut Input) {
    let keys: BTreeSet<_> = input.found.cronjobs.iter().filter_map(calendar_of).collect();
    let requests = keys.into_iter().map(|key| async move {
        (client.find(&format!("/api/v1/namespaces/{}/configmaps/{}", key.namespace, key.name)).await, key)
    });
    let mut responses = futures::stream::iter(requests).buffered(CONCURRENT_REQUESTS);
    while let Some((response, key)) = responses.next().await {
        let found = response.map_err(|failure| Unavailable::Failed(failure.to_string()));
        match found.and_then(|found| found.ok_or(Unavailable::NotFound)) {
            Ok(config_map) => input.found.config_maps.push(Object::stored(config_map)),
            Err(why) => drop(input.unavailable_calendars.insert(key, why)),
        }
    }
}
