//! The table of the annotations that users write on a CronJob, and the function that parses each.
//!
//! To add an annotation, add a row to [`ANNOTATIONS`] with its parse function, and a field to [`RunPolicy`]. The
//! [`AnnotationKind`] of the row decides everything else, such as whether an invalid value keeps runs from starting.

use chrono::TimeDelta;

use super::{MAX_CANCELLED, MAX_REQUESTS, MAX_VALUE_BYTES, is_name, length, number, too_long};
use crate::model::{CronJob, JobController, KeepOutput};
use crate::plan::user_time::unquoted;
use crate::plan::{
    CANCELLED, Dst, Exclusions, Expressions, Jitter, MissedRuns, Mistake, Pool, RunPolicy, RunRequest, UserTime,
    stable_hash, subscription, upstream,
};

/// What the key of a request has before its id.
const REQUEST_PREFIX: &str = "run.";
/// The default of `missed-runs-limit`.
const DEFAULT_MISSED_RUNS: u32 = 100;

/// The order matters only when an unknown key is equally similar to two rows: the later one is suggested.
pub(super) const ANNOTATIONS: &[Annotation] = &[
    row("hand-back", AnnotationKind::Setting, parse_hand_back),
    row("jitter", AnnotationKind::Policy, parse_jitter),
    row("missed-runs", AnnotationKind::Policy, parse_missed_runs),
    row("missed-runs-limit", AnnotationKind::PolicyParameter, parse_missed_runs_limit),
    row("pause-until", AnnotationKind::Policy, parse_pause_until),
    row("not-before", AnnotationKind::Policy, parse_not_before),
    row("not-after", AnnotationKind::Policy, parse_not_after),
    row("exclude", AnnotationKind::Policy, parse_exclude).if_too_long("put long lists of dates in a calendar"),
    row("calendar", AnnotationKind::Policy, parse_calendar),
    row("dst", AnnotationKind::Policy, parse_dst),
    row("schedules", AnnotationKind::Policy, parse_schedules),
    row("max-active", AnnotationKind::Policy, parse_max_active),
    row("max-duration", AnnotationKind::Policy, parse_max_duration),
    row("pause-after-failures", AnnotationKind::Policy, parse_pause_after_failures),
    row("pool", AnnotationKind::Policy, parse_pool),
    row("after", AnnotationKind::Policy, parse_after),
    row("resume", AnnotationKind::PolicyCommand, parse_resume),
    row("run.ID", AnnotationKind::Request, parse_request),
    row("lint-ignore", AnnotationKind::Setting, parse_lint_ignore),
    row("starting-deadline-seconds", AnnotationKind::Setting, parse_starting_deadline),
    row("job-controller", AnnotationKind::Setting, parse_job_controller),
    row("ping", AnnotationKind::Reporting, parse_ping),
    row("notify", AnnotationKind::Reporting, parse_notify),
    row("notify-on", AnnotationKind::Reporting, parse_notify_on),
    row("succeed-within", AnnotationKind::Reporting, parse_succeed_within),
    row("keep-output", AnnotationKind::Reporting, parse_keep_output),
];

/// One row of [`ANNOTATIONS`].
#[derive(Clone, Copy)]
pub(super) struct Annotation {
    /// The key without the prefix `cronjob-controller.dev/`.
    pub(super) key: &'static str,
    pub(super) kind: AnnotationKind,
    parse: ParseFn,
    /// The advice for a value that exceeds the length limit.
    too_long_fix: &'static str,
}

/// What an annotation is for, which decides how it and its mistakes are treated.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AnnotationKind {
    /// A scheduling policy that the upstream controllers lack.
    Policy,
    /// A parameter of a scheduling policy, which has no effect by itself.
    PolicyParameter,
    /// A one-time command to a scheduling policy. Each new value gives the command again.
    PolicyCommand,
    /// A setting that is not a scheduling policy.
    Setting,
    /// A request for a manual run or a backfill. Its key ends in an id that the user chooses.
    Request,
    /// It affects what is reported about runs, and never which runs start.
    Reporting,
}

/// The annotation that a parse function reads.
#[derive(Clone, Copy)]
pub(super) struct AnnotationInput<'a> {
    pub(super) cronjob: &'a CronJob,
    /// The key without the prefix `cronjob-controller.dev/`.
    pub(super) key: &'a str,
    /// The value without surrounding white space.
    pub(super) value: &'a str,
}

/// What the parse functions write to.
#[derive(Default)]
pub(super) struct PolicyDraft {
    pub(super) policy: RunPolicy,
    /// Kept apart until all annotations are read, because it may come before `missed-runs` or without it.
    pub(super) missed_runs_limit: Option<u32>,
}

