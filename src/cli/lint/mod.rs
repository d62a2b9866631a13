//! The command `lint`, which checks the CronJobs in files or in a cluster. The rules are in the crate's top-level
//! `lint` module.
//!
//! Begin with [`LintArgs`] and [`execute`]. `cluster.rs` reads the input from a cluster, and `output.rs` formats the
//! result.

mod cluster;
mod output;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args, ValueEnum};

use self::output::{Format, Outcome, Source};
use super::connection::Connection;
use super::exit::{INVALID_INPUT, failed, on_runtime};
use super::{config, terminal};
use crate::clock::Clock;
use crate::lint::{Input, LintOptions, LintReport, LintRule, Receivers, Severity};
use crate::manifest::Search;
use crate::plan::UserTime;
use crate::schedule::Zone;

const EXAMPLES: &str = "\
Examples:
  cronjob-controller lint deploy/
  helm template ./chart | cronjob-controller lint -
  cronjob-controller lint -A

Exit codes: 0 passed, 1 a finding reaches --fail-on, 2 invalid arguments or unreadable input.";

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("files").args(["paths", "filename"]).multiple(true).conflicts_with_all(["Connection", "selector"])))]
#[command(group(ArgGroup::new("input").args(["paths", "filename", "namespace", "all_namespaces", "selector"]).multiple(true).required(true)))]
#[command(after_help = EXAMPLES, after_long_help = long_help())]
pub(super) struct LintArgs {
    /// Files, directory trees, or - for standard input. To check a cluster instead, pass -n, -A or -l.
    #[arg(value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// The same as PATH; may be repeated.
    #[arg(short, long, value_name = "PATH")]
    filename: Vec<PathBuf>,
    /// Accepted as in kubectl. Subdirectories are always read.
    #[arg(short = 'R', long = "recursive", hide = true)]
    _recursive: bool,
    /// Check the cluster's CronJobs that have these labels, for example team=shop.
    #[arg(short = 'l', long, value_parser = NonEmptyStringValueParser::new())]
    selector: Option<String>,
    /// Rules to silence, separated by commas. For one CronJob, use the annotation cronjob-controller.dev/lint-ignore.
    #[arg(long, value_name = "ID", value_delimiter = ',', value_parser = LintRule::to_ignore)]
    ignore: Vec<LintRule>,
    /// The lowest severity that gives exit code 1.
    #[arg(long, value_name = "SEVERITY", default_value = "warning")]
    fail_on: FailOn,
    /// Output format. github prints annotations for GitHub Actions.
    #[arg(short, long, value_name = "FORMAT", default_value = "text")]
    output: Format,
    /// Look ahead from this time: 2026-03-07 or 2026-03-07T18:00 in --default-time-zone, or RFC 3339. Default: now.
    #[arg(long, value_name = "TIME", value_parser = UserTime::parse)]
    from: Option<UserTime>,
    /// The controller's time zone, for CronJobs without spec.timeZone.
    #[arg(short = 'z', long, alias = "time-zone", value_name = "ZONE", default_value = "UTC")]
    #[arg(value_parser = |name: &str| Zone::load(name, Zone::UTC))]
    default_time_zone: Zone,
    /// The fewest starts that make a minute crowded.
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u32).range(2..))]
    crowd_size: u32,
    /// The controller's configuration file, to check the receivers that CronJobs name.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum FailOn {
    Error,
    Warning,
    Note,
    Never,
}

impl FailOn {
    fn includes(self, severity: Severity) -> bool {
        match self {
            Self::Error => severity == Severity::Error,
            Self::Warning => severity >= Severity::Warning,
            Self::Note => true,
            Self::Never => false,
        }
    }
}

fn long_help() -> String {
    let row = |rule: &LintRule| format!("  {:23}{:9}{}\n", rule.id(), rule.severity().as_str(), rule.summary());
    format!("Rules:\n{}\n{EXAMPLES}", LintRule::ALL.iter().map(row).collect::<String>())
}

pub(super) fn execute(args: LintArgs) -> ExitCode {
    let zone = args.default_time_zone;
    let now = args.from.map_or_else(|| Clock::system().wall(), |from| from.resolve(zone));
    let paths = [args.paths, args.filename].concat();
    let receivers = match args.config.as_deref().map(config::notifications).transpose() {
        Ok(config) => config.map(Receivers::of),
        Err(error) => {
            // Exit code 1 means findings here, so a file that cannot be read gets that of invalid input.
            let _code = error.report();
            return ExitCode::from(INVALID_INPUT);
        }
    };
    let options = LintOptions { now, zone, ignored: args.ignore, crowd_size: args.crowd_size as usize, receivers };
    let check = |(source, input)| {
        let report = LintReport::of(&input, &options);
        terminal::print(Outcome { source, report: &report }.render(args.output)?.as_bytes())?;
        let fails = report.findings.iter().any(|finding| args.fail_on.includes(finding.severity));
        Ok(ExitCode::from(if report.is_complete() { u8::from(fails) } else { INVALID_INPUT }))
    };
    if paths.is_empty() {
        return on_runtime(async { check(cluster::read(args.connection, args.selector).await) });
    }
    // Checking files needs no tokio runtime, whose worker threads would each reserve memory.
    let found = Search::run(&paths);
    let source = Source::Files { files: found.files, stdin: paths.iter().any(|path| path == Path::new("-")) };
    check((source, Input { found, ..Input::default() })).unwrap_or_else(|error| failed(&error))
}
