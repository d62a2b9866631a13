//! `list` for tests in virtual time, which cannot start the command.

use std::time::Duration;

use serde_json::Value;

use super::terminal::Terminal;
use crate::client::{Client, DryRun, FIELD_MANAGER, Identity, Invocation, Scope, Selection};
use crate::model::WallTime;
use crate::query::{AsOf, Evidence, read_subjects};
use crate::schedule::Zone;

/// The output of `list -A -o json`, without a check of the leader. It is no part of the stable API.
#[derive(Debug)]
#[non_exhaustive]
pub struct Listing {
    /// One for each CronJob.
    pub items: Vec<Value>,
}

impl Listing {
    /// Reads the CronJobs of all namespaces.
    ///
    /// # Errors
    /// A request failed.
    pub async fn read(kube: kube::Client, now: WallTime) -> anyhow::Result<Self> {
        let client = Client {
            streams: kube.clone(),
            kube,
            host: "sandbox".to_owned(),
            invocation: Invocation { program: "kubectl cron".to_owned(), flags: String::new() },
            timeout: Duration::MAX,
            dry_run: DryRun::None,
            field_manager: FIELD_MANAGER.to_owned(),
            identity: Identity::Own,
        };
        let (scope, as_of) = (Scope { api: None, namespaces: vec![None] }, AsOf { now, local: Zone::UTC });
        let subjects = read_subjects(&client, &scope, &Selection::All, &Terminal::default()).await?;
        let evidence = Evidence::read_many(&client, &subjects, as_of).await;
        let items = subjects.iter().map(|subject| serde_json::to_value(subject.summary(as_of, &evidence)));
        Ok(Self { items: items.collect::<Result<_, _>>()? })
    }
}
