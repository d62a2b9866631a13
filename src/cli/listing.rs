//! The result of `list` as a library call, for the integration tests that run in virtual time and so cannot start the
//! binary.

use std::time::Duration;

use serde_json::Value;

use super::terminal::Terminal;
use crate::client::{Client, CommandScope, DryRun, FIELD_MANAGER, Invocation, Progress, RequestIdentity, Selection};
use crate::mask::Mask;
use crate::model::WallTime;
use crate::query::{AsOf, Evidence, read_snapshots};
use crate::schedule::Zone;

/// The output of `list -A -o json`, without the check of the controller's Lease. It is not part of the stable API.
#[derive(Debug)]
pub struct Listing {
    /// The summary of each CronJob.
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
            invocation: Invocation {
                program: "kubectl cron".to_owned(),
                flags: String::new(),
                helm_flags: String::new(),
            },
            timeout: Duration::MAX,
            dry_run: DryRun::None,
            field_manager: FIELD_MANAGER.to_owned(),
            identity: RequestIdentity::Own,
            mask: Mask::default(),
            progress: Progress::default(),
        };
        let (scope, as_of) = (CommandScope { api: None, namespaces: vec![None] }, AsOf { now, local: Zone::UTC });
        let snapshots = read_snapshots(&client, &scope, &Selection::All, &Terminal::default()).await?;
        let evidence = Evidence::read_many(&client, &snapshots, as_of).await;
        let items = snapshots.iter().map(|snapshot| serde_json::to_value(snapshot.summary(as_of, &evidence)));
        Ok(Self { items: items.collect::<Result<_, _>>()? })
    }
}
