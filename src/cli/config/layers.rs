//! Combines the layers of the configuration of `run`. In order of precedence they are the flags, the environment
//! variables, the configuration file and the defaults.
//!
//! The values from the file and the environment become the default values of the flags before clap parses the command
//! line. So clap applies the precedence, and there is no code that merges the layers.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command, FromArgMatches};

use super::environment::Environment;
use super::fields::find;
use super::notifications::Notifications;
use super::{ConfigIssue, Origin, Setting, read_bytes, read_file, run_command, with_likely_fixes};
use crate::cli::run_args::RunArgs;
use crate::cli::values::Contradiction;
use crate::cli::{exit, terminal};
use crate::notify::NotificationConfig;
use crate::telemetry::Flag;

/// The only command that reads the configuration file and the environment in this way.
const RUN: &str = "run";

/// What follows the error [`LoadError::NoMode`], line by line.
const MODES: [&str; 4] = [
    "  none    runs no CronJob, and only observes those of the built-in controller",
    "  marked  runs the adopted CronJobs, and leaves the others to the built-in controller",
    "  all     runs every CronJob; the built-in controller must be off",
    "The variable CRONJOB_CONTROLLER_CRONJOB_CONTROLLER and the field controllers.cronJobController also set it.",
];

/// The command line of `run`, with the values from the file and the environment.
#[derive(Debug)]
pub(in crate::cli) struct Loaded {
    pub(in crate::cli) args: RunArgs,
    /// Says which flags have only their default value.
    pub(in crate::cli) matches: ArgMatches,
    /// The effective value and the source of each flag, for `/flagz`.
    pub(in crate::cli) flags: Vec<Flag>,
    /// Warnings about environment variables that match no flag.
    pub(in crate::cli) warnings: Vec<String>,
    /// The section `notifications` of the configuration file.
    pub(in crate::cli) notifications: NotificationConfig,
}

/// Why the configuration could not be loaded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LoadError {
    /// The command line is not valid, or asks for help only.
    #[error(transparent)]
    CommandLine(clap::Error),
    /// The file cannot be read.
    #[error(transparent)]
    Unreadable(anyhow::Error),
    /// The configuration is invalid. These are all of its errors.
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Invalid(Vec<ConfigIssue>),
    /// `run` would start CronJobs, and no layer says which.
    #[error("--cronjob-controller is not set. Set it to one of these:")]
    NoMode,
}

impl LoadError {
    /// Prints the error and returns the exit code.
    pub(crate) fn report(&self) -> ExitCode {
        match self {
            Self::CommandLine(error) => {
                // If the output cannot be written, that cannot be reported either.
                let _unwritten = error.print();
                u8::try_from(error.exit_code()).map_or(ExitCode::FAILURE, ExitCode::from)
            }
            Self::Unreadable(error) => exit::failed(error),
            Self::Invalid(issues) => exit::invalid(issues),
            Self::NoMode => {
                let code = exit::invalid(&[self]);
                MODES.into_iter().for_each(terminal::note);
                code
            }
        }
    }
}

impl From<clap::Error> for LoadError {
    fn from(error: clap::Error) -> Self {
        Self::CommandLine(error)
    }
}

/// Parses a command line of `run`, which starts with the program's name, and reads the configuration file and the
/// environment.
///
/// # Errors
/// See [`LoadError`].
pub(in crate::cli) fn load(line: &[OsString], environment: &Environment) -> Result<Loaded, LoadError> {
    let command = command();
    let given = matches_of_run(command.clone(), line)?;
    let mut layers = Layers::new(&command);
    let environment_settings = environment.settings(&layers.run);
    let file_from_environment =
        environment_settings.iter().find(|setting| setting.flag == "config").map(|setting| setting.value.clone());
    if let Some(file) = given.get_one::<PathBuf>("config").cloned().or(file_from_environment.map(PathBuf::from)) {
        layers.add_file(&file, &read_bytes(&file).map_err(LoadError::Unreadable)?);
    }
    layers.add(environment_settings);
    let (args, matches) = layers.read(command, line)?;
    let flags = layers.effective(&matches);
    let unknown = environment.unknown(&layers.run);
    let warnings = unknown.iter().map(|name| format!("environment variable {name} does not match any flag")).collect();
    // `validate` does not check this, because a flag or a variable can add the mode to a file.
    if args.lacks_mode() {
        return Err(LoadError::NoMode);
    }
    Ok(Loaded { args, matches, flags, warnings, notifications: layers.notifications.config })
}

/// The program's command line, with only the command `run`.
fn command() -> Command {
    Command::new("cronjob-controller").subcommand(run_command())
}

fn matches_of_run(command: Command, line: &[OsString]) -> Result<ArgMatches, clap::Error> {
    let (_, matches) = command.try_get_matches_from(line)?.remove_subcommand().unwrap_or_default();
    Ok(matches)
}

/// Fails if there are `contradictions` among the flags of a command that reads no file and no variables.
#[cfg(feature = "sandbox")]
pub(in crate::cli) fn check_flags(contradictions: Vec<Contradiction>) -> Result<(), LoadError> {
    let issues = conflict_issues(contradictions, &BTreeMap::new());
    if issues.is_empty() { Ok(()) } else { Err(LoadError::Invalid(issues)) }
}

