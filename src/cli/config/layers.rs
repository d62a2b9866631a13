//! The layers: flag, environment, file, default, the first that says something counts.
//!
//! The lower layers become the defaults of the flags before clap reads the command line, so there is no merging of ours.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command, CommandFactory, FromArgMatches};

use super::environment::Environment;
use super::fields::find;
use super::notifications::Notifications;
use super::{Fault, Origin, Setting, bytes_of, read_file};
use crate::cli::run_flags::RunFlags;
use crate::cli::values::Contradiction;
use crate::cli::{Args, Command as Chosen};
use crate::notify::NotificationConfig;
use crate::telemetry::Flag;

/// The command that has layers.
const RUN: &str = "run";

/// A command line with what lies below it.
#[derive(Debug)]
pub(crate) struct Loaded {
    /// What to do.
    pub(crate) args: Args,
    /// The values of the flags of `run`; empty for other commands.
    pub(crate) run: ArgMatches,
    /// The flags of `run` as they count, with their sources; empty for other commands.
    pub(crate) flags: Vec<Flag>,
    /// What is odd but no fault.
    pub(crate) warnings: Vec<String>,
    /// From the file of `run`.
    pub(crate) notifications: NotificationConfig,
}

/// Why there is nothing to do.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LoadError {
    /// The command line is not valid, or asks for help only.
    #[error(transparent)]
    CommandLine(clap::Error),
    /// The file cannot be read.
    #[error(transparent)]
    Unreadable(anyhow::Error),
    /// What is wrong, all of it.
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Faults(Vec<Fault>),
}

impl LoadError {
    /// Tells the user; the exit code.
    pub(crate) fn tell(&self) -> ExitCode {
        match self {
            Self::CommandLine(error) => {
                // Whoever reads no output reads no error about that either.
                let _unread = error.print();
                u8::try_from(error.exit_code()).map_or(ExitCode::FAILURE, ExitCode::from)
            }
            Self::Unreadable(error) => crate::cli::failed(error),
            Self::Faults(faults) => crate::cli::invalid(faults),
        }
    }
}

impl From<clap::Error> for LoadError {
    fn from(error: clap::Error) -> Self {
        Self::CommandLine(error)
    }
}

/// Reads a command line (the name of the program first), and for `run` what lies below it.
///
/// # Errors
/// See [`LoadError`].
pub(crate) fn load(line: &[OsString], environment: &Environment) -> Result<Loaded, LoadError> {
    let command = Args::command();
    let first = command.clone().try_get_matches_from(line)?;
    let Some((RUN, given)) = first.subcommand() else {
        let args = Args::from_arg_matches(&first)?;
        #[cfg(feature = "sandbox")]
        if let Chosen::Sandbox(sandbox) = &args.command {
            let faults = faults_in(sandbox.controller.contradictions_in_sandbox(), &BTreeMap::new());
            if !faults.is_empty() {
                return Err(LoadError::Faults(faults));
            }
        }
        let (run, flags, warnings, notifications) = Default::default();
        return Ok(Loaded { args, run, flags, warnings, notifications });
    };
    let mut layers = Layers::new(&command);
    let environment_settings = environment.settings(&layers.run);
    let told =
        environment_settings.iter().find(|setting| setting.flag == "config").map(|setting| setting.value.clone());
    if let Some(file) = given.get_one::<PathBuf>("config").cloned().or(told.map(PathBuf::from)) {
        layers.lay_file(&file, &bytes_of(&file).map_err(LoadError::Unreadable)?);
    }
    layers.lay(environment_settings);
    let (args, matches) = layers.read(command, line)?;
    let flags = match matches.subcommand() {
        Some((RUN, run)) => layers.effective(run),
        _ => Vec::new(),
    };
    let unknown = environment.unknown(&layers.run);
    let warnings = unknown.iter().map(|name| format!("environment variable {name} does not match any flag")).collect();
    let run = matches.subcommand_matches(RUN).cloned().unwrap_or_default();
    Ok(Loaded { args, run, flags, warnings, notifications: layers.notifications.config })
}

