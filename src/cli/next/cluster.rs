//! `next NAME`: reads one CronJob from the cluster and computes its next start times.

use anyhow::Context;

use super::forecast::Forecast;
use super::{NextArgs, Report};
use crate::cli::connection::Connection;
use crate::cli::terminal::Terminal;
use crate::client::Selection;
use crate::model::WallTime;
use crate::query::{AsOf, CronJobSnapshot, RunBy, read_snapshots};

/// The outer error is a failure to read the CronJob (exit code 1). The inner error means that a flag or the schedule is
/// invalid (exit code 2).
pub(super) async fn report(args: &NextArgs, name: &str, from: WallTime) -> anyhow::Result<Result<Report, String>> {
    let connection = Connection::clone(&args.connection).in_namespace(args.namespace_or_count.as_deref());
    let terminal = Terminal::with_progress();
    let (client, scope) = connection.connect(None, &terminal).await?;
    let selection = Selection::Names(vec![name.to_owned()]);
    let mut snapshots = read_snapshots(&client, &scope, &selection, &terminal).await?;
    Ok(report_on(args, &snapshots.pop().context("CronJob not found")?, from))
}

fn report_on(args: &NextArgs, snapshot: &CronJobSnapshot, from: WallTime) -> Result<Report, String> {
    let cronjob = &snapshot.cronjob;
    let plan = snapshot.plan(AsOf { now: from, local: args.default_zone()? });
    let mut report = Report::default();
    if cronjob.policy().is_set && cronjob.controller == RunBy::Other {
        report.warnings.push(format!("{cronjob}: its scheduling policies are not applied until it is adopted"));
    } else if let Some(key) = cronjob.calendar().filter(|_| snapshot.calendar.is_none()) {
        report.warnings.push(format!("{cronjob}: its calendar {key} could not be read, and is not applied"));
    }
    report.warnings.extend(plan.warnings().map(|warning| format!("{cronjob}: {warning}")));
    report.errors.extend(plan.errors().map(|error| format!("{cronjob}: {error}")));
    if report.errors.is_empty() {
        let forecast = Forecast::of(&plan, Some(cronjob.flavor), from, args.count()?);
        report.forecasts.push(forecast.map_err(|error| format!("{cronjob}: {error}"))?);
    }
    Ok(report)
}