/// Validates the contents of the file at `path` as if `run` had no flags and no environment variables. Returns the
/// section `notifications`.
pub(super) fn validate(path: &Path, bytes: &[u8]) -> Result<Notifications, LoadError> {
    let command = command();
    let mut layers = Layers::new(&command);
    layers.add_file(path, bytes);
    layers.read(command, &["cronjob-controller".into(), RUN.into()])?;
    Ok(layers.notifications)
}

/// The settings from the file and the environment, and the errors found so far.
struct Layers {
    run: Command,
    /// The settings by flag name. A setting that is added later replaces an earlier one.
    settings: BTreeMap<String, Setting>,
    notifications: Notifications,
    issues: Vec<ConfigIssue>,
}

impl Layers {
    fn new(command: &Command) -> Self {
        let run = command.find_subcommand(RUN).cloned().unwrap_or_default();
        Self { run, settings: BTreeMap::new(), notifications: Notifications::default(), issues: Vec::new() }
    }

    fn add_file(&mut self, path: &Path, bytes: &[u8]) {
        let (settings, notifications, issues) = read_file(path, bytes);
        self.notifications = notifications;
        self.issues.extend(issues);
        self.add(settings);
        self.issues = with_likely_fixes(std::mem::take(&mut self.issues), bytes);
    }

    /// Adds `settings`, which override the existing ones. A value that its flag rejects is recorded as an error, even
    /// if a higher layer overrides it.
    fn add(&mut self, settings: Vec<Setting>) {
        for setting in settings {
            match value_error(&self.run, &setting.flag, &setting.value) {
                Some(message) => self.issues.push(ConfigIssue { origin: setting.origin, message }),
                None => {
                    self.settings.insert(setting.flag.clone(), setting);
                }
            }
        }
    }

    /// Parses the command line with the settings as defaults, and checks for conflicts between flags.
    fn read(&mut self, command: Command, line: &[OsString]) -> Result<(RunArgs, ArgMatches), LoadError> {
        let settings = &self.settings;
        let command = command.mut_subcommand(RUN, |run| run.mut_args(|arg| with_setting_as_default(arg, settings)));
        let matches = matches_of_run(command, line)?;
        let args = RunArgs::from_arg_matches(&matches)?;
        self.drop_overridden(&matches);
        self.issues.extend(conflict_issues(args.contradictions(), &self.settings));
        // Report the file's errors in the order of their lines.
        self.issues.sort_by_key(|issue| issue.origin.line());
        if self.issues.is_empty() { Ok((args, matches)) } else { Err(LoadError::Invalid(self.issues.clone())) }
    }

    /// Drops the settings that the command line overrides, so that a conflict is not attributed to them.
    fn drop_overridden(&mut self, given: &ArgMatches) {
        let run = &self.run;
        let source = |flag: &str| given.value_source(find(run, flag)?.get_id().as_str());
        self.settings.retain(|flag, _| source(flag) != Some(ValueSource::CommandLine));
    }

    /// The effective value of each flag, and its source.
    fn effective(&self, run: &ArgMatches) -> Vec<Flag> {
        let not_settings = ["help", "version"];
        let args = self.run.get_arguments().filter(|arg| !not_settings.contains(&arg.get_id().as_str()));
        let flag = |arg: &Arg| {
            let (id, name) = (arg.get_id().as_str(), arg.get_long()?.to_owned());
            let values = run.try_get_raw(id).ok().flatten().into_iter().flatten();
            let value = values.map(OsStr::to_string_lossy).collect::<Vec<_>>().join(",");
            let source = match (run.value_source(id), self.settings.get(&name)) {
                (Some(ValueSource::CommandLine), _) => "flag".to_owned(),
                (_, Some(setting)) => setting.origin.to_string(),
                (_, None) => "default".to_owned(),
            };
            Some(Flag { name, value, source })
        };
        args.filter_map(flag).collect()
    }
}

/// Turns conflicts between flags into errors. The origin of each is the first of its flags that is set in the file or
/// the environment, or else the flags themselves.
fn conflict_issues(contradictions: Vec<Contradiction>, settings: &BTreeMap<String, Setting>) -> Vec<ConfigIssue> {
    let issue = |Contradiction { flags, message }| {
        let origin = flags.iter().find_map(|flag| Some(settings.get(*flag)?.origin.clone()));
        ConfigIssue { origin: origin.unwrap_or_else(|| Origin::Flag(flags.join(", --"))), message }
    };
    contradictions.into_iter().map(issue).collect()
}

/// Makes the flag's setting, if it has one, the flag's default value.
fn with_setting_as_default(arg: Arg, settings: &BTreeMap<String, Setting>) -> Arg {
    match arg.get_long().and_then(|long| settings.get(long)) {
        Some(setting) => arg.default_value(clap::builder::OsStr::from(setting.value.clone())),
        None => arg,
    }
}

/// The flag's own error message for `value`, or `None` if the flag accepts the value.
pub(super) fn value_error(run: &Command, flag: &str, value: &OsStr) -> Option<String> {
    find(run, flag)?;
    let mut given = OsString::from(format!("--{flag}="));
    given.push(value);
    let error = run.clone().try_get_matches_from([OsString::from(RUN), given]).err()?;
    Some(match std::error::Error::source(&error) {
        Some(source) => source.to_string(),
        None => {
            let text = error.to_string();
            let lines = text.lines().take_while(|line| !line.is_empty()).map(str::trim);
            lines.collect::<Vec<_>>().join(" ").trim_start_matches("error: ").to_owned()
        }
    })
}

#[cfg(test)]
mod tests;
