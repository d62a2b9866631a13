//! The flags of `backfill` and `dismiss`, the commands that act on a range of past scheduled times. Their logic is in
//! the `actions` module.

use std::ops::RangeInclusive;

use anyhow::ensure;
use clap::Args;

use super::change::{ChangeArgs, RequestArgs};
use super::session::Session;
use super::when::{Direction, When};
use crate::actions::{self, Target};
use crate::cli::terminal;
use crate::client::Selection;
use crate::model::WallTime;

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  cronjob-controller backfill report --from 2026-03-01 --to 2026-03-07 --dry-run\n  \
                        cronjob-controller backfill report --failed --wait"
)]
pub(in crate::cli) struct BackfillArgs {
    /// Name of the CronJob.
    #[arg(conflicts_with = "all_namespaces")]
    name: String,
    /// Start of the range: 2026-03-01, 'yesterday 02:00', 3d. Without --failed, times that have already run are included.
    #[arg(long, value_name = "TIME", required_unless_present = "failed")]
    from: Option<When>,
    /// End of the range. A day is included whole.
    #[arg(long, value_name = "TIME", default_value = "now")]
    to: When,
    /// Run only the outstanding times: those of a backfill, or of missed-runs: all, that have had no success.
    #[arg(long)]
    failed: bool,
    #[command(flatten)]
    request: RequestArgs,
    #[command(flatten)]
    change: ChangeArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  cronjob-controller dismiss report --dry-run\n  \
                        cronjob-controller dismiss report --from 2026-03-03 --to 2026-03-03")]
pub(in crate::cli) struct DismissArgs {
    /// Name of the CronJob.
    #[arg(conflicts_with = "all_namespaces")]
    name: String,
    /// Start of the range: 2026-03-01, 'yesterday 02:00', 3d. Default: the oldest outstanding time.
    #[arg(long, value_name = "TIME")]
    from: Option<When>,
    /// End of the range. A day is included whole.
    #[arg(long, value_name = "TIME", default_value = "now")]
    to: When,
    #[command(flatten)]
    change: ChangeArgs,
}

/// The range of `--from` and `--to` in the time zone of `target`. It ends no later than now.
fn past_range(
    session: &Session,
    target: &Target<'_>,
    from: Option<When>,
    to: When,
) -> anyhow::Result<RangeInclusive<WallTime>> {
    let (now, zone) = (session.as_of.now, session.zone(&target.snapshot));
    let start = from.map_or(WallTime::MIN_UTC, |from| from.period(now, zone, Direction::Past).0);
    let end = to.period(now, zone, Direction::Past).1.min(now);
    ensure!(start <= end, "--from must be in the past, and not after --to");
    Ok(start..=end)
}

pub(super) async fn execute(args: BackfillArgs) -> anyhow::Result<()> {
    let BackfillArgs { name, from, to, failed, request, change } = args;
    let action = async |session: &Session, target: &mut Target<'_>| {
        let (range, parameters) = (past_range(session, target, from, to)?, request.parameters());
        let times = if failed {
            actions::backfill_failed(target, range, &parameters).await?
        } else {
            actions::backfill(target, range, &parameters).await?
        };
        if times.is_empty() {
            return Ok(());
        }
        let awaited = actions::Awaited::Backfill { times: &times, show: &|text| terminal::note(text) };
        request.wait(session, actions::wait(target, awaited)).await
    };
    change.apply(Selection::Names(vec![name]), action).await
}

pub(super) async fn dismiss(DismissArgs { name, from, to, change }: DismissArgs) -> anyhow::Result<()> {
    let action = async |session: &Session, target: &mut Target<'_>| {
        let range = past_range(session, target, from, to)?;
        actions::dismiss(target, range).await
    };
    change.apply(Selection::Names(vec![name]), action).await
}
