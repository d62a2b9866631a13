//! The flags of all these commands, and the connection that they lead to.

use anyhow::Context;
use clap::Args;

use crate::cli::connection::{Connection, LeaseArg, WriteArgs};
use crate::cli::terminal::Terminal;
use crate::cli::values::parse_zone;
use crate::client::{Client, Report, Scope, Selection};
use crate::clock::Clock;
use crate::query::{self, AsOf, Link, Run, Subject, text};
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
    pub(super) scope: Scope,
    pub(super) report: Terminal,
    /// Taken before any object is read, so that a slow list makes no run look overdue.
    pub(super) as_of: AsOf,
    time_zone: Option<Zone>,
}

impl CommonArgs {
    pub(super) async fn connect(self, write: Option<&WriteArgs>) -> anyhow::Result<Session> {
        let (client, scope) = self.connection.connect(write).await?;
        let now = client.server_time(Clock::system().wall()).await?;
        let as_of = AsOf { now, local: self.default_time_zone };
        Ok(Session { client, scope, report: Terminal::default(), as_of, time_zone: self.time_zone })
    }
}

impl Session {
    pub(super) async fn subjects(&self, selection: &Selection) -> anyhow::Result<Vec<Subject>> {
        query::read_subjects(&self.client, &self.scope, selection, &self.report).await
    }

    pub(super) async fn subject(&self, name: String) -> anyhow::Result<Subject> {
        self.subjects(&Selection::Names(vec![name])).await?.pop().context("CronJob not found")
    }

    /// Looks up the controller's leader. An outage is reported ahead of any other output.
    pub(super) async fn check_leader(&self, lease: &LeaseArg, subjects: &mut [Subject]) -> anyhow::Result<()> {
        let now = self.as_of.now;
        query::add_leader(&self.client, &self.scope, lease.lease.as_ref(), now, subjects).await?;
        if let Some((since, subject)) = subjects.iter().find_map(|it| Some((it.no_leader_since()?, it))) {
            self.report.warning(text::no_leader(since, now, self.zone(subject)));
        } else if subjects.iter().any(Subject::lacks_installation) {
            self.report.warning(text::NO_LEASE.to_owned());
        }
        Ok(())
    }

    /// The links of `run`. Templates that cannot be used are only a warning.
    pub(super) async fn links(&self, lease: &LeaseArg, subject: &Subject, run: Option<&Run>) -> Vec<Link> {
        let links = query::read_links(&self.client, lease.lease.as_ref()).await;
        let links = links.inspect_err(|error| self.report.warning(format!("{error:#}"))).unwrap_or_default();
        subject.links(&links, run, self.as_of.now)
    }

    /// The zone of the times that the user types and reads.
    pub(super) fn zone(&self, subject: &Subject) -> Zone {
        self.time_zone.unwrap_or_else(|| subject.zone(self.as_of))
    }
}
