//! Reads the input of `lint` from a cluster: the CronJobs, and the calendar ConfigMaps that they name.

use futures::StreamExt;
use serde_json::Value;

use super::output::{ClusterScope, Source};
use crate::api::wire;
use crate::cli::connection::Connection;
use crate::cli::exit::with_causes;
use crate::cli::terminal::Terminal;
use crate::client::{Client, read_config_maps};
use crate::lint::{Input, Unavailable, calendar_of};
use crate::manifest::ManifestObject;
use crate::model::Flavor;

/// Returns a description of what was read, and the objects. A failed request is recorded in the [`Input`], and does not
/// stop the others.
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
    let (client, scope) = connection.connect(None, &Terminal::with_progress()).await?;
    checked.all_namespaces = scope.namespaces.contains(&None);
    checked.namespaces = scope.namespaces.iter().flatten().cloned().collect();
    let flavors = scope.flavors(&client).await?;
    checked.apis = flavors.iter().map(|flavor| wire(*flavor).api_version).collect();
    let add = |flavor, text: &str| input.found.cronjobs.extend(text.parse().map(|item| cronjob(flavor, &item)));
    let labels = checked.selector.as_deref().unwrap_or_default();
    input.failures.extend(scope.visit_cronjobs(&client, &flavors, None, labels, add).await.iter().map(with_causes));
    Ok(client)
}

/// Converts a list item to a manifest. It adds `apiVersion` and `kind`, which list items lack, and drops `status` and
/// `managedFields`, which are large and which no rule reads.
fn cronjob(flavor: Flavor, item: &Value) -> ManifestObject {
    let metadata = item["metadata"].as_object().into_iter().flatten().filter(|(name, _)| *name != "managedFields");
    ManifestObject::stored(Value::from_iter([
        ("apiVersion", wire(flavor).api_version.into()),
        ("kind", "CronJob".into()),
        ("metadata", metadata.map(|(name, value)| (name, value.clone())).collect()),
        ("spec", item["spec"].clone()),
    ]))
}

async fn read_calendars(client: &Client, input: &mut Input) {
    let mut responses = read_config_maps(client, input.found.cronjobs.iter().filter_map(calendar_of).collect());
    while let Some((response, key)) = responses.next().await {
        let found = response.map_err(|failure| Unavailable::Failed(failure.to_string()));
        match found.and_then(|found| found.ok_or(Unavailable::NotFound)) {
            Ok(config_map) => input.found.add_config_map(ManifestObject::stored(config_map)),
            Err(why) => drop(input.unavailable_calendars.insert(key, why)),
        }
    }
}
