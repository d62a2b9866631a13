//! Parses the annotations of a CronJob into a [`RunPolicy`]. Each problem that it reports names the annotation and says
//! what to write instead.
//!
//! Begin with [`RunPolicy::parse_trusted`]. The submodule `table` lists the annotations, each with its parse function.
//! This file has what concerns all of them: unknown keys, checks across annotations, and helpers for values.

#[cfg(any(test, fuzzing))]
pub(crate) mod fuzz;
mod table;

use chrono::TimeDelta;

use self::table::{ANNOTATIONS, Annotation, AnnotationInput, AnnotationKind, PolicyDraft};
use super::user_time::unquoted;
use super::{MissedRuns, Mistake, ProblemKind, RunPolicy, duration};
use crate::model::{
    CronJob, HISTORY_ANNOTATION, Kinds, NotificationKind, PAUSE_UNTIL_NOTE_ANNOTATION, PREVIOUS_MANAGERS_ANNOTATION,
    Policy, SUSPEND_NOTE_ANNOTATION,
};
use crate::schedule::Zone;

/// The prefix of the keys of this controller's annotations and labels.
pub(crate) const PREFIX: &str = "cronjob-controller.dev/";
/// Ends each fix that advises a policy annotation, which the built-in controller would ignore in silence.
pub(crate) const NEEDS_ADOPTION: &str = "the annotation takes effect only if the CronJob is adopted";
/// The annotations with [`PREFIX`] that this program writes for itself. They are not part of the policy.
const INTERNAL_ANNOTATIONS: [&str; 4] =
    [HISTORY_ANNOTATION, PREVIOUS_MANAGERS_ANNOTATION, SUSPEND_NOTE_ANNOTATION, PAUSE_UNTIL_NOTE_ANNOTATION];
pub(super) const MAX_VALUE_BYTES: usize = 4096;
/// How many `run.ID` annotations a CronJob can have at once.
pub(crate) const MAX_REQUESTS: usize = 10;
/// How many cancelled ones it can have besides.
const MAX_CANCELLED: usize = 30;
const MAX_WARNINGS: usize = 100;

