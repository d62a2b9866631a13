//! Tables, the line of each minute and the plot.

use std::collections::{BTreeMap, BTreeSet};

use super::super::figures::{median, number, ratio};
use super::super::plot::{Panel, panels};
use super::super::report::{Report, Table};
use super::record::{Minute, OTHERS, OURS, Record};

type Figures = Vec<(String, Option<f64>)>;

const TITLE: &str = "Every-minute CronJobs whose Pods run for 15 s";

pub(super) fn report(records: &[Record]) -> Report {
    let by_record = |title, figures: &dyn Fn(&Record) -> Figures| side_by_side(title, records, figures);
    let summary = |record: &Record| {
        let held = ("held (1: yes)".to_owned(), Some(f64::from(u8::from(record.failure().is_none()))));
        let length = ("minutes".to_owned(), Some(record.minutes.len() as f64));
        let p99s: Vec<_> = record.minutes.iter().filter_map(|minute| minute.load.node_p99_s).collect();
        let typical = ("node p99 s, median minute".to_owned(), (!p99s.is_empty()).then(|| median(p99s)));
        [held, length, typical].into_iter().chain(figures(record, &record.minutes)).collect()
    };
    let tables = vec![
        by_minute(records),
        by_record("whole run; times of the worst minute", &summary),
        by_record("requests per run, without the kubelet", &|record| {
            per_run(record, |minute| {
                let kubelet = minute.kubelet_requests.iter().map(|(row, count)| (row.clone(), -(*count as f64)));
                floats(&minute.requests).into_iter().chain(kubelet).collect()
            })
        }),
        by_record("requests per run of the kubelet", &|record| per_run(record, |it| floats(&it.kubelet_requests))),
        by_record("CPU per run, ms", &|record| {
            per_run(record, |minute| minute.cpu_s.iter().map(|(name, cpu_s)| (name.clone(), cpu_s * 1e3)).collect())
        }),
        by_record("Warning events per run", &|record| per_run(record, |minute| floats(&minute.warnings))),
        highest_rates(records),
    ];
    let verdict =
        |it: &Record| format!("\n{}: {} ({})", it.name(), it.failure().as_deref().unwrap_or("held"), it.setup);
    let title = format!("{TITLE}{}", records.iter().map(verdict).collect::<String>());
    Report { title, tables, ..Report::default() }
}

/// The figures of some minutes together. "Per run" divides by all runs that started, the others' included.
fn figures(record: &Record, minutes: &[Minute]) -> Figures {
    let sum = |of: &dyn Fn(&Minute) -> f64| minutes.iter().map(of).sum::<f64>();
    let worst = |of: fn(&Minute) -> Option<f64>| minutes.iter().filter_map(of).reduce(f64::max);
    let total = |counts: &BTreeMap<String, u64>| counts.values().sum::<u64>() as f64;
    let (runs, last) = (started(minutes), minutes.last());
    let cpu_ms = |name: &str| {
        last?.cpu_s.get(name)?;
        ratio(1e3 * sum(&|minute| minute.cpu_s.get(name).copied().unwrap_or_default()), runs)
    };
    let (requests, kubelet) = (sum(&|it| total(&it.requests)), sum(&|it| total(&it.kubelet_requests)));
    let figures = [
        ("started %", ratio(100.0 * sum(&|it| it.load.started as f64), (record.rate * minutes.len()) as f64)),
        ("node p99 s", worst(|it| it.load.node_p99_s)),
        ("plain Pod max s", worst(|it| it.plain_pod_s)),
        ("alarms", Some(sum(&|it| it.alarms as f64))),
        ("others started", Some(sum(&|it| it.others.started as f64))),
        // The p99 of five is their maximum.
        ("others late s", worst(|it| it.others.node_p99_s)),
        ("daily started", Some(sum(&|it| it.daily.started as f64))),
        ("daily late s", worst(|it| it.daily.node_p99_s)),
        ("Jobs peak", worst(|it| Some(it.jobs.peak as f64))),
        ("Jobs end", last.map(|it| it.jobs.end as f64)),
        ("Pods peak", worst(|it| Some(it.pods.peak as f64))),
        ("Pods end", last.map(|it| it.pods.end as f64)),
        ("requests/run", ratio(requests, runs)),
        ("without kubelet", ratio(requests - kubelet, runs)),
        ("server MB/run", ratio(sum(&|it| it.server_allocated_bytes) / 1e6, runs)),
        ("warnings/run", ratio(sum(&|it| total(&it.warnings)), runs)),
        ("our ms/run", cpu_ms(OURS)),
        ("built-in ms/run", cpu_ms("kube-controller-manager")),
        ("server ms/run", cpu_ms("kube-apiserver")),
        ("scheduler ms/run", cpu_ms("kube-scheduler")),
        ("etcd ms/run", cpu_ms("etcd")),
        ("benchmark ms/run", cpu_ms("benchmark")),
        ("our MiB", last.and_then(|it| it.resident_mib.get(OURS).copied())),
    ];
    figures.map(|(name, value)| (name.to_owned(), value)).into()
}

