//! The commands that `cronjob-controller` and `kubectl cron` share. They are not variants of
//! [`Command`](super::Command), which programs can match exhaustively.

mod change;
mod explain;
mod history;
mod list;
mod logs;
mod output;
mod session;
mod when;

use std::process::ExitCode;

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(super) enum CronCommand {
    /// List CronJobs with their health, last result and next run.
    #[command(visible_aliases = ["ls", "get"])]
    List(list::ListArgs),
    /// Show the recent runs of a CronJob, including those that did not start.
    History(history::HistoryArgs),
    /// Say what happened to a run, why, and what to do.
    Explain(explain::ExplainArgs),
    /// Print the logs of a run.
    Logs(logs::LogsArgs),
    /// Start a run now.
    Trigger(change::TriggerArgs),
    /// Start a run for each scheduled time in a past range. Needs cronjob-controller.
    Backfill(change::BackfillArgs),
    /// Stop scheduled runs, until you resume them or until a time.
    #[command(visible_alias = "suspend")]
    Pause(change::PauseArgs),
    /// End a pause of any kind.
    Resume(change::ResumeArgs),
    /// Find mistakes in the CronJobs of files or of a cluster.
    Lint(super::lint::LintArgs),
    /// Serve a read-only web page of the CronJobs on this machine.
    Dashboard(super::dashboard::DashboardArgs),
}

pub(super) async fn execute(command: CronCommand) -> anyhow::Result<ExitCode> {
    match command {
        CronCommand::List(args) => list::execute(args).await?,
        CronCommand::History(args) => history::execute(args).await?,
        CronCommand::Explain(args) => explain::execute(args).await?,
        CronCommand::Logs(args) => logs::execute(args).await?,
        CronCommand::Trigger(args) => change::trigger(args).await?,
        CronCommand::Backfill(args) => change::backfill(args).await?,
        CronCommand::Pause(args) => change::pause(args).await?,
        CronCommand::Resume(args) => change::resume(args).await?,
        CronCommand::Lint(args) => return super::lint::execute(args).await,
        CronCommand::Dashboard(args) => super::dashboard::execute(args).await?,
    }
    Ok(ExitCode::SUCCESS)
}
