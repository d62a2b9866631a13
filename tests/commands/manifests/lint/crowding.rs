//! The rule `crowded-minute`.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{annotated, columns, report, scheduled, with_spec};
use crate::manifests::{CRONJOB, check};

fn copies(count: usize, prefix: &str, manifest: &str) -> String {
    (0..count).map(|index| manifest.replace("export", &format!("{prefix}{index}")) + "---\n").collect()
}

fn messages(manifests: &str) -> Vec<String> {
    columns(&report("a", &[("a", manifests)]), &["/message"])
}

#[test]
fn each_crowd_is_reported_once_across_time_zones() {
    let tokyo = with_spec(&scheduled("0 9 1 * *"), "timeZone: Asia/Tokyo");
    let all =
        copies(20, "a", &scheduled("7 * * * *")) + &copies(10, "b", &scheduled("@daily")) + &copies(11, "c", &tokyo);
    let expected = [
        "20 CronJobs start at 2026-01-10 00:07 UTC, including a0, a1, a2",
        "21 CronJobs start at 2026-02-01 00:00 UTC, including b0, b1, b2",
    ];
    assert_eq!(messages(&all), expected);
}

#[test]
fn spread_suspended_and_silenced_cronjobs_are_no_crowd() {
    for manifests in [
        copies(19, "a", CRONJOB) + &copies(19, "a", CRONJOB),
        copies(40, "a", &annotated(CRONJOB, "@/jitter: 1h")),
        copies(20, "a", &with_spec(CRONJOB, "suspend: true")),
        copies(19, "a", CRONJOB) + &annotated(CRONJOB, "@/lint-ignore: crowded-minute"),
        copies(20, "a", &scheduled("* * * * *")),
        (0..5).map(|minute| copies(20, &format!("a{minute}-"), &scheduled(&format!("{minute}/5 * * * *")))).collect(),
    ] {
        assert_eq!(messages(&manifests), [""; 0]);
    }
}

#[test]
fn jittered_crowds_match_the_start_times_of_next() {
    let files = [("a", &*copies(90, "a", &annotated(CRONJOB, "@/jitter: 3m")))];
    let forecasts: Vec<Value> =
        serde_json::from_str(&check("next -f a -o json --from 2026-01-10", &files, 0, &[])).unwrap();
    let mut by_minute = BTreeMap::<_, Vec<_>>::new();
    for forecast in &forecasts {
        let minute = forecast["starts"][0]["utc"].as_str().unwrap()[..16].replace('T', " ");
        by_minute.entry(minute).or_default().push(&forecast["name"]);
    }
    let report = report("a --crowd-size 10", &files);
    let messages = columns(&report, &["/message"]);
    assert_eq!((messages.len(), by_minute.len()), (3, 3));
    for (minute, names) in by_minute {
        let start = format!("{} CronJobs start at {minute}", names.len());
        let finding = &report["findings"][messages.iter().position(|text| text.starts_with(&start)).unwrap()];
        assert!(finding["related"].as_array().unwrap().iter().map(|it| &it["name"]).eq(names));
    }
}
