//! From annotations to a [`RunPolicy`]. Each problem names the annotation and says what to write.

#[cfg(any(test, fuzzing))]
pub(crate) mod fuzz;

use chrono::TimeDelta;

use super::moment::unquoted;
use super::{
    Dst, Exclusions, Expressions, Jitter, MissedRuns, Mistake, Moment, Pool, ProblemKind, RunPolicy, RunRequest,
    duration, stable_hash, subscription, upstream,
};
use crate::model::{
    CronJob, HISTORY_ANNOTATION, JobController, KeepOutput, Kinds, NotificationKind, PREVIOUS_MANAGERS_ANNOTATION,
    Policy,
};
use crate::schedule::Zone;

pub(crate) const PREFIX: &str = "cronjob-controller.dev/";
/// The annotations that users write, without [`PREFIX`]. The first [`POLICIES`] are policies.
const ANNOTATIONS: [&str; 25] = [
    "jitter",
    "missed-runs",
    "missed-runs-limit",
    "pause-until",
    "not-before",
    "not-after",
    "exclude",
    "calendar",
    "dst",
    "schedules",
    "max-active",
    "max-duration",
    "pause-after-failures",
    "pool",
    "after",
    "resume",
    "run.ID",
    "lint-ignore",
    "starting-deadline-seconds",
    "job-controller",
    "ping",
    "notify",
    "notify-on",
    "succeed-within",
    "keep-output",
];
const POLICIES: usize = 15;
/// Our annotations that users do not write.
const RECORDS: [&str; 2] = [HISTORY_ANNOTATION, PREVIOUS_MANAGERS_ANNOTATION];
pub(super) const LONGEST_VALUE_BYTES: usize = 4096;
pub(crate) const MOST_REQUESTS: usize = 10;
const MOST_WARNINGS: usize = 100;
const DEFAULT_MISSED_RUNS: u32 = 100;

