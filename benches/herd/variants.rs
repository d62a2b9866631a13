//! Variants of `herd` that measure only this controller: against another build, and with jitter.

use std::path::Path;

use chrono::TimeDelta;

use super::args::Args;
use super::figures::ratio;
use super::herd::{Row, alternate, herd};
use super::observer::Arrival;
use super::report::{Report, title};
use super::target::{Bound, Target, with_spread};

pub(crate) async fn against(args: &Args, binary: &Path) -> anyhow::Result<Report> {
    let other = Args { binary: Some(binary.to_owned()), ..args.clone() };
    let measure = async |name: &str| herd(if name == "ours" { args } else { &other }, name).await;
    let rows = alternate(args, &["ours", "other"], measure).await?;
    Ok(report(args, "Job seen after scheduled time + 100 ms", &rows, |rows| {
        vec![Target::new("p99 / the other build's", ratio(rows[0].lag(0.99), rows[1].lag(0.99)), Bound::AtMost(1.1))]
    }))
}

pub(crate) async fn jitter(args: &Args) -> anyhow::Result<Report> {
    let rows = alternate(args, &["ours"], async |name| herd(args, name).await).await?;
    Ok(report(args, "Job seen after its offset time", &rows, |rows| {
        vec![
            Target::new("p99, ms", rows[0].lag(0.99) * 1e3, Bound::AtMost(250.0)),
            // Without this, a controller that ignores the annotation would meet the target.
            Target::new("earliest, ms", rows[0].lag(0.0) * 1e3, Bound::AtLeast(0.0)),
        ]
    }))
}

/// The jitter offset of a Job's CronJob, computed independently of the controller: FNV-1a of `namespace/name`.
pub(crate) fn offset(job: &Arrival, jitter_s: u32) -> TimeDelta {
    let cronjob = job.name.rsplit_once('-').map_or("", |(cronjob, _minute)| cronjob);
    let key = format!("{}/{cronjob}", job.namespace);
    let hash = key.bytes().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    TimeDelta::milliseconds(i64::from(hash) % (i64::from(jitter_s) * 1000))
}

fn report(args: &Args, measure: &'static str, rows: &[Row], targets: fn(&[Row]) -> Vec<Target>) -> Report {
    let what = format!("herd: {} CronJobs; namespaces: {}; median of {}", args.cronjobs(), args.namespaces, args.pairs);
    Report {
        title: title(args, &what),
        tables: vec![Row::lag_table(measure, rows)],
        targets: with_spread(rows, targets),
        curves: rows.iter().map(Row::curve).collect(),
    }
}