/// `Ok` has the warnings about a value that applies. `Err` says why the value is invalid.
type ParseResult = Result<Vec<Mistake>, Mistake>;
type ParseFn = fn(&mut PolicyDraft, AnnotationInput<'_>) -> ParseResult;

const fn row(key: &'static str, kind: AnnotationKind, parse: ParseFn) -> Annotation {
    Annotation { key, kind, parse, too_long_fix: "shorten it" }
}

impl Annotation {
    const fn if_too_long(self, fix: &'static str) -> Self {
        Self { too_long_fix: fix, ..self }
    }

    /// The row for `key`, which is given without the prefix `cronjob-controller.dev/`.
    pub(super) fn find(key: &str) -> Option<&'static Self> {
        ANNOTATIONS.iter().find(|annotation| match annotation.kind {
            AnnotationKind::Request => key.starts_with(REQUEST_PREFIX),
            _ => key == annotation.key,
        })
    }

    /// Checks the length of the value and parses it into `draft`.
    pub(super) fn apply(&self, draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
        if self.kind.has_length_limit() && input.value.len() > MAX_VALUE_BYTES {
            return Err(too_long(self.too_long_fix));
        }
        let value = input.value;
        let masked = |mistake: Mistake| match self.kind {
            // Its variables may be secrets that no rule recognizes, so its parser does not quote the value.
            AnnotationKind::Request => mistake,
            _ => mistake.masked_as_part_of(value),
        };
        let warnings = (self.parse)(draft, input).map_err(masked)?;
        draft.policy.is_set |= self.kind.marks_policy_as_set();
        Ok(warnings.into_iter().map(masked).collect())
    }
}

impl AnnotationKind {
    /// Whether the annotation configures a scheduling policy, which is lost if an upstream controller runs the CronJob.
    pub(super) fn is_policy(self) -> bool {
        match self {
            Self::Policy | Self::PolicyParameter => true,
            Self::PolicyCommand | Self::Setting | Self::Request | Self::Reporting => false,
        }
    }

    /// Whether a valid value sets [`RunPolicy::is_set`].
    fn marks_policy_as_set(self) -> bool {
        match self {
            Self::Policy | Self::PolicyCommand => true,
            Self::PolicyParameter | Self::Setting | Self::Request | Self::Reporting => false,
        }
    }

    /// Whether an invalid value keeps all runs from starting. Otherwise it only causes a warning.
    pub(super) fn holds_runs_if_invalid(self) -> bool {
        match self {
            Self::Policy | Self::PolicyParameter | Self::PolicyCommand | Self::Setting => true,
            Self::Request | Self::Reporting => false,
        }
    }

    /// Whether a long value is rejected before it is parsed. [`RunRequest::parse`] checks the length of a request.
    fn has_length_limit(self) -> bool {
        match self {
            Self::Policy | Self::PolicyParameter | Self::PolicyCommand | Self::Setting => true,
            Self::Request | Self::Reporting => false,
        }
    }
}

/// Every value holds the runs, because a Job that is missing at the moment may still have running Pods.
fn parse_hand_back(_: &mut PolicyDraft, _: AnnotationInput<'_>) -> ParseResult {
    let fix = "repeat that command in its directory, or remove the annotation once the CronJob's Pods have ended";
    Err(Mistake::new("release --hand-back-jobs has begun to replace its Jobs", fix))
}

fn parse_jitter(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    let max = length(input.value, "a duration such as 90s or 10m, at most 168h", |max| max <= TimeDelta::days(7))?;
    let hash = stable_hash([&*input.cronjob.key.namespace, "/", &*input.cronjob.key.name]);
    draft.policy.jitter = Some(Jitter { max, hash });
    Ok(Vec::new())
}

fn parse_missed_runs(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    draft.policy.missed_runs = match unquoted(input.value).to_ascii_lowercase().as_str() {
        "latest" => MissedRuns::Latest,
        "skip" => MissedRuns::Skip,
        "all" => MissedRuns::All { limit: DEFAULT_MISSED_RUNS },
        _ => return Err(Mistake::expected(input.value, "latest, skip or all")),
    };
    Ok(Vec::new())
}

fn parse_missed_runs_limit(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    draft.missed_runs_limit = Some(number(input.value)?);
    Ok(Vec::new())
}

fn parse_pause_until(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    draft.policy.pause_until = Some(UserTime::parse(input.value)?);
    Ok(Vec::new())
}

fn parse_not_before(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    draft.policy.not_before = Some(UserTime::parse(input.value)?);
    Ok(Vec::new())
}

