//! `next`: when a schedule, or the CronJobs in a file, start next. It asks the same code as the controllers do.

mod forecast;
mod table;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use clap::{ArgGroup, Args, ValueEnum};

use super::terminal;
use crate::clock::Clock;
use crate::manifest::Manifests;
use crate::model::WallTime;
use crate::plan::{Moment, Plan, load_zone};
use crate::schedule::Zone;
use forecast::Forecast;

/// Arguments of `next`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("what").args(["schedule", "filename"]).required(true)))]
#[command(after_help = "\
Examples:
  What does half past two mean where the clocks change?
    cronjob-controller next --schedule '30 2 * * *' --time-zone America/New_York --from 2026-03-07
  Every CronJob in a file (both APIs, several documents, lists), as data:
    cronjob-controller next -f cronjobs.yaml -o json
  From a cluster:
    kubectl get cronjobs -A -o yaml | cronjob-controller next -f -

The times are those that the controllers use. They match robfig/cron, its handling of clock
changes included. For @every the count starts at the last run or the creation of the CronJob
where the file has them, else at --from.

Exits with code 2 if a schedule, a zone or a file is not valid; the message is that of the
controllers' events.")]
pub struct NextArgs {
    /// Schedule: five fields (minute, hour, day of month, month, day of week), or @hourly, @daily, @weekly, @monthly, @yearly,
    /// "@every 90m".
    #[arg(long, short = 's', value_name = "SCHEDULE")]
    schedule: Option<String>,

    /// IANA zone of --schedule. With -f, the controller's zone for CronJobs without spec.timeZone. Default: UTC.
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
    #[arg(long, value_name = "TIME", value_parser = Moment::parse)]
    from: Option<Moment>,

    /// Number of scheduled times to list.
    #[arg(long, short = 'n', value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=1000))]
    count: u16,

    /// Output format. json and yaml print a list with one entry per schedule.
    #[arg(long, short = 'o', value_name = "FORM", value_enum, default_value_t = Form::Table)]
    output: Form,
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
    /// What `--from` says.
    fn after(&self) -> Option<WallTime> {
        // What is wrong with the zone is told with the schedule.
        let zone = self.time_zone.as_deref().and_then(|name| Zone::load(name, Zone::UTC).ok());
        Some(self.from?.resolve(zone.unwrap_or(Zone::UTC)))
    }
}

/// Prints the forecasts to standard output and what is not valid to standard error.
pub fn execute(args: &NextArgs) -> ExitCode {
    let from = args.after().unwrap_or_else(|| Clock::system().wall());
    let (text, report) = answer(args, from);
    if let Err(error) = terminal::print(text.as_bytes()) {
        return super::failed(&error.into());
    }
    report.warnings.iter().for_each(terminal::warning);
    if report.errors.is_empty() { ExitCode::SUCCESS } else { super::invalid(&report.errors) }
}

/// The forecasts, and the problems found in the input.
#[derive(Default)]
struct Report {
    forecasts: Vec<Forecast>,
    warnings: Vec<String>,
    errors: Vec<String>,
}

/// The text for standard output, and the report that it was rendered from.
fn answer(args: &NextArgs, from: WallTime) -> (String, Report) {
    let report = match &args.schedule {
        Some(schedule) => {
            let plan = Plan::of(forecast::bare(schedule, args.time_zone.as_deref()).into(), None, Zone::UTC, from);
            let forecast = Forecast::of(&plan, None, from, args.count.into());
            forecast.map(|forecast| Report { forecasts: vec![forecast], ..Report::default() })
        }
        None => report_on_files(args, from),
    };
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

/// Forecasts every CronJob of `--filename`. Fails only if `--time-zone` is invalid.
fn report_on_files(args: &NextArgs, from: WallTime) -> Result<Report, String> {
    let zone = load_zone(args.time_zone.as_deref(), Zone::UTC).map_err(|invalid| forecast::explain(&invalid))?;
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
        let plan = Plan::of(decoded.cronjob.into(), calendar.cloned(), zone.unwrap_or(Zone::UTC), from);
        warnings.extend(plan.warnings().map(|warning| object.problem(warning)));
        errors.extend(plan.errors().map(|error| object.problem(error)));
        if plan.errors().next().is_none() {
            let forecast = Forecast::of(&plan, Some(decoded.flavor), from, args.count.into());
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