impl RunPolicy {
    /// Like [`Self::parse_trusted`], with all keys trusted.
    #[cfg(any(test, fuzzing))]
    pub(crate) fn parse<'a>(cronjob: &CronJob, annotations: impl Iterator<Item = (&'a str, &'a str)>) -> Option<Self> {
        Self::parse_trusted(cronjob, annotations, |_| true)
    }

    /// Parses the key-value pairs `annotations`. Returns `None` if none of them is for this controller.
    ///
    /// An annotation for whose key `is_trusted` returns false is ignored with a warning.
    pub(crate) fn parse_trusted<'a>(
        cronjob: &CronJob,
        annotations: impl Iterator<Item = (&'a str, &'a str)>,
        is_trusted: impl Fn(&str) -> bool,
    ) -> Option<Self> {
        // This matches more than `PREFIX`, so that a misspelled prefix gets a warning.
        let ours =
            annotations.filter(|(key, _)| key.starts_with("cronjob-controller") && !INTERNAL_ANNOTATIONS.contains(key));
        let mut ours = ours.filter_map(|(full, value)| Some((full, full.split_once('/')?.1, value.trim()))).peekable();
        ours.peek()?;
        let mut draft = PolicyDraft::default();
        for (full, key, value) in ours {
            if !full.starts_with(PREFIX) {
                let misspelled = || Mistake::new("the prefix is misspelled", format!("rename it to {PREFIX}{key}"));
                draft.policy.warn(full, ProblemKind::Ignored, misspelled);
            } else if !is_trusted(full) {
                let why = "metadata.managedFields does not show that it was set on the CronJob itself, rather than \
                           through its status subresource";
                draft.policy.warn(full, ProblemKind::Ignored, || {
                    Mistake::new(why, "if you want it, remove it and set it again")
                });
            } else if let Some(annotation) = Annotation::find(key) {
                match annotation.apply(&mut draft, AnnotationInput { cronjob, key, value }) {
                    Ok(warnings) => {
                        for warning in warnings {
                            draft.policy.warn(full, ProblemKind::Doubtful, || warning);
                        }
                    }
                    Err(mistake) if annotation.kind.holds_runs_if_invalid() => {
                        draft.policy.errors.push(mistake.of(full, ProblemKind::Invalid));
                    }
                    Err(mistake) => draft.policy.warn(full, ProblemKind::Ignored, || mistake),
                }
            } else {
                draft.policy.warn(full, ProblemKind::Ignored, || unknown(key));
            }
        }
        let PolicyDraft { mut policy, missed_runs_limit } = draft;
        policy.check_combinations(cronjob, missed_runs_limit);
        Some(policy)
    }

    /// Whether an annotation configures a scheduling policy, even if it is invalid or ignored.
    pub(crate) fn has_policy_annotation(&self) -> bool {
        self.is_set || self.errors.iter().chain(&self.warnings).any(|problem| is_policy_key(&problem.key))
    }

    /// The value of `starting-deadline-seconds`: a number of seconds, or a duration.
    pub(crate) fn parse_deadline_s(value: &str) -> Result<i64, Mistake> {
        let seconds = unquoted(value).parse().ok().filter(|seconds| *seconds >= 0);
        let is_whole = |length: TimeDelta| length.subsec_nanos() == 0;
        let expected = "a number of seconds, or a duration such as 5m";
        seconds.map_or_else(|| length(value, expected, is_whole).map(|length| length.num_seconds()), Ok)
    }

    /// Applies `limit`, the value of `missed-runs-limit`, and reports the annotations that conflict with each other or
    /// with the spec.
    fn check_combinations(&mut self, cronjob: &CronJob, limit: Option<u32>) {
        match (&mut self.missed_runs, limit) {
            (MissedRuns::All { limit }, Some(given)) => *limit = given,
            (_, Some(_)) => {
                let fix = "remove the annotation, or set that. A failed or missed time then also raises the alert \
                           CronJobIncomplete, which stays until that time has run or is dismissed";
                let mistake = || Mistake::new("it has no effect without missed-runs: all", fix);
                self.warn(&format!("{PREFIX}missed-runs-limit"), ProblemKind::Ineffective, mistake);
            }
            (_, None) => {}
        }
        if cronjob.spec.policy != Policy::Allow && self.max_active.take().is_some() {
            self.needs("max-active", "concurrencyPolicy: Allow");
        }
        if self.succeed_within.zip(self.jitter).is_some_and(|(within, jitter)| within <= jitter.max) {
            let why = "it is not longer than the jitter, so a run can be behind before it starts";
            let mistake = || Mistake::new(why, "allow for the jitter and the duration of a run");
            self.warn(&format!("{PREFIX}succeed-within"), ProblemKind::Doubtful, mistake);
        }
        let problems = self.subscription.kinds.into_iter().flat_map(Kinds::iter).filter(|kind| kind.is_problem());
        if self.succeed_within.is_none() && problems.eq([NotificationKind::Behind]) {
            let why = "no problem is reported, because behind needs the annotation succeed-within";
            let mistake = || Mistake::new(why, "set that, or add failed, missed and stuck");
            self.warn(&format!("{PREFIX}notify-on"), ProblemKind::Doubtful, mistake);
        }
        let zone =
            cronjob.spec.time_zone.as_deref().and_then(|name| Zone::load(name, Zone::UTC).ok()).unwrap_or(Zone::UTC);
        if self.not_before.zip(self.not_after).is_some_and(|(from, to)| from.resolve(zone) > to.resolve(zone)) {
            self.errors.push(
                Mistake::new("it is earlier than not-before", "correct one of them")
                    .of(&format!("{PREFIX}not-after"), ProblemKind::Invalid),
            );
        }
    }

    /// Warns that the annotation `key` has no effect without `setting`.
    fn needs(&mut self, key: &str, setting: &str) {
        let mistake =
            || Mistake::new(format!("it has no effect without {setting}"), "set that, or remove the annotation");
        self.warn(&format!("{PREFIX}{key}"), ProblemKind::Ineffective, mistake);
    }

    /// Adds a warning, unless there are too many already. `mistake` is a closure because an object can have thousands
    /// of unknown keys, and finding a suggestion for each would be slow.
    fn warn(&mut self, key: &str, kind: ProblemKind, mistake: impl FnOnce() -> Mistake) {
        if self.warnings.len() < MAX_WARNINGS {
            self.warnings.push(mistake().of(key, kind));
        }
    }
}

