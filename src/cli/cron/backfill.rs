//! `backfill`: its flags, and the backfill of one CronJob. The submodules handle several at once.

mod cancel;
mod chain;
mod failed;
pub(super) mod inputs;
pub(super) mod wait;

use std::collections::BTreeSet;

use anyhow::ensure;
use clap::Args;

use super::change::{ChangeArgs, RequestArgs};
use super::outstanding::{ChoiceArgs, PastRange, Question, selection_group};
use super::session::Session;
use super::when::When;
use crate::actions::{self, BackfillOptions, Target};
use crate::cli::terminal;
use crate::client::Selection;
use crate::model::WallTime;
use crate::query::CronJobSnapshot;

#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  cronjob-controller backfill extract --from 2026-03-01 --to 2026-03-31 --with-dependents --dry-run
  cronjob-controller backfill report --failed --wait
  cronjob-controller backfill --failed -A
  cronjob-controller backfill extract --cancel")]
#[command(mut_group("Targets", selection_group))]
pub(in crate::cli) struct BackfillArgs {
    #[command(flatten)]
    choice: ChoiceArgs,
    /// Start of the range: 2026-03-01, 'yesterday 02:00', 3d. Without --failed, times that have already run are included.
    #[arg(long, value_name = "TIME", required_unless_present_any = ["failed", "cancel"])]
    from: Option<When>,
    /// End of the range. A day is included whole.
    #[arg(long, value_name = "TIME", default_value = "now")]
    to: When,
    /// Run only the outstanding times: those of a backfill, or of missed-runs: all, that have had no success. It takes
    /// several CronJobs. With -l, --all or -A, it lists them and asks first. It also asks before it reuses the
    /// variables of an earlier backfill.
    #[arg(long)]
    failed: bool,
    /// Also backfill the CronJobs that follow through the annotation after, upstreams first.
    #[arg(long)]
    with_dependents: bool,
    /// Withdraw the open backfills, and those of dependents that wait for them. Active Jobs go on. With the id of a
    /// request, withdraw only that one.
    #[arg(long, value_name = "ID", require_equals = true, conflicts_with_all = ["from", "to", "failed", "with_dependents", "env", "force", "wait"])]
    cancel: Option<Option<String>>,
    #[command(flatten)]
    request: RequestArgs,
    #[command(flatten)]
    change: ChangeArgs,
}

pub(super) async fn execute(args: BackfillArgs) -> anyhow::Result<()> {
    let BackfillArgs { choice, from, to, failed, with_dependents, cancel, request, change } = args;
    let ((selection, question), range) = (choice.into_parts(), PastRange { from, to });
    let is_one_name = matches!(&selection, Selection::Names(names) if names.len() == 1);
    ensure!(failed || is_one_name, "only --failed takes several CronJobs; name one");
    if is_one_name && !with_dependents && cancel.is_none() {
        let action = async |session: &Session, target: &mut Target<'_>| {
            one(session, target, range, failed, question, &request).await
        };
        return change.apply(selection, action).await;
    }
    let session = change.connect().await?;
    if let Some(id) = cancel {
        cancel::execute(&session, &selection, id.as_deref(), question).await?;
    } else if failed {
        // The names may come from a notification, and one of the CronJobs may be gone by now.
        let selection =
            if let Selection::Names(names) = selection { Selection::EarlierNames(names) } else { selection };
        failed::Repetition { selection, question, range, with_dependents }.execute(&session, &request).await?;
    } else {
        chain::execute(&session, &selection, range, question, &request).await?;
    }
    session.report.finish()
}

async fn one(
    session: &Session,
    target: &mut Target<'_>,
    range: PastRange,
    failed: bool,
    question: Question,
    request: &RequestArgs,
) -> anyhow::Result<()> {
    let range = range.of(session, &target.snapshot)?;
    let mut options = BackfillOptions::new(request.parameters(), BTreeSet::new());
    let ask_about_inputs = |snapshot: &CronJobSnapshot, times: Vec<WallTime>| {
        let all_times = [(snapshot.cronjob.uid.clone(), times)].into();
        inputs::ask_about_inputs(session, std::slice::from_ref(snapshot), &all_times, question)
    };
    let times = if failed {
        let outstanding = target.snapshot.outstanding(session.as_of);
        ask_about_inputs(&target.snapshot, outstanding.times_within(range.clone()).collect())?;
        if target.show_variables(&range, &options.parameters.env)? {
            failed::ask_about_variables(session, question)?;
            options.may_reuse_variables.insert(target.snapshot.cronjob.uid.clone());
        }
        actions::backfill_failed(target, range, &options).await?
    } else {
        let times = actions::check_backfill(target, &range, &options.parameters).await?;
        ask_about_inputs(&target.snapshot, times.clone())?;
        actions::backfill(target, &times, &options).await?;
        times
    };
    if times.is_empty() {
        return Ok(());
    }
    let awaited = actions::Awaited::Backfill { times: &times, show: &|text| terminal::note(text) };
    request.wait(session, actions::wait(target, awaited)).await
}
