//! Runs the load benchmark (`benches/herd`) with a few CronJobs on the sandbox, and checks its reports. Speed is not
//! checked.

#[path = "../../benches/herd/main.rs"]
pub(crate) mod bench;

use serde_json::{Value, json};

fn measure(arguments: &[&str]) -> Value {
    let args = bench::args::Args::read(["herd"].iter().chain(arguments)).unwrap();
    let report = bench::measure(&args).unwrap_or_else(|error| panic!("{error:?}"));
    report.json()
}

#[test]
fn the_runs_of_a_burst_are_counted_on_the_server() {
    let report = measure(&["herd", "--cronjobs=12", "--namespaces=3", "--history=2", "--pairs=1", "--every=6"]);
    let requests = &report["tables"]["requests, counted by the server"];
    // As each is due every six seconds, some may be due twice before all is quiet.
    for request in ["POST jobs 201", "PATCH cronjobs/status 200"] {
        assert!(requests[request]["ours"].as_f64().unwrap() >= 12.0, "{report:#}");
    }
    let arrivals = &report["tables"]["Job seen after scheduled time + 100 ms"];
    assert_eq!(arrivals.as_object().unwrap().len(), 1, "{report:#}");
    assert!(arrivals["ours"]["p99 s"].as_f64().unwrap() > 0.0, "{report:#}");
}

#[test]
#[ignore = "slow"]
fn memory_is_read_from_the_kernel_also_during_a_relist() {
    let report = measure(&["memory", "--cronjobs=20", "--history=1", "--run-history", "--length=1"]);
    for row in ["steady, MiB", "peak while listing anew, MiB"] {
        assert!(report["tables"]["idle"][row]["measured"].as_f64().unwrap() > 1.0, "{report:#}");
    }
}

#[test]
#[ignore = "slow"]
fn memory_is_measured_with_the_pods_of_finished_jobs() {
    let report = measure(&["memory", "--cronjobs=20", "--history=3", "--job-controller", "--length=1"]);
    assert!(report["tables"]["idle"]["steady, MiB"]["measured"].as_f64().unwrap() > 1.0, "{report:#}");
}

#[test]
fn the_cpu_for_a_wide_job_is_compared_with_that_for_a_narrow_one() {
    let report = measure(&["wide-job", "--length=5"]);
    for job in ["a Job of a CronJob", "a Job without an owner"] {
        assert!(report["tables"]["CPU s"][job]["ratio"].as_f64().unwrap() > 0.0, "{report:#}");
    }
}

#[test]
#[ignore = "needs a control plane"]
fn every_first_alert_on_an_old_cluster_has_its_cause() {
    let report = measure(&["old-cluster", "--cronjobs=50"]);
    let figure = |row: &str| report["tables"]["the first minutes"][row]["50 CronJobs"].as_f64().unwrap();
    assert_eq!(["Jobs", "failing or stuck", "wrong first alerts"].map(figure), [190.0, 2.0, 0.0], "{report:#}");
}

/// A record of 100 runs a minute, from the runs started and the Jobs stored in each minute.
fn sustained(minutes: &[(usize, usize)]) -> bench::sustained::record::Record {
    use bench::sustained::record::{Minute, Record};
    let minute = |&(started, jobs): &(usize, usize)| {
        let mut minute = Minute::default();
        (minute.load.started, minute.others.started, minute.jobs.end) = (started, 5, jobs);
        minute
    };
    Record {
        subject: bench::sustained::Subject::Ours,
        rate: 100,
        setup: String::new(),
        planned_minutes: minutes.len(),
        minutes: minutes.iter().map(minute).collect(),
    }
}

#[test]
fn a_rate_holds_if_all_runs_start_and_stored_objects_level_off() {
    let level = sustained(&[105, 150, 200, 201, 199, 202].map(|jobs| (100, jobs)));
    assert_eq!((level.failure(), level.is_hopeless()), (None, false));
    let growing = sustained(&[105, 125, 145, 165].map(|jobs| (100, jobs)));
    assert_eq!((growing.failure().unwrap().as_str(), growing.is_hopeless()), ("Jobs grow by 20 a minute", true));
    let mut alarmed = level;
    alarmed.minutes[1].alarms = 2;
    assert_eq!(alarmed.failure().unwrap(), "2 alarms");
    let late = sustained(&[(100, 105), (99, 105)]);
    assert!(late.failure().is_some() && !late.is_hopeless());
    assert!(sustained(&[(99, 105), (100, 105)]).is_hopeless());
}

