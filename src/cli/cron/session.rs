//! The flags that the commands in this directory share, and the [`Session`] that they set up: a connection to the
//! cluster, the selected namespaces and the current time.

use anyhow::Context;
use clap::Args;
use tokio::sync::OnceCell;

use crate::actions::Target;
use crate::cli::connection::{Connection, LeaseArg, WriteArgs};
use crate::cli::process::random_seed;
use crate::cli::terminal::Terminal;
use crate::cli::values::parse_zone;
use crate::client::{Client, CommandReporter, CommandScope, Leader, Selection};
use crate::clock::Clock;
use crate::query::{self, AsOf, CronJobSnapshot, Evidence, SharedSettings, text};
use crate::schedule::Zone;

#[derive(Debug, Args)]
pub(super) struct CommonArgs {
    /// Read and show times in this IANA zone. Default: each CronJob's own.
    #[arg(short = 'z', long, value_name = "ZONE", value_parser = parse_zone)]
    time_zone: Option<Zone>,
    /// The zone in which the controller runs CronJobs without spec.timeZone.
    #[arg(long, value_name = "ZONE", default_value = "UTC", value_parser = parse_zone)]
    default_time_zone: Zone,
    #[command(flatten)]
    pub(super) connection: Connection,
}

pub(super) struct Session {
    pub(super) client: Client,
    pub(super) scope: CommandScope,
    pub(super) report: Terminal,
    /// The current time and the default time zone. The time is taken before any object is read, so that a slow list
    /// does not make a run look overdue.
    pub(super) as_of: AsOf,
    /// The value of `--time-zone`.
    time_zone: Option<Zone>,
    /// What all [`Target`]s of the command share.
    pub(super) token: String,
    pub(super) backfill_token: String,
    has_no_lease: OnceCell<bool>,
    leader: OnceCell<Option<Leader>>,
}

impl CommonArgs {
    pub(super) async fn connect(self, write: Option<&WriteArgs>) -> anyhow::Result<Session> {
        let report = Terminal::with_progress();
        let (client, scope) = self.connection.connect(write, &report).await?;
        let now = client.server_time(Clock::system().wall()).await?;
        let as_of = AsOf { now, local: self.default_time_zone };
        let [token, backfill_token] =
            [random_seed(), random_seed()].map(|seed| format!("{:010x}", seed & 0xff_ffff_ffff));
        let (has_no_lease, leader, time_zone) = (OnceCell::new(), OnceCell::new(), self.time_zone);
        Ok(Session { client, scope, report, as_of, time_zone, token, backfill_token, has_no_lease, leader })
    }
}

impl Session {
    pub(super) async fn update_time(&mut self) -> anyhow::Result<()> {
        self.as_of.now = self.client.server_time(Clock::system().wall()).await?;
        Ok(())
    }

    /// Reads the selected CronJobs and their Jobs.
    pub(super) async fn snapshots(&self, selection: &Selection) -> anyhow::Result<Vec<CronJobSnapshot>> {
        query::read_snapshots(&self.client, &self.scope, selection, &self.report).await
    }

    /// Like [`Self::snapshots`], and lets those that have outstanding times find their dependents.
    pub(super) async fn snapshots_for_repair(&self, selection: &Selection) -> anyhow::Result<Vec<CronJobSnapshot>> {
        let has_outstanding = |snapshot: &CronJobSnapshot| !snapshot.outstanding(self.as_of).is_empty();
        self.snapshots_with_dependents(selection, has_outstanding).await
    }

    /// Like [`Self::snapshots`], and lets each that `needs_dependents` find them.
    pub(super) async fn snapshots_with_dependents(
        &self,
        selection: &Selection,
        needs_dependents: impl Fn(&CronJobSnapshot) -> bool,
    ) -> anyhow::Result<Vec<CronJobSnapshot>> {
        query::read_with_neighbours(&self.client, &self.scope, selection, needs_dependents, &self.report).await
    }

    /// Like [`Self::snapshots`], and lets each find its dependents.
    pub(super) async fn snapshots_in_chains(&self, selection: &Selection) -> anyhow::Result<Vec<CronJobSnapshot>> {
        self.snapshots_with_dependents(selection, |_| true).await
    }

    pub(super) fn target(&self, snapshot: CronJobSnapshot) -> Target<'_> {
        let Self { client, report, as_of, token, has_no_lease, leader, .. } = self;
        Target { client, report, snapshot, as_of: *as_of, token, has_no_lease, leader }
    }

    pub(super) async fn snapshot(&self, name: String) -> anyhow::Result<CronJobSnapshot> {
        self.snapshots(&Selection::Names(vec![name])).await?.pop().context("CronJob not found")
    }

    /// Reads the controller's Lease and adds its state to `snapshots`. Warns of an outage or a missing installation,
    /// ahead of any other output.
    pub(super) async fn check_leader(&self, lease: &LeaseArg, snapshots: &mut [CronJobSnapshot]) -> anyhow::Result<()> {
        let now = self.as_of.now;
        query::add_leader(&self.client, &self.scope, lease.lease.as_ref(), now, snapshots).await?;
        if let Some((since, snapshot)) =
            snapshots.iter().find_map(|snapshot| Some((snapshot.no_leader_since()?, snapshot)))
        {
            self.report.warning(text::no_leader(since, now, self.zone(snapshot)));
        } else if snapshots.iter().any(CronJobSnapshot::lacks_installation) {
            self.report.warning(text::NO_LEASE.to_owned());
        }
        Ok(())
    }

    /// Warns of the Pods and events that `evidence` lacks. Call it after a long list, so that it stays on the screen.
    pub(super) fn warn_of_gaps(&self, evidence: &Evidence) {
        for failure in &evidence.failures {
            self.report.warning(format!("causes may be missing: {failure}"));
        }
    }

    /// The controller's link templates and masking patterns. If they cannot be read, that causes only a warning.
    pub(super) async fn settings(&self, lease: &LeaseArg) -> SharedSettings {
        let settings = query::read_settings(&self.client, lease.lease.as_ref()).await;
        let settings = settings.inspect_err(|error| self.report.warning(format!("{error:#}"))).unwrap_or_default();
        if let Some(mistake) = settings.mistake() {
            self.report.warning(mistake);
        }
        settings
    }

    /// The time zone in which times are parsed and printed: `--time-zone`, or else the CronJob's own.
    pub(super) fn zone(&self, snapshot: &CronJobSnapshot) -> Zone {
        self.time_zone.unwrap_or_else(|| snapshot.zone(self.as_of))
    }
}
