//! `backfill --wait` for several CronJobs.
//!
//! It polls only as many at a time as a [`Batch`] handles, so its requests grow linearly with their number. Upstreams
//! come first, so that a dependent's wait can end when its input has failed again.

use std::collections::BTreeMap;

use crate::actions::{self, FailedUpstream};
use crate::cli::cron::batch::{Batch, DoneLines};
use crate::cli::cron::session::Session;
use crate::client::DryRun;
use crate::model::{Uid, WallTime};
use crate::query::{CronJobSnapshot, levels};

/// The times that a command is to run, for each of its CronJobs.
pub(in crate::cli::cron) type Times = BTreeMap<Uid, Vec<WallTime>>;

/// Waits for the `times` of the `requested` CronJobs, and prints an error for each that is left with some. The
/// `unrequested` ones belong to the command too, and have got no backfill.
pub(in crate::cli::cron) async fn for_all(
    session: &Session,
    requested: Vec<CronJobSnapshot>,
    unrequested: Vec<CronJobSnapshot>,
    times: &Times,
) -> anyhow::Result<()> {
    if session.client.dry_run != DryRun::None {
        return Ok(());
    }
    let times_of = |snapshot: &CronJobSnapshot| times.get(&snapshot.cronjob.uid).map_or(&[][..], Vec::as_slice);
    let with_uid = |snapshot: CronJobSnapshot| (snapshot.cronjob.uid.clone(), snapshot);
    let mut failed = BTreeMap::from_iter(unrequested.into_iter().map(with_uid));
    let batch = Batch::of_backfills(session, requested.len(), DoneLines::Shown);
    for level in levels(requested) {
        let ended = batch.run(level, async |target| {
            let upstreams = target.snapshot.upstreams();
            let upstreams = upstreams.iter().filter_map(|upstream| failed.get(&upstream.cronjob.uid));
            let upstreams =
                Vec::from_iter(upstreams.map(|snapshot| FailedUpstream { snapshot, times: times_of(snapshot) }));
            let times = times_of(&target.snapshot);
            actions::await_completion(target, times, &upstreams, |line| session.report.note(line)).await
        });
        let unsuccessful = ended.await?.into_iter().filter(|(_, success)| success.is_none());
        failed.extend(unsuccessful.map(|(snapshot, _)| with_uid(snapshot)));
    }
    Ok(())
}
