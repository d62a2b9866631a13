//! `next`: lists the next start times of a schedule, of the CronJobs in manifests, or of a CronJob in a cluster. It
//! computes them with the same code as the controllers.
//!
//! Begin with [`NextArgs`] and [`execute`]. `forecast.rs` computes the `Forecast` for one schedule, `table.rs` formats
//! it as text, and `cluster.rs` reads a CronJob from a cluster.

mod cluster;
mod forecast;
mod table;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use clap::{ArgGroup, Args, ValueEnum};

use super::connection::Connection;
use super::{exit, terminal};
use crate::clock::Clock;
use crate::manifest::Manifests;
use crate::model::WallTime;
use crate::plan::{Plan, UserTime, load_zone};
use crate::schedule::Zone;
use forecast::Forecast;

const MAX_TIMES: i64 = 1000;

/// Arguments of `next`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("what").args(["name", "schedule", "filename"]).required(true)))]
// Here -n and -s had a meaning before the command could read a cluster.
#[command(mut_arg("namespace", |flag| flag.short(None)), mut_arg("server", |flag| flag.short(None)))]
#[command(after_help = "\
Examples:
  What does half past two mean where the clocks change?
    cronjob-controller next --schedule '30 2 * * *' --time-zone America/New_York --from 2026-03-07
  Every CronJob in a file (both APIs, several documents, lists), as data:
    cronjob-controller next -f cronjobs.yaml -o json
  A CronJob in the cluster:
    cronjob-controller next backup -n shop --count 10

The times are those that the controllers use. They match robfig/cron, its handling of clock
changes included. For @every the count starts at the last run or the creation of the CronJob
where the file has them, else at --from.

Exits with code 2 if a schedule, a zone or a file is not valid; the message is that of the
controllers' events.")]
pub(super) struct NextArgs {
    /// Name of a CronJob in the cluster.
    #[arg(conflicts_with_all = ["all_namespaces", "recursive"])]
    name: Option<String>,

    /// Schedule: five fields (minute, hour, day of month, month, day of week), or @hourly, @daily, @weekly, @monthly, @yearly,
    /// "@every 90m".
    #[arg(long, short = 's', value_name = "SCHEDULE")]
    schedule: Option<String>,

    /// IANA zone of --schedule. With NAME or -f, the controller's zone for CronJobs without spec.timeZone. Default: UTC.
    #[arg(long, short = 'z', value_name = "ZONE", visible_alias = "default-time-zone")]
    time_zone: Option<String>,

    /// Manifest file, directory, or - for standard input; may be repeated. Objects other than CronJobs are skipped.
    #[arg(short = 'f', long, value_name = "FILE")]
    filename: Vec<PathBuf>,

    /// Also read the subdirectories of a directory given with -f.
    #[arg(short = 'R', long, conflicts_with = "schedule")]
    recursive: bool,

    /// List times after this one: 2026-03-07 or 2026-03-07T18:00 in --time-zone, or 2026-03-07T18:00:00-05:00.
    /// Default: now.
    #[arg(long, value_name = "TIME", value_parser = UserTime::parse)]
    from: Option<UserTime>,

    /// Number of scheduled times to list.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=MAX_TIMES))]
    count: u16,

    /// With NAME, short for --namespace. Otherwise short for --count.
    #[arg(short = 'n', value_name = "NAMESPACE|N")]
    namespace_or_count: Option<String>,

    /// Output format. json and yaml print a list with one entry per schedule.
    #[arg(long, short = 'o', value_name = "FORM", value_enum, default_value_t = Form::Table)]
    output: Form,

    #[command(flatten)]
    connection: Box<Connection>,
}

/// Value of `--output`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Form {
    /// Human-readable table.
    Table,
    /// JSON.
    Json,
    /// YAML.
    Yaml,
}

impl NextArgs {
    /// The number of times to list, from `--count` or, without NAME, from `-n`.
    fn count(&self) -> Result<usize, String> {
        let Some(text) = self.namespace_or_count.as_ref().filter(|_| self.name.is_none()) else {
            return Ok(self.count.into());
        };
        match text.parse::<u16>() {
            Ok(count) if (1..=MAX_TIMES).contains(&count.into()) => Ok(count.into()),
            _ => Err(format!("-n: without NAME, it is a number of times from 1 to {MAX_TIMES}, not {text:?}")),
        }
    }

    /// The zone of CronJobs without `spec.timeZone`.
    fn default_zone(&self) -> Result<Zone, String> {
        let zone = load_zone(self.time_zone.as_deref(), Zone::UTC).map_err(|invalid| forecast::explain(&invalid))?;
        Ok(zone.unwrap_or(Zone::UTC))
    }

