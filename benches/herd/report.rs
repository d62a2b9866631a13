//! What is printed: tables of numbers, and the ratios that are promised, each with its bound.

use std::fmt;

use serde_json::{Map, Value, json};

use super::alone::Found as Alone;
use super::args::{Args, Choice, Scenario};
use super::cold::Found as Cold;
use super::figures::{median, number, quantile, ratio};
use super::idle::Found as Idle;
use super::steady::Hour;
use super::target::{Bound, Target};

/// One table; a cell without a number was not measured.
#[derive(Clone, Debug)]
pub(crate) struct Table {
    pub(crate) title: &'static str,
    pub(crate) columns: Vec<String>,
    pub(crate) rows: Vec<(String, Vec<Option<f64>>)>,
}

/// Things that come one after the other.
#[derive(Clone, Debug)]
pub(crate) struct Curve {
    pub(crate) name: String,
    /// When each came, in seconds, sorted.
    pub(crate) at_s: Vec<f64>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Report {
    pub(crate) title: String,
    pub(crate) tables: Vec<Table>,
    pub(crate) targets: Vec<Target>,
    pub(crate) curves: Vec<Curve>,
}

impl Report {
    /// Everything but the curves.
    pub(crate) fn json(&self) -> Value {
        let table = |table: &Table| {
            let row = |cells: &Vec<Option<f64>>| -> Map<String, Value> {
                table.columns.iter().cloned().zip(cells.iter().map(|cell| json!(cell))).collect()
            };
            table.rows.iter().map(|(name, cells)| (name.clone(), row(cells).into())).collect::<Map<_, _>>()
        };
        let tables: Map<_, _> = self.tables.iter().map(|one| (one.title.to_owned(), table(one).into())).collect();
        let targets: Vec<_> = self.targets.iter().map(Target::json).collect();
        json!({"title": self.title, "tables": tables, "targets": targets})
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.title)?;
        for table in &self.tables {
            writeln!(f, "\n{table}")?;
        }
        if !self.targets.is_empty() {
            writeln!(f)?;
        }
        self.targets.iter().try_for_each(|target| writeln!(f, "{target}"))
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let wide = self.rows.iter().map(|(name, _)| name.len()).chain([self.title.len()]).max().unwrap_or_default();
        write!(f, "{:wide$}", self.title)?;
        self.columns.iter().try_for_each(|column| write!(f, "  {column:>9}"))?;
        for (name, cells) in &self.rows {
            write!(f, "\n{name:wide$}")?;
            for (cell, column) in cells.iter().zip(&self.columns) {
                let width = column.len().max(9);
                write!(f, "  {:>width$}", cell.map(number).unwrap_or_else(|| "-".to_owned()))?;
            }
        }
        Ok(())
    }
}

/// What was asked for and how busy the machine was, since figures of a busy machine are worth less.
pub(crate) fn title(args: &Args, what: &str) -> String {
    let server = match &args.server {
        Choice::Sandbox if args.scenario == Scenario::Steady => "the sandbox",
        Choice::Sandbox => "the sandbox over HTTP",
        Choice::Real => "kube-apiserver and etcd",
        Choice::Url(url) => url,
    };
    let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let load = load.split(' ').next().unwrap_or_default().to_owned();
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    let account = if args.service_account { ", as a service account" } else { "" };
    let peer = match args.peer {
        None => String::new(),
        Some(_) if args.marked => "; upstream at its default limits".to_owned(),
        Some(_) => format!("; upstream unthrottled, {} workers", args.peer_workers),
    };
    format!("{what}; {server}{account}{peer}; {cores} cores, load {load} at the end")
}

pub(crate) fn strings(columns: &[&str]) -> Vec<String> {
    columns.iter().map(|column| (*column).to_owned()).collect()
}

pub(crate) fn alone_report(args: &Args, found: &Alone, plain_s: f64) -> Report {
    let row = |name: &str, lags: &[f64]| {
        let ms = |q: f64| (!lags.is_empty()).then(|| quantile(lags, q) * 1e3);
        (name.to_owned(), vec![Some(lags.len() as f64), ms(0.5), ms(0.9), ms(0.99), ms(1.0)])
    };
    let mut rows = vec![row("plain POST, sent to seen", &found.plain_s), row("alone", &found.alone_s)];
    let mut what = "alone: one CronJob due at a time".to_owned();
    let columns = strings(&["Jobs", "p50 ms", "p90 ms", "p99 ms", "max ms"]);
    let p99_ms = |lags: &[f64], less_s: f64| (!lags.is_empty()).then(|| (quantile(lags, 0.99) - less_s) * 1e3);
    let beyond_ms = p99_ms(&found.alone_s, plain_s);
    let bound = Bound::AtMost(10.0).only_if(found.alone_s.len() >= 100);
    let mut targets = vec![Target::new("p99 alone less one plain POST, ms", beyond_ms, bound)];
    if args.beside > 0 {
        rows.push(row("while a herd runs", &found.beside_s));
        rows.push(row("plain POST meanwhile, sent to seen", &found.plain_beside_s));
        what += &format!("; a herd of {} took {:.2} s", args.beside, found.herd_s);
        let bound = Bound::AtMost(250.0).only_if(args.beside == 5_000);
        targets.push(Target::new("p99 beside a herd, ms", p99_ms(&found.beside_s, 0.0), bound));
    }
    let tables = vec![Table { title: "Job seen after instant + 100 ms", columns, rows }];
    Report { title: title(args, &what), tables, targets, curves: Vec::new() }
}

