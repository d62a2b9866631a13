//! The tables and the plot of `burst`. A subject with several runs gets the median of each figure, and its range.

use super::super::super::args::Args;
use super::super::super::figures::{median, quantile, sorted};
use super::super::super::plot::{Panel, panels};
use super::super::super::report::{Report, Table, strings, title};
use super::super::ledger::Wait;
use super::super::record::OURS;
use super::Record;

/// The figures of one run in one table.
type Cells = Vec<Option<f64>>;

/// "Counted" is the time from the end of a Pod until its Job has finished.
const OF_RUNS: [&str; 9] = [
    "runs",
    "lost",
    "Job p99 s",
    "node p50 s",
    "node p99 s",
    "node max s",
    "Complete p99 s",
    "counted p50 s",
    "counted p99 s",
];
const STAGES: [&str; 4] = ["scheduler", "write_window", "lane", "response"];
const PROCESSES: [&str; 5] = ["kube-apiserver", "etcd", "kube-controller-manager", "kube-scheduler", OURS];

pub(super) fn report(args: &Args, records: &[Record]) -> Report {
    let table = |title, columns: &[&str], cells: &dyn Fn(&Record) -> Cells| {
        let rows = by_subject(records).into_iter().flat_map(|(name, runs)| {
            let cells_of_runs = Vec::from_iter(runs.into_iter().map(cells));
            rows_of(name, columns.len(), &cells_of_runs)
        });
        Table { title, columns: strings(columns), rows: rows.collect() }
    };
    let stage_waits = |record: &Record| STAGES.map(|stage| record.stage_waits_s.get(stage).copied()).to_vec();
    let cpu = |record: &Record| PROCESSES.map(|process| record.cpu_s.get(process).copied()).to_vec();
    let tables = vec![
        table("time-sensitive runs", &["due", "lost", "by a deadline", "quiet", "inside"], &lost_cells),
        table("plain Pods", &["Pods", "node p50 s", "node p99 s", "node max s"], &plain_pod_cells),
        table("the quiet namespace", &OF_RUNS, &|record| run_cells(&record.quiet, 0)),
        table("frequent CronJobs inside the burst", &OF_RUNS, &|record| run_cells(&record.inside, 0)),
        table("runs with a deadline", &OF_RUNS, &|record| run_cells(&record.with_deadline, record.past_deadline)),
        table("namespaces with one run", &OF_RUNS, &|record| run_cells(&record.singles, 0)),
        table("CronJobs of the built-in", &OF_RUNS, &|record| run_cells(&record.others, 0)),
        table("the burst", &OF_RUNS, &|record| run_cells(&record.burst, record.past_deadline)),
        table("the receiver", &["alarms", "alert s"], &|record| vec![Some(record.alarms as f64), record.alert_s]),
        table("mean wait of a request, s", &STAGES, &stage_waits),
        table("CPU, s", &PROCESSES, &cpu),
    ];
    Report { title: title(args, &headline(records)), tables, ..Report::default() }
}

/// The runs of each subject, in the order of their first runs.
fn by_subject(records: &[Record]) -> Vec<(&'static str, Vec<&Record>)> {
    let mut subjects: Vec<(_, Vec<_>)> = Vec::new();
    for record in records {
        match subjects.iter_mut().find(|(name, _)| *name == record.subject.name()) {
            Some((_, runs)) => runs.push(record),
            None => subjects.push((record.subject.name(), vec![record])),
        }
    }
    subjects
}

fn rows_of(name: &str, columns: usize, runs: &[Cells]) -> Vec<(String, Cells)> {
    let columns = Vec::from_iter((0..columns).map(|column| sorted(runs.iter().filter_map(|cells| cells[column]))));
    let middle = |values: &Vec<f64>| (!values.is_empty()).then(|| median(values.iter().copied()));
    let mut rows = vec![(name.to_owned(), columns.iter().map(middle).collect())];
    if runs.len() > 1 {
        rows.push((format!("{name}, lowest"), columns.iter().map(|values| values.first().copied()).collect()));
        rows.push((format!("{name}, highest"), columns.iter().map(|values| values.last().copied()).collect()));
    }
    rows
}

fn headline(records: &[Record]) -> String {
    let Some(first) = records.first() else { return "no run".to_owned() };
    let cronjobs = first.burst.len() + first.past_deadline;
    match first.namespaces {
        None | Some(1) => format!("{cronjobs} CronJobs due at once in one namespace"),
        Some(namespaces) => format!("{cronjobs} CronJobs due at once in {namespaces} namespaces"),
    }
}

fn plain_pod_cells(record: &Record) -> Cells {
    let node_s = record.plain_pods.iter().map(|(_, node_s)| *node_s);
    [vec![Some(record.plain_pods.len() as f64)], quantiles(node_s, &[0.5, 0.99, 1.0])].concat()
}

/// The runs with a deadline and those of our frequent CronJobs: how many were due, how many of them were lost, and where.
fn lost_cells(record: &Record) -> Cells {
    let due = record.with_deadline.len() + record.past_deadline + record.quiet.len() + record.inside.len();
    let lost = [record.past_deadline, skipped(&record.quiet), skipped(&record.inside)];
    [due, lost.iter().sum()].into_iter().chain(lost).map(|runs| Some(runs as f64)).collect()
}

/// The runs without a Job, whether they were superseded or skipped under `Forbid`.
fn skipped(waits: &[Wait]) -> usize {
    waits.iter().filter(|wait| wait.is_skipped).count()
}

/// In the order of [`OF_RUNS`]. The runs that are `past_deadline` have no wait.
fn run_cells(waits: &[Wait], past_deadline: usize) -> Cells {
    let (runs, lost) = (waits.len() + past_deadline, skipped(waits) + past_deadline);
    let counted_s = waits.iter().filter_map(|wait| Some(wait.job_end_s? - wait.pod_end_s?));
    [
        vec![Some(runs as f64), Some(lost as f64)],
        quantiles(waits.iter().map(|wait| wait.job_s), &[0.99]),
        quantiles(waits.iter().map(|wait| wait.node_s), &[0.5, 0.99, 1.0]),
        quantiles(waits.iter().filter_map(|wait| wait.job_end_s), &[0.99]),
        quantiles(counted_s, &[0.5, 0.99]),
    ]
    .concat()
}

fn quantiles(values: impl Iterator<Item = f64>, shares: &[f64]) -> Cells {
    let values = sorted(values);
    shares.iter().map(|share| (!values.is_empty()).then(|| quantile(&values, *share))).collect()
}

/// Draws, for each subject, the run in which the burst had the median p99 to a node.
pub(super) fn svg(records: &[Record]) -> String {
    let node_s = |record: &Record| sorted(record.burst.iter().map(|wait| wait.node_s));
    let (mut names, mut on_nodes, mut plain_pods) = (Vec::new(), Vec::new(), Vec::new());
    for (name, mut runs) in by_subject(records) {
        runs.sort_by(|a, b| quantile(&node_s(a), 0.99).total_cmp(&quantile(&node_s(b), 0.99)));
        let middle = runs[runs.len() / 2];
        names.push(name.to_owned());
        on_nodes.push(node_s(middle).into_iter().zip((1..).map(f64::from)).collect());
        plain_pods.push(middle.plain_pods.clone());
    }
    let both = [
        Panel { title: "Runs whose Pod has a node", series: on_nodes },
        Panel { title: "Seconds for which a plain Pod of another namespace waits for a node", series: plain_pods },
    ];
    panels(&headline(records), "s", &names, &both)
}