    /// The time that `--from` gives, resolved in `--time-zone`.
    fn after(&self) -> Option<WallTime> {
        // An invalid zone is ignored here. It is reported when the schedule is evaluated.
        let zone = self.time_zone.as_deref().and_then(|name| Zone::load(name, Zone::UTC).ok());
        Some(self.from?.resolve(zone.unwrap_or(Zone::UTC)))
    }
}

/// Runs `next`. It prints the forecasts to standard output, and the errors and warnings to standard error.
pub(super) fn execute(args: &NextArgs) -> ExitCode {
    let from = args.after().unwrap_or_else(|| Clock::system().wall());
    match &args.name {
        Some(name) => {
            exit::on_runtime(async { Ok(print(render(args, cluster::report(args, name, from).await?, from))) })
        }
        None => print(forecast_offline(args, from)),
    }
}

fn print((text, report): (String, Report)) -> ExitCode {
    if let Err(error) = terminal::print(text.as_bytes()) {
        return exit::failed(&error.into());
    }
    report.warnings.iter().for_each(terminal::warning);
    if report.errors.is_empty() { ExitCode::SUCCESS } else { exit::invalid(&report.errors) }
}

/// The forecasts, and the problems found in the input.
#[derive(Default)]
struct Report {
    forecasts: Vec<Forecast>,
    warnings: Vec<String>,
    errors: Vec<String>,
}

/// Evaluates `--schedule` or `--filename`, which need no cluster. Returns the text for standard output, and the report
/// that it was rendered from.
fn forecast_offline(args: &NextArgs, from: WallTime) -> (String, Report) {
    let report = match &args.schedule {
        Some(schedule) => report_on_schedule(args, schedule, from),
        None => report_on_files(args, from),
    };
    render(args, report, from)
}

fn report_on_schedule(args: &NextArgs, schedule: &str, from: WallTime) -> Result<Report, String> {
    let plan = Plan::of(forecast::bare(schedule, args.time_zone.as_deref()).into(), None, Zone::UTC, from);
    Ok(Report { forecasts: vec![Forecast::of(&plan, None, from, args.count()?)?], ..Report::default() })
}

fn render(args: &NextArgs, report: Result<Report, String>, from: WallTime) -> (String, Report) {
    let mut report = report.unwrap_or_else(|error| Report { errors: vec![error], ..Report::default() });
    let forecasts = &report.forecasts;
    let text = match args.output {
        _ if forecasts.is_empty() => Ok(String::new()),
        Form::Table => Ok(table::render(forecasts, from)),
        Form::Json => {
            serde_json::to_string_pretty(forecasts).map(|json| json + "\n").map_err(|error| error.to_string())
        }
        Form::Yaml => serde_saphyr::to_string(forecasts).map_err(|error| error.to_string()),
    };
    (text.map_err(|error| report.errors.push(error)).unwrap_or_default(), report)
}

/// Forecasts every CronJob of `--filename`. Fails only if a flag is invalid.
fn report_on_files(args: &NextArgs, from: WallTime) -> Result<Report, String> {
    let (zone, count) = (args.default_zone()?, args.count()?);
    let Manifests { objects, mut errors, mut warnings } = Manifests::read(&args.filename, args.recursive);
    let mut forecasts = Vec::new();
    let calendars: Vec<_> = objects.iter().filter_map(|object| object.calendar()).map(Arc::new).collect();
    for object in objects {
        let Ok(Some(decoded)) = object.cronjob().map_err(|message| errors.push(object.problem(message))) else {
            continue;
        };
        for reason in &decoded.rejections {
            if object.is_exported() {
                warnings.push(object.problem(reason));
            } else {
                errors.push(object.problem(format!("{reason}; a cluster rejects this")));
            }
        }
        let calendar = calendars.iter().find(|calendar| decoded.cronjob.calendar().as_ref() == Some(&calendar.key));
        if let Some(key) = decoded.cronjob.calendar().filter(|_| calendar.is_none()) {
            warnings
                .push(object.problem(format!("its calendar is not applied; add the labelled ConfigMap {key} with -f")));
        }
        let plan = Plan::of(decoded.cronjob.into(), calendar.cloned(), zone, from);
        warnings.extend(plan.warnings().map(|warning| object.problem(warning)));
        errors.extend(plan.errors().map(|error| object.problem(error)));
        if plan.errors().next().is_none() {
            let forecast = Forecast::of(&plan, Some(decoded.flavor), from, count);
            forecasts.extend(forecast.map_err(|error| errors.push(object.problem(error))));
        }
    }
    let mut errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
    if forecasts.is_empty() && errors.is_empty() {
        for path in &args.filename {
            let hint = if path.is_dir() && !args.recursive { "; -R reads subdirectories" } else { "" };
            errors.push(format!("{} holds no CronJob of batch/v1 or batch.volcano.sh/v1alpha1{hint}", path.display()));
        }
    }
    Ok(Report { forecasts, errors, warnings: warnings.iter().map(ToString::to_string).collect() })
}

#[cfg(test)]
mod tests;