/// Whether the annotation with this full key configures a scheduling policy that the upstream controllers lack. A
/// request for a run is not a policy.
pub(crate) fn is_policy_key(key: &str) -> bool {
    kind_of(key).is_some_and(AnnotationKind::is_policy)
}

/// Whether this full key is that of a `run.ID` annotation, which requests a manual run or a backfill.
pub(crate) fn is_request_key(key: &str) -> bool {
    kind_of(key) == Some(AnnotationKind::Request)
}

/// The kind of the annotation with this full key, or `None` if the table does not have it.
fn kind_of(key: &str) -> Option<AnnotationKind> {
    let annotation = Annotation::find(key.strip_prefix(PREFIX)?)?;
    Some(annotation.kind)
}

/// The warning for a key that is not in the table. It suggests the most similar known key.
fn unknown(key: &str) -> Mistake {
    if matches!(key, "managed" | "metrics" | "observed") {
        return Mistake::new("it is not an annotation", "set it as a label");
    }
    let fix = match nearest_key(key) {
        Some(nearest) => format!("did you mean {PREFIX}{nearest}?"),
        None => format!("remove it, or give it another prefix than {PREFIX}"),
    };
    Mistake::new("unknown annotation", fix)
}

/// The key of the table that is most similar to `key`, if any is. Both are without the prefix.
fn nearest_key(key: &str) -> Option<&'static str> {
    let key = key.to_ascii_lowercase();
    let similar = ANNOTATIONS.iter().map(|known| (strsim::jaro_winkler(&key, known.key), known.key));
    match similar.max_by(|one, other| one.0.total_cmp(&other.0)) {
        Some((0.7.., nearest)) => Some(nearest),
        _ => None,
    }
}

/// Whether this full key is that of a scheduling policy once its prefix and its spelling are corrected.
pub(crate) fn is_meant_as_policy(key: &str) -> bool {
    let Some((_, name)) = key.split_once('/') else { return false };
    let annotation = Annotation::find(name).or_else(|| Annotation::find(nearest_key(name)?));
    annotation.is_some_and(|annotation| annotation.kind.is_policy())
}

pub(super) fn too_long(fix: &str) -> Mistake {
    Mistake::new(format!("longer than {MAX_VALUE_BYTES} bytes"), fix)
}

/// Whether `text` consists of 1 to `longest` ASCII letters, digits, dashes, underscores and dots.
pub(super) fn is_name(text: &str, longest: usize) -> bool {
    (1..=longest).contains(&text.len()) && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
}

/// Parses a number from 1 to 1000.
pub(super) fn number(text: &str) -> Result<u32, Mistake> {
    let number = unquoted(text).parse().ok().filter(|number| (1..=1000).contains(number));
    number.ok_or_else(|| Mistake::expected(text, "a number from 1 to 1000"))
}

/// Parses a duration that `is_valid` accepts. `expected` describes the valid values for the error message. Like Go's
/// `Duration`, the result is at most 292 years, so adding it to a time cannot overflow.
fn length(text: &str, expected: &str, is_valid: impl Fn(TimeDelta) -> bool) -> Result<TimeDelta, Mistake> {
    let general = || Mistake::expected(text, expected);
    let length =
        duration::parse(text).map_err(|error| error.fix().map_or_else(general, |fix| Mistake { fix, ..general() }))?;
    i64::try_from(length.as_nanos())
        .map(TimeDelta::nanoseconds)
        .ok()
        .filter(|length| is_valid(*length))
        .ok_or_else(general)
}

#[cfg(test)]
mod tests;