fn parse_not_after(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    draft.policy.not_after = Some(UserTime::parse_end(input.value)?);
    Ok(Vec::new())
}

fn parse_exclude(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    let (exclusions, warnings) = Exclusions::parse(input.value)?;
    draft.policy.exclude = exclusions;
    Ok(warnings)
}

fn parse_calendar(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    let name = unquoted(input.value);
    if !is_name(name, 253) {
        return Err(Mistake::expected(input.value, "the name of one ConfigMap in the namespace of the CronJob"));
    }
    draft.policy.calendar = Some(name.into());
    Ok(Vec::new())
}

fn parse_dst(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    let word = unquoted(input.value);
    let Some(dst) = [Dst::Auto, Dst::Once].into_iter().find(|dst| word.eq_ignore_ascii_case(dst.as_str())) else {
        return Err(Mistake::expected(input.value, "auto (recommended) or once, or remove the annotation"));
    };
    draft.policy.dst = dst;
    Ok(Vec::new())
}

fn parse_schedules(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    let (expressions, warnings) = Expressions::parse(input.value)?;
    draft.policy.schedules = Some(expressions);
    Ok(warnings)
}

fn parse_max_active(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    draft.policy.max_active = Some(number(input.value)?);
    Ok(Vec::new())
}

fn parse_max_duration(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    let max = length(input.value, "a duration such as 30m or 48h", |max| max.num_seconds() > 0)?;
    draft.policy.max_duration = Some(max);
    Ok(Vec::new())
}

fn parse_pause_after_failures(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    draft.policy.pause_after_failures = Some(number(input.value)?);
    Ok(Vec::new())
}

fn parse_pool(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    draft.policy.pool = Some(Pool::parse(input.value)?);
    Ok(Vec::new())
}

fn parse_after(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    draft.policy.after = upstream::parse(input.value)?;
    Ok(Vec::new())
}

fn parse_resume(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    draft.policy.resume = Some(stable_hash([input.value]));
    Ok(Vec::new())
}

fn parse_request(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    let is_cancelled = input.value.starts_with(CANCELLED);
    let alike = draft.policy.requests.iter().filter(|request| request.is_cancelled == is_cancelled).count();
    let (limit, noun) = if is_cancelled { (MAX_CANCELLED, "cancelled requests") } else { (MAX_REQUESTS, "requests") };
    if alike == limit {
        return Err(Mistake::new(format!("a CronJob takes {limit} {noun}"), "remove those that are done"));
    }
    let id = input.key.strip_prefix(REQUEST_PREFIX).unwrap_or(input.key);
    draft.policy.requests.push(RunRequest::parse(id, input.value)?);
    Ok(Vec::new())
}

/// Only the `lint` command uses this value, and it reads the annotation itself.
fn parse_lint_ignore(_: &mut PolicyDraft, _: AnnotationInput<'_>) -> ParseResult {
    Ok(Vec::new())
}

fn parse_starting_deadline(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    draft.policy.starting_deadline_s = Some(RunPolicy::parse_deadline_s(input.value)?);
    Ok(Vec::new())
}

fn parse_job_controller(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    let controller = match unquoted(input.value).to_ascii_lowercase().as_str() {
        "built-in" | "builtin" => JobController::BuiltIn,
        "cronjob-controller" => JobController::Configured,
        _ => return Err(Mistake::expected(input.value, "built-in or cronjob-controller")),
    };
    draft.policy.job_controller = Some(controller);
    Ok(Vec::new())
}

fn parse_ping(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    draft.policy.ping = Some(stable_hash([input.value]));
    Ok(Vec::new())
}

fn parse_notify(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    Ok(subscription::set_receivers(&mut draft.policy.subscription, input.value))
}

fn parse_notify_on(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    Ok(subscription::set_kinds(&mut draft.policy.subscription, input.value))
}

fn parse_succeed_within(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    if !unquoted(input.value).eq_ignore_ascii_case("none") {
        let within = length(input.value, "a duration such as 30m or 2h, or none", |within| within.num_seconds() > 0)?;
        draft.policy.succeed_within = Some(within);
    }
    Ok(Vec::new())
}

/// An invalid value counts as `false`, so that a typing error does not expose the output of a container.
fn parse_keep_output(draft: &mut PolicyDraft, input: AnnotationInput<'_>) -> ParseResult {
    let is_on = unquoted(input.value).to_ascii_lowercase().parse::<bool>();
    draft.policy.keep_output = if is_on == Ok(true) { KeepOutput::Yes } else { KeepOutput::No };
    if is_on.is_err() {
        return Err(Mistake::expected(input.value, "true or false"));
    }
    Ok(Vec::new())
}