pub(crate) fn cold_report(args: &Args, found: &Cold) -> Report {
    let of = |values: &[f64]| median(values.iter().copied());
    let row = |name: &str, value: f64| (name.to_owned(), vec![Some(value)]);
    let rows = vec![
        row("a bare client reads both lists, s", of(&found.bare_s)),
        row("process start to first Job seen, s", of(&found.first_s)),
        row("to the last of 60 overdue, s", of(&found.all_s)),
        row("peak memory, MiB", of(&found.peak_mib)),
        row("runs that came before one due earlier, all starts", found.inversions as f64),
    ];
    let start = ratio(of(&found.first_s), of(&found.bare_s));
    let bound = Bound::AtMost(1.3).only_if(args.cronjobs() >= 20_000);
    let mut target = Target::new("first decision / bare read", start, bound);
    let pairs = found.first_s.iter().zip(&found.bare_s);
    pairs.filter_map(|(first, bare)| ratio(*first, *bare)).for_each(|value| target.saw(value));
    let targets = vec![target];
    let (cronjobs, history) = (args.cronjobs(), args.history());
    let what = format!("cold start: {cronjobs} CronJobs, {history} finished Jobs each, {} pairs, medians", args.pairs);
    let tables = vec![Table { title: "cold start", columns: strings(&["median"]), rows }];
    Report { title: title(args, &what), tables, targets, curves: Vec::new() }
}

pub(crate) fn idle_report(args: &Args, found: &Idle) -> Report {
    let row = |name: &str, value: Option<f64>| (name.to_owned(), vec![value]);
    let each_kib = ratio((found.steady_mib - found.base_mib) * 1024.0, found.cronjobs as f64);
    let share = ratio(found.idle_cpu_s * 100.0, found.idle_s);
    // What is promised of a hundred thousand says nothing of fewer.
    let many = found.cronjobs == 100_000 && found.history == 4;
    let rows = vec![
        row("without objects, MiB", Some(found.base_mib)),
        row("steady, MiB", Some(found.steady_mib)),
        row("a CronJob with its Jobs, KiB", each_kib),
        row("peak at the start, MiB", Some(found.start_peak_mib)),
        row("peak while listing anew, MiB", found.relist_peak_mib),
        row("ready after, s", Some(found.ready_s)),
        row("CPU of the start, s", Some(found.start_cpu_s)),
        row("CPU while idle, % of a core", share),
    ];
    let mut targets = vec![
        Target::new(
            "a CronJob with its Jobs, KiB",
            each_kib,
            Bound::AtMost(7.0).only_if(found.cronjobs >= 20_000 && found.history == 4),
        ),
        Target::new("steady, MiB", found.steady_mib, Bound::AtMost(1024.0).only_if(many)),
        Target::new("CPU while idle, % of a core", share, Bound::AtMost(1.0).only_if(found.cronjobs == 100_000)),
    ];
    // Both, since of an allocator that returns nothing the ratio is always 1.
    let peaks = [
        ("peak at the start, MiB", "peak at the start / steady", Some(found.start_peak_mib)),
        ("peak listing anew, MiB", "peak listing anew / steady", found.relist_peak_mib),
    ];
    for (what, by_steady, peak) in peaks {
        let Some(peak) = peak else { continue };
        targets.push(Target::new(what, peak, Bound::Open));
        targets.push(Target::new(by_steady, ratio(peak, found.steady_mib), Bound::AtMost(1.3)));
    }
    let scenario = if args.scenario == Scenario::Memory { "memory" } else { "idle" };
    let what = format!("{scenario}: {} CronJobs with {} finished Jobs each", found.cronjobs, found.history);
    let tables = vec![Table { title: "idle", columns: strings(&["measured"]), rows }];
    Report { title: title(args, &what), tables, targets, curves: Vec::new() }
}

pub(crate) fn steady_report(args: &Args, cronjobs: usize, hours: &[Hour]) -> Report {
    let row = |(at, hour): (usize, &Hour)| {
        let Hour { started, writes, reads, conflicts, cpu_s, resident_mib } = *hour;
        let cells = [started as f64, writes as f64, reads as f64, conflicts as f64, cpu_s, resident_mib].map(Some);
        (format!("hour {}", at + 1), cells.to_vec())
    };
    let columns = strings(&["started", "writes", "reads", "conflicts", "CPU s", "MiB"]);
    let sum = |of: fn(&Hour) -> u64| hours.iter().map(of).sum::<u64>() as f64;
    let started = sum(|hour| hour.started);
    let targets = vec![
        Target::new("runs that did not start", (cronjobs * hours.len()) as f64 - started, Bound::AtMost(0.0)),
        Target::new("GET and LIST", sum(|hour| hour.reads), Bound::AtMost(0.0)),
        Target::new("refusals for a conflict", sum(|hour| hour.conflicts), Bound::AtMost(0.0)),
    ];
    let what = format!(
        "steady: {cronjobs} CronJobs, {} hours of virtual time, server and controller in one process",
        hours.len()
    );
    let rows = hours.iter().enumerate().map(row).collect();
    Report {
        title: title(args, &what),
        tables: vec![Table { title: "steady", columns, rows }],
        targets,
        curves: Vec::new(),
    }
}
