//! The commands `pause` and `resume`. Their logic is in the `actions` module.

use std::collections::BTreeMap;
use std::sync::Arc;

use clap::Args;

use super::batch::{Batch, DoneLines, apply_to, count};
use super::change::{ChangeArgs, matching_snapshots, require_match};
use super::session::Session;
use super::when::{Direction, When};
use crate::actions::{self, ManagerRestoration, PauseOptions, Resumption, Target};
use crate::cli::connection::Targets;
use crate::client::{CommandReporter, CronJobRecord, Selection};
use crate::model::Pause;
use crate::query::CronJobSnapshot;

#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  cronjob-controller pause backup --until monday
  cronjob-controller pause -A -l team=shop --reason 'database migration'")]
pub(in crate::cli) struct PauseArgs {
    #[command(flatten)]
    targets: Targets,
    /// Skip the runs before this time: monday, 'tomorrow 9am', 2h, 2026-12-24T18:00. Needs cronjob-controller.
    #[arg(long, visible_alias = "for", value_name = "TIME")]
    until: Option<When>,
    /// Why, in one line of at most 200 bytes. list -o wide, explain, the dashboard and the reminders show it.
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    reason: Option<Arc<str>>,
    #[command(flatten)]
    change: ChangeArgs,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct ResumeArgs {
    #[command(flatten)]
    targets: Targets,
    #[command(flatten)]
    change: ChangeArgs,
}

fn parse_reason(text: &str) -> Result<Arc<str>, String> {
    if !Pause::is_valid_reason(text) {
        return Err(format!("write one line of 1 to {} bytes", Pause::MAX_REASON_BYTES));
    }
    Ok(text.into())
}

pub(super) async fn pause(PauseArgs { targets, until, reason, change }: PauseArgs) -> anyhow::Result<()> {
    let selection = targets.selection();
    let options = PauseOptions { is_named: matches!(selection, Selection::Names(_)), reason };
    let action = async |session: &Session, target: &mut Target<'_>| {
        let Some(until) = until else { return actions::suspend(target, &options).await };
        let (until, _) = until.period(session.as_of.now, session.zone(&target.snapshot), Direction::Future);
        actions::pause_until(target, until, &options).await
    };
    let session = change.connect().await?;
    let skips_wanted_times = |snapshot: &CronJobSnapshot| until.is_some() && snapshot.cronjob.needs_every_time();
    let snapshots = require_match(&session, session.snapshots_with_dependents(&selection, skips_wanted_times).await?)?;
    apply_to(&session, snapshots, DoneLines::Hidden, action).await
}

pub(super) async fn resume(ResumeArgs { targets, change }: ResumeArgs) -> anyhow::Result<()> {
    let (session, selection) = (change.connect().await?, targets.selection());
    let snapshots = matching_snapshots(&session, &selection).await?;
    let batch = Batch::new(&session, snapshots.len(), DoneLines::Hidden);
    let results = batch.run(snapshots, async |target| match selection {
        Selection::Names(_) => actions::resume(target).await,
        _ => actions::resume_selected(target).await,
    });
    let (mut all_changed, mut left) = (Vec::new(), Vec::new());
    for (snapshot, resumption) in results.await? {
        let Some(Resumption { changed, is_still_paused }) = resumption else { continue };
        if is_still_paused {
            left.push(snapshot.cronjob);
        }
        all_changed.push(changed);
    }
    // This may have to wait, so all CronJobs are resumed first.
    let Session { client, report, as_of, .. } = &session;
    ManagerRestoration { client, report, command: "resume", default_zone: as_of.local }.run(all_changed).await?;
    warn_of_remaining_pauses(&session, &left);
    report.finish()
}

/// Names the CronJobs that a selector has not resumed, with one command for each namespace and API.
fn warn_of_remaining_pauses(session: &Session, cronjobs: &[Arc<CronJobRecord>]) {
    let mut groups: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for cronjob in cronjobs {
        groups.entry((&cronjob.key.namespace, cronjob.api_flag())).or_default().push(&cronjob.key.name);
    }
    for ((namespace, api_flag), mut names) in groups {
        names.sort_unstable();
        let command = session.client.invocation.own(&format!("resume {} -n {namespace}{api_flag}", names.join(" ")));
        session.report.warning(format!(
            "left paused: {} in {namespace}, because --all and -l end only the pauses of pause --all or -l. To \
             end the other pauses too: {command}",
            count(names.len())
        ));
    }
}
