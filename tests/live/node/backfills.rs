//! What the last release leaves to an upgrade: outstanding times, and a backfill in progress. Both CronJobs have
//! `missed-runs: all`, and their containers append their scheduled time to a file on the node.

use std::fs;

use serde_json::{Value, json};

use crate::node::client::Node;
use crate::node::starts::mount_record;
use crate::node::workload::{LEAP_DAY, cronjob, mark_adopted};

/// Its backfill fails, which leaves its times outstanding.
pub(crate) const OWING: &str = "owing";
/// Each run of its backfill goes on until [`end_runs`] includes it.
pub(crate) const REFILL: &str = "refill";

/// The years of each backfill's leap days.
const OWED_YEARS: [u32; 3] = [2016, 2020, 2024];
const REFILL_YEARS: [u32; 8] = [1996, 2000, 2004, 2008, 2012, 2016, 2020, 2024];

/// Runs a plugin with these arguments, and returns its output.
pub(crate) type Plugin<'a> = &'a dyn Fn(&[&str]) -> String;

fn leap_days(years: &[u32]) -> Vec<String> {
    years.iter().map(|year| format!("{year}-02-29T03:00:00Z")).collect()
}

/// The scheduled times of the containers that have started, in their order.
fn started(node: &Node, cronjob: &str) -> Vec<String> {
    let record = fs::read_to_string(node.directory().join(cronjob)).unwrap_or_default();
    record.lines().map(str::to_owned).collect()
}

fn create(node: &Node, name: &str, script: &str) {
    let mut cronjob = cronjob(name, &format!("echo $CRONJOB_SCHEDULED_TIME >>/record/{name}; {script}"));
    cronjob["spec"]["schedule"] = json!(LEAP_DAY);
    cronjob["spec"]["concurrencyPolicy"] = json!("Forbid");
    cronjob["metadata"]["annotations"] =
        json!({"cronjob-controller.dev/missed-runs": "all", "cronjob-controller.dev/notify": "none"});
    mount_record(node, &mut cronjob);
    mark_adopted(&mut cronjob, 300);
    node.create(&cronjob);
}

fn outstanding(listing: &str, cronjob: &str) -> Value {
    let listing: Value = listing.parse().unwrap();
    let item = listing["items"].as_array().unwrap().iter().find(|item| item["name"] == cronjob).unwrap();
    item["outstanding"]["times"].clone()
}

/// Returns when the times of [`OWING`] are outstanding, and the first run of [`REFILL`] is active.
pub(crate) fn begin(node: &Node, released: Plugin<'_>) {
    create(node, OWING, "[ -e /record/repaired ]");
    create(node, REFILL, &format!("until [ $(wc -l </record/{REFILL}) -le $(cat /record/ends) ]; do sleep 1; done"));
    end_runs(node, 0);
    for (name, years) in [(OWING, &OWED_YEARS[..]), (REFILL, &REFILL_YEARS)] {
        released(&["backfill", name, &format!("--from={}-01-01", years[0]), "--to=2024-12-31"]);
    }
    node.wait_until("the outstanding times", || {
        outstanding(&released(&["list", "--output=json"]), OWING) == json!(leap_days(&OWED_YEARS))
    });
    assert_progress(node, 0);
}

/// Lets the first `count` runs of [`REFILL`] end.
pub(crate) fn end_runs(node: &Node, count: usize) {
    fs::write(node.directory().join("ends"), count.to_string()).unwrap();
}

/// Checks that [`REFILL`] has started each time once, up to the one after the `ended` runs.
pub(crate) fn assert_progress(node: &Node, ended: usize) {
    node.wait_until(&format!("run {} of the backfill", ended + 1), || started(node, REFILL).len() > ended);
    assert_eq!(started(node, REFILL), leap_days(&REFILL_YEARS[..=ended]));
}

pub(crate) fn assert_times_are_kept(listing: &str) {
    assert_eq!(outstanding(listing, OWING), json!(leap_days(&OWED_YEARS)), "{listing}");
    assert_eq!(outstanding(listing, REFILL), Value::Null, "{listing}");
}

/// Lets the backfill end, and repairs the outstanding times with this version's plugin.
pub(crate) fn finish(node: &Node) {
    end_runs(node, REFILL_YEARS.len());
    fs::write(node.directory().join("repaired"), "").unwrap();
    node.cron(&["backfill", OWING, "--failed", "--wait", "--timeout=3m"]);
    assert_eq!(started(node, OWING), [leap_days(&OWED_YEARS), leap_days(&OWED_YEARS)].concat());
    assert_progress(node, REFILL_YEARS.len() - 1);

    let listing = node.cron(&["list", "--output=json"]).0;
    assert_eq!([outstanding(&listing, OWING), outstanding(&listing, REFILL)], [Value::Null, Value::Null]);
}