#[test]
fn saved_sustained_runs_are_reported_and_plotted_together() {
    let folder = tempfile::tempdir().unwrap();
    let [a, b, plot] = ["a.json", "b.json", "plot.svg"].map(|name| folder.path().join(name).display().to_string());
    for (path, started) in [(&a, 100), (&b, 50)] {
        std::fs::write(path, serde_json::to_vec(&[sustained(&[(started, 105); 2])]).unwrap()).unwrap();
    }
    let report = measure(&["sustained", "--plot", &plot, "--from", &a, &b]);
    let started = &report["tables"]["whole run; times of the worst minute"]["started %"];
    assert_eq!(*started, serde_json::json!({"ours 100": 100.0, "ours 100 #2": 50.0}));
    assert_eq!(std::fs::read_to_string(plot).unwrap().matches("<polyline").count(), 4);
}

#[test]
fn a_saved_burst_is_reported_by_its_waits_for_a_node_and_plotted() {
    let folder = tempfile::tempdir().unwrap();
    let [saved, plot] = ["burst.json", "plot.svg"].map(|name| folder.path().join(name).display().to_string());
    let wait = |node_s: f64, is_skipped: bool| json!({"job_s": 1.0, "node_s": node_s, "is_skipped": is_skipped});
    let record = json!({"subject": "ours", "quiet": [wait(61.0, true)], "burst": [wait(2.0, false), wait(50.0, false)],
        "inside": [wait(3.0, false), wait(62.0, true)], "with_deadline": [wait(2.0, false)], "past_deadline": 4,
        "plain_pods": [[0.0, 0.5], [50.0, 5.0]], "alarms": 3});
    std::fs::write(&saved, json!([record]).to_string()).unwrap();
    let tables = &measure(&["burst", "--plot", &plot, "--from", &saved])["tables"];
    assert_eq!(tables["the burst"]["ours"]["node max s"], 50.0);
    assert_eq!(tables["the quiet namespace"]["ours"]["lost"], 1.0);
    assert_eq!(["runs", "lost"].map(|column| &tables["the burst"]["ours"][column]), [6.0, 4.0]);
    assert_eq!(["due", "lost"].map(|column| &tables["time-sensitive runs"]["ours"][column]), [8.0, 6.0]);
    assert_eq!(tables["plain Pods"]["ours"]["node max s"], 5.0);
    assert_eq!(tables["the receiver"]["ours"]["alarms"], 3.0);
    let svg = std::fs::read_to_string(plot).unwrap();
    assert!(svg.contains("840.0,353.0"), "the last plain Pod is in the corner of its panel: {svg}");
}

#[test]
fn several_bursts_of_one_subject_are_reported_by_their_median_and_range() {
    let folder = tempfile::tempdir().unwrap();
    let saved = folder.path().join("burst.json").display().to_string();
    let record = |(subject, node_s): (&str, f64)| {
        let wait = json!({"job_s": 1.0, "node_s": node_s, "pod_end_s": 100.0, "job_end_s": 107.0, "is_skipped": false});
        json!({"subject": subject, "namespaces": 400, "burst": [wait], "quiet": [], "plain_pods": [], "alarms": 0})
    };
    let runs = [("ours", 9.0), ("otherbuild", 50.0), ("ours", 2.0), ("ours", 3.0)];
    std::fs::write(&saved, json!(runs.map(record)).to_string()).unwrap();
    let report = measure(&["burst", "--from", &saved]);
    let burst = &report["tables"]["the burst"];
    let rows = ["ours", "ours, lowest", "ours, highest", "other build"];
    assert_eq!(rows.map(|row| burst[row]["node p99 s"].as_f64().unwrap()), [3.0, 2.0, 9.0, 50.0]);
    assert_eq!(burst["ours"]["counted p50 s"], 7.0);
    assert!(report["tables"]["the quiet namespace"]["ours"]["node p99 s"].is_null(), "nothing was measured");
    assert!(report["title"].as_str().unwrap().contains("in 400 namespaces"));
}

#[test]
fn the_median_of_an_even_number_lies_in_the_middle() {
    assert_eq!(bench::figures::median([4.0, 1.0, 2.0, 9.0]), 3.0);
    assert_eq!(bench::figures::median([9.0, 1.0, 2.0]), 2.0);
}

#[test]
fn a_target_that_was_not_measured_is_not_met() {
    let target = bench::target::Target::new("lag", None, bench::target::Bound::AtMost(1.0));
    assert_eq!(target.to_string(), "NOT MEASURED lag (at most 1)");
    assert!(target.json()["holds"].is_null());
}

#[test]
fn options_without_effect_are_rejected() {
    for wrong in [
        ["memory", "--pairs=2"],
        ["wide-job", "--server=real"],
        ["herd", "--cronjobs=0"],
        ["memory", "--history=0"],
        ["herd", "--binary=/no"],
        ["herd", "--scheduler-qps=5"],
        ["burst", "--every=5"],
        ["burst", "--rates=5"],
        ["sustained", "--cronjobs=5"],
        ["sustained", "--minutes=0"],
    ] {
        assert!(bench::args::Args::read(["herd"].iter().chain(&wrong)).is_err(), "{wrong:?}");
    }
    assert!(bench::args::Args::read(["herd", "memory", "--length=30"]).is_ok());
}