fn started(minutes: &[Minute]) -> f64 {
    minutes.iter().map(|minute| minute.load.started + minute.others.started + minute.daily.started).sum::<usize>()
        as f64
}

fn floats(counts: &BTreeMap<String, u64>) -> Vec<(String, f64)> {
    counts.iter().map(|(row, count)| (row.clone(), *count as f64)).collect()
}

fn per_run(record: &Record, of: impl Fn(&Minute) -> Vec<(String, f64)>) -> Figures {
    let mut sums = BTreeMap::<_, f64>::new();
    for (row, value) in record.minutes.iter().flat_map(of) {
        *sums.entry(row).or_default() += value;
    }
    let runs = started(&record.minutes);
    sums.into_iter().filter(|(_, sum)| *sum > 0.0).map(|(row, sum)| (row, ratio(sum, runs))).collect()
}

/// A column for each record, and a row for each figure that any has.
fn side_by_side(title: &'static str, records: &[Record], figures: &dyn Fn(&Record) -> Figures) -> Table {
    let columns: Vec<_> = records.iter().map(figures).collect();
    let mut seen = BTreeSet::new();
    let names = columns.iter().flatten().map(|(name, _)| name).filter(|name| seen.insert(*name));
    let cell = |column: &Figures, name: &String| column.iter().find(|(found, _)| found == name)?.1;
    let rows = names.map(|name| (name.clone(), columns.iter().map(|column| cell(column, name)).collect())).collect();
    Table { title, columns: labels(records), rows }
}

/// The names of the records, numbered from the second of a kind on, so that each is a key of its own in JSON.
fn labels(records: &[Record]) -> Vec<String> {
    let label =
        |(at, record): (usize, &Record)| match records[..at].iter().filter(|it| it.name() == record.name()).count() {
            0 => record.name(),
            earlier => format!("{} #{}", record.name(), earlier + 1),
        };
    records.iter().enumerate().map(label).collect()
}

fn by_minute(records: &[Record]) -> Table {
    let mut table = Table { title: "by minute", columns: Vec::new(), rows: Vec::new() };
    for (record, label) in records.iter().zip(labels(records)) {
        for (at, minute) in record.minutes.chunks(1).enumerate() {
            let (columns, cells) = figures(record, minute).into_iter().unzip();
            table.columns = columns;
            table.rows.push((format!("{label}, minute {:02}", at + 1), cells));
        }
    }
    table
}

fn highest_rates(records: &[Record]) -> Table {
    let subjects: BTreeSet<_> = records.iter().map(|record| record.subject.name()).collect();
    let row = |subject: &str| {
        let rates = |held: bool| {
            let fits = records.iter().filter(|it| it.subject.name() == subject && it.failure().is_none() == held);
            fits.map(|record| record.rate as f64).collect::<Vec<_>>().into_iter()
        };
        (subject.to_owned(), vec![rates(true).reduce(f64::max), rates(false).reduce(f64::min)])
    };
    let columns = vec!["highest that held".to_owned(), "lowest that failed".to_owned()];
    Table { title: "runs per minute", columns, rows: subjects.into_iter().map(row).collect() }
}

pub(super) fn last_minute(record: &Record) -> String {
    let last = &record.minutes[record.minutes.len().saturating_sub(1)..];
    let shown =
        figures(record, last).into_iter().filter_map(|(name, value)| Some(format!("{name} {}", number(value?))));
    format!("{}, minute {}: {}", record.name(), record.minutes.len(), shown.collect::<Vec<_>>().join(" | "))
}

pub(super) fn svg(records: &[Record]) -> String {
    let panel = |title, of: fn(&Minute) -> f64| Panel {
        title,
        series: records
            .iter()
            .map(|record| (1..).map(f64::from).zip(record.minutes.iter().map(of)).collect())
            .collect(),
    };
    let lateness = |minute: &Minute| {
        let of_all = minute.others.node_p99_s.filter(|_| minute.others.started >= OTHERS);
        of_all.map_or(60.0, |late_s| late_s.min(60.0))
    };
    let both = [
        panel("Jobs stored at the end of each minute", |minute| minute.jobs.end as f64),
        panel("Five other CronJobs: seconds until the last has a node (60: a minute or more, or never)", lateness),
    ];
    panels(TITLE, "min", &labels(records), &both)
}