impl RunPolicy {
    /// `None` if `cronjob` has no policy annotation.
    #[cfg(any(test, fuzzing))]
    pub(crate) fn parse<'a>(cronjob: &CronJob, annotations: impl Iterator<Item = (&'a str, &'a str)>) -> Option<Self> {
        Self::parse_trusted(cronjob, annotations, |_| true)
    }

    /// Ignores, with a warning, the annotations whose key is not trusted.
    pub(crate) fn parse_trusted<'a>(
        cronjob: &CronJob,
        annotations: impl Iterator<Item = (&'a str, &'a str)>,
        is_trusted: impl Fn(&str) -> bool,
    ) -> Option<Self> {
        let ours = annotations.filter(|(key, _)| key.starts_with("cronjob-controller") && !RECORDS.contains(key));
        let mut ours = ours.filter_map(|(full, value)| Some((full, full.split_once('/')?.1, value.trim()))).peekable();
        ours.peek()?;
        let (mut policy, mut limit) = (Self::default(), None);
        for (full, key, value) in ours {
            if !full.starts_with(PREFIX) {
                let misspelled = || Mistake::new("the prefix is misspelled", format!("rename it to {PREFIX}{key}"));
                policy.warn(full, ProblemKind::Ignored, misspelled);
            } else if !is_trusted(full) {
                let why = "metadata.managedFields does not show that it was set on the CronJob itself, rather than \
                           through its status subresource";
                policy.warn(full, ProblemKind::Ignored, || {
                    Mistake::new(why, "if you want it, remove it and set it again")
                });
            } else if let Some(id) = key.strip_prefix("run.") {
                policy
                    .add_request(id, value)
                    .unwrap_or_else(|mistake| policy.warn(full, ProblemKind::Ignored, || mistake));
            } else if let Some(mistakes) = subscription::set(&mut policy.subscription, key, value) {
                mistakes.into_iter().for_each(|mistake| policy.warn(full, ProblemKind::Doubtful, || mistake));
            } else if !ANNOTATIONS.contains(&key) {
                policy.warn(full, ProblemKind::Ignored, || unknown(key));
            } else {
                match policy.set(cronjob, key, value, &mut limit) {
                    Ok(doubts) => {
                        doubts.into_iter().for_each(|doubt| policy.warn(full, ProblemKind::Doubtful, || doubt))
                    }
                    Err(mistake) => policy.errors.push(mistake.of(full, ProblemKind::Invalid)),
                }
            }
        }
        policy.check_combinations(cronjob, limit);
        Some(policy)
    }

    /// The value of `starting-deadline-seconds`: a number of seconds, or a duration.
    pub(crate) fn parse_deadline_s(value: &str) -> Result<i64, Mistake> {
        let seconds = unquoted(value).parse().ok().filter(|seconds| *seconds >= 0);
        let is_whole = |length: TimeDelta| length.subsec_nanos() == 0;
        let expected = "a number of seconds, or a duration such as 5m";
        seconds.map_or_else(|| length(value, expected, is_whole).map(|length| length.num_seconds()), Ok)
    }

    /// Applies an annotation of [`ANNOTATIONS`], and returns what is doubtful about its value.
    fn set(
        &mut self,
        cronjob: &CronJob,
        key: &str,
        value: &str,
        limit: &mut Option<u32>,
    ) -> Result<Vec<Mistake>, Mistake> {
        let (word, mut doubts) = (unquoted(value), Vec::new());
        match key {
            "ping" => self.ping = Some(stable_hash([value])),
            // These decide no run, so a mistake holds none.
            "keep-output" => {
                let is_on = word.to_ascii_lowercase().parse::<bool>();
                self.keep_output = if is_on == Ok(true) { KeepOutput::Yes } else { KeepOutput::No };
                if is_on.is_err() {
                    self.warn(&format!("{PREFIX}{key}"), ProblemKind::Ignored, || {
                        Mistake::expected(value, "true or false")
                    });
                }
            }
            "succeed-within" if word.eq_ignore_ascii_case("none") => {}
            "succeed-within" => match length(value, "a duration such as 30m or 2h, or none", |it| it.num_seconds() > 0)
            {
                Ok(within) => self.succeed_within = Some(within),
                Err(mistake) => self.warn(&format!("{PREFIX}{key}"), ProblemKind::Ignored, || mistake),
            },
            _ if value.len() > LONGEST_VALUE_BYTES => {
                return Err(too_long(if key == "exclude" {
                    "put long lists of dates in a calendar"
                } else {
                    "shorten it"
                }));
            }
            "jitter" => {
                let max =
                    length(value, "a duration such as 90s or 10m, at most 168h", |max| max <= TimeDelta::days(7))?;
                self.jitter =
                    Some(Jitter { max, hash: stable_hash([&*cronjob.key.namespace, "/", &cronjob.key.name]) });
            }
            "missed-runs" => {
                self.missed_runs = match &*word.to_ascii_lowercase() {
                    "latest" => MissedRuns::Latest,
                    "skip" => MissedRuns::Skip,
                    "all" => MissedRuns::All { limit: DEFAULT_MISSED_RUNS },
                    _ => return Err(Mistake::expected(value, "latest, skip or all")),
                }
            }
            "missed-runs-limit" => *limit = Some(number(value)?),
            "pause-until" => self.pause_until = Some(Moment::parse(value)?),
            "not-before" => self.not_before = Some(Moment::parse(value)?),
            "not-after" => self.not_after = Some(Moment::parse_end(value)?),
            "exclude" => (self.exclude, doubts) = Exclusions::parse(value)?,
            "calendar" if is_name(word, 253) => self.calendar = Some(word.into()),
            "calendar" => {
                return Err(Mistake::expected(value, "the name of one ConfigMap in the namespace of the CronJob"));
            }
            "dst" => {
                let dst = [Dst::Auto, Dst::Once].into_iter().find(|dst| word.eq_ignore_ascii_case(dst.as_str()));
                self.dst = dst
                    .ok_or_else(|| Mistake::expected(value, "auto (recommended) or once, or remove the annotation"))?;
            }
            "schedules" => {
                (self.schedules, doubts) = Expressions::parse(value).map(|(it, doubts)| (Some(it), doubts))?
            }
            "max-active" => self.max_active = Some(number(value)?),
            "max-duration" => {
                self.max_duration = Some(length(value, "a duration such as 30m or 48h", |max| max.num_seconds() > 0)?);
            }
            "pause-after-failures" => self.pause_after_failures = Some(number(value)?),
            "pool" => self.pool = Some(Pool::parse(value)?),
            "after" => self.after = upstream::parse(value)?,
            "resume" => self.resume = Some(stable_hash([value])),
            "job-controller" => {
                self.job_controller = Some(match &*word.to_ascii_lowercase() {
                    "built-in" | "builtin" => JobController::BuiltIn,
                    "cronjob-controller" => JobController::Configured,
                    _ => return Err(Mistake::expected(value, "built-in or cronjob-controller")),
                });
            }
            "starting-deadline-seconds" => self.starting_deadline_s = Some(Self::parse_deadline_s(value)?),
            // Only `lint` reads `lint-ignore`.
            _ => {}
        }
        self.is_set |= key == "resume" || is_policy(key) && key != "missed-runs-limit";
        Ok(doubts)
    }

    fn add_request(&mut self, id: &str, value: &str) -> Result<(), Mistake> {
        if self.requests.len() == MOST_REQUESTS {
            return Err(Mistake::new(
                format!("a CronJob takes {MOST_REQUESTS} requests"),
                "remove those that are done",
            ));
        }
        self.requests.push(RunRequest::parse(id, value)?);
        Ok(())
    }

    fn check_combinations(&mut self, cronjob: &CronJob, limit: Option<u32>) {
        match (&mut self.missed_runs, limit) {
            (MissedRuns::All { limit }, Some(given)) => *limit = given,
            (_, Some(_)) => self.needs("missed-runs-limit", "missed-runs: all"),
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

    fn needs(&mut self, key: &str, setting: &str) {
        let mistake =
            || Mistake::new(format!("it has no effect without {setting}"), "set that, or remove the annotation");
        self.warn(&format!("{PREFIX}{key}"), ProblemKind::Ineffective, mistake);
    }

    /// An object can have thousands of unknown keys, so the search for a fix stops with the warnings.
    fn warn(&mut self, key: &str, kind: ProblemKind, mistake: impl FnOnce() -> Mistake) {
        if self.warnings.len() < MOST_WARNINGS {
            self.warnings.push(mistake().of(key, kind));
        }
    }
}

/// Whether the annotation sets a policy that the built-in controller lacks. Requests are not policies.
pub(crate) fn is_policy_key(key: &str) -> bool {
    key.strip_prefix(PREFIX).is_some_and(is_policy)
}

fn is_policy(key: &str) -> bool {
    ANNOTATIONS[..POLICIES].contains(&key)
}

pub(crate) fn is_request_key(key: &str) -> bool {
    key.strip_prefix(PREFIX).is_some_and(|key| key.starts_with("run."))
}

fn unknown(key: &str) -> Mistake {
    if matches!(key, "managed" | "metrics" | "observed") {
        return Mistake::new("it is not an annotation", "set it as a label");
    }
    let key = key.to_ascii_lowercase();
    let similar = ANNOTATIONS.into_iter().map(|known| (strsim::jaro_winkler(&key, known), known));
    let fix = match similar.max_by(|one, other| one.0.total_cmp(&other.0)) {
        Some((0.7.., nearest)) => format!("did you mean {PREFIX}{nearest}?"),
        _ => format!("remove it, or give it another prefix than {PREFIX}"),
    };
    Mistake::new("unknown annotation", fix)
}

pub(super) fn too_long(fix: &str) -> Mistake {
    Mistake::new(format!("longer than {LONGEST_VALUE_BYTES} bytes"), fix)
}

pub(super) fn is_name(text: &str, longest: usize) -> bool {
    (1..=longest).contains(&text.len()) && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
}

pub(super) fn number(text: &str) -> Result<u32, Mistake> {
    let number = unquoted(text).parse().ok().filter(|number| (1..=1000).contains(number));
    number.ok_or_else(|| Mistake::expected(text, "a number from 1 to 1000"))
}

/// A duration of up to 292 years, like Go's, so that adding it to a time cannot overflow.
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