/// Checks the bytes of the file at `path`, taken by itself, and returns what it has besides flags.
pub(super) fn validate(path: &Path, bytes: &[u8]) -> Result<Notifications, LoadError> {
    let command = Args::command();
    let mut layers = Layers::new(&command);
    layers.lay_file(path, bytes);
    layers.read(command, &["cronjob-controller".into(), RUN.into()])?;
    Ok(layers.notifications)
}

/// What lies below the command line of `run`.
struct Layers {
    run: Command,
    /// By flag: of two layers the upper one.
    settings: BTreeMap<String, Setting>,
    notifications: Notifications,
    faults: Vec<Fault>,
}

impl Layers {
    fn new(command: &Command) -> Self {
        let run = command.find_subcommand(RUN).cloned().unwrap_or_default();
        Self { run, settings: BTreeMap::new(), notifications: Notifications::default(), faults: Vec::new() }
    }

    fn lay_file(&mut self, path: &Path, bytes: &[u8]) {
        let (settings, notifications, faults) = read_file(path, bytes);
        self.notifications = notifications;
        self.faults.extend(faults);
        self.lay(settings);
    }

    /// Lays settings on top of those that are there; one that its flag refuses becomes a fault, also if another layer is to
    /// cover it.
    fn lay(&mut self, settings: Vec<Setting>) {
        for setting in settings {
            match refusal(&self.run, &setting.flag, &setting.value) {
                Some(message) => self.faults.push(Fault { origin: setting.origin, message }),
                None => {
                    self.settings.insert(setting.flag.clone(), setting);
                }
            }
        }
    }

    /// Reads the command line on top of all layers.
    fn read(&mut self, command: Command, line: &[OsString]) -> Result<(Args, ArgMatches), LoadError> {
        let settings = &self.settings;
        let command = command.mut_subcommand(RUN, |run| run.mut_args(|arg| over(arg, settings)));
        let matches = command.try_get_matches_from(line)?;
        let args = Args::from_arg_matches(&matches)?;
        if let (Chosen::Run(run), Some(given)) = (&args.command, matches.subcommand_matches(RUN)) {
            self.drop_covered(given);
            let contradictions = [run.contradictions(), RunFlags::from_arg_matches(given)?.contradictions(run)];
            self.faults.extend(faults_in(contradictions.concat(), &self.settings));
        }
        // What a file has wrong in the order of its lines.
        self.faults.sort_by_key(|fault| fault.origin.line());
        if self.faults.is_empty() { Ok((args, matches)) } else { Err(LoadError::Faults(self.faults.clone())) }
    }

    /// Drops the settings that do not count, since the command line has their flags: no contradiction is theirs.
    fn drop_covered(&mut self, given: &ArgMatches) {
        let run = &self.run;
        let source = |flag: &str| given.value_source(find(run, flag)?.get_id().as_str());
        self.settings.retain(|flag, _| source(flag) != Some(ValueSource::CommandLine));
    }

    /// Each flag with its value and where that comes from.
    fn effective(&self, run: &ArgMatches) -> Vec<Flag> {
        let of_process = ["help", "version"];
        let args = self.run.get_arguments().filter(|arg| !of_process.contains(&arg.get_id().as_str()));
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

/// The contradictions, each where one of its flags is set below the command line, or else at its flags.
fn faults_in(contradictions: Vec<Contradiction>, settings: &BTreeMap<String, Setting>) -> Vec<Fault> {
    let fault = |Contradiction { flags, message }| {
        let origin = flags.iter().find_map(|flag| Some(settings.get(*flag)?.origin.clone()));
        Fault { origin: origin.unwrap_or_else(|| Origin::Flag(flags.join(", --"))), message }
    };
    contradictions.into_iter().map(fault).collect()
}

/// The flag, with the setting of a lower layer as its default.
fn over(arg: Arg, settings: &BTreeMap<String, Setting>) -> Arg {
    match arg.get_long().and_then(|long| settings.get(long)) {
        Some(setting) => arg.default_value(clap::builder::OsStr::from(setting.value.clone())),
        None => arg,
    }
}

/// Why the flag refuses the value, in the flag's own words.
pub(super) fn refusal(run: &Command, flag: &str, value: &OsStr) -> Option<String> {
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
