//! What is printed: tables of numbers, and the ratios that are promised, each with its bound.

use std::fmt;

use serde_json::{Map, Value, json};

use super::args::{Args, Choice};
use super::figures::{number, ratio};
use super::memory::Found;
use super::target::{Bound, Target};

/// One table; a cell without a number was not measured.
#[derive(Clone, Debug)]
pub(crate) struct Table {
    pub(crate) title: &'static str,
    pub(crate) columns: Vec<String>,
    pub(crate) rows: Vec<(String, Vec<Option<f64>>)>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Report {
    pub(crate) title: String,
    pub(crate) tables: Vec<Table>,
    pub(crate) targets: Vec<Target>,
}

impl Report {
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
    let server = match args.server {
        Choice::Sandbox => "the sandbox over HTTP",
        Choice::Real => "kube-apiserver and etcd",
    };
    let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let load = load.split(' ').next().unwrap_or_default().to_owned();
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    format!("{what}; {server}; {cores} cores, load {load} at the end")
}

pub(crate) fn strings(columns: &[&str]) -> Vec<String> {
    columns.iter().map(|column| (*column).to_owned()).collect()
}

pub(crate) fn memory_report(args: &Args, found: &Found) -> Report {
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
    let what = format!("memory: {} CronJobs with {} finished Jobs each", found.cronjobs, found.history);
    let tables = vec![Table { title: "idle", columns: strings(&["measured"]), rows }];
    Report { title: title(args, &what), tables, targets }
}
