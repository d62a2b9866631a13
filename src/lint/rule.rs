//! The list of lint rules, each with its id, default severity and summary. The ids must stay stable, because users keep
//! them in manifests and pipelines.

use serde::{Serialize, Serializer};

use super::finding::quoted;
use crate::plan::Mistake;

/// How serious a finding is, from least to most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Severity {
    /// Something could not be checked, depends on the cluster, or needs no correction.
    Note,
    /// The CronJob probably does not do what its author expects.
    Warning,
    /// A cluster rejects the CronJob, or it never runs.
    Error,
}

impl Severity {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Note => "note",
            Self::Warning => "warning",
            Self::Error => "error",
        }
    }
}

/// Defines `LintRule` from one row for each rule: its variant, id, default severity and summary.
macro_rules! rules {
    ($($name:ident $id:literal $severity:ident $summary:literal,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum LintRule { $($name,)* }

        impl LintRule {
            pub(crate) const ALL: &[Self] = &[$(Self::$name,)*];

            pub(crate) fn id(self) -> &'static str {
                match self { $(Self::$name => $id,)* }
            }

            /// The default severity of the rule's findings. A single finding may have a lower one.
            pub(crate) fn severity(self) -> Severity {
                match self { $(Self::$name => Severity::$severity,)* }
            }

            pub(crate) fn summary(self) -> &'static str {
                match self { $(Self::$name => $summary,)* }
            }
        }
    };
}

rules! {
    Unreadable "unreadable" Error "a path or the cluster cannot be read",
    InvalidYaml "invalid-yaml" Error "a file with a CronJob does not parse",
    ApiVersion "api-version" Error "apiVersion or kind is removed, misspelled or missing",
    UnknownField "unknown-field" Error "a field is misspelled or at the wrong level",
    MissingField "missing-field" Error "a required field is missing",
    InvalidValue "invalid-value" Error "a value has the wrong type or is not allowed",
    InvalidName "invalid-name" Error "the name has over 52 characters or is not a DNS name",
    DuplicateName "duplicate-name" Error "two containers, volumes or variables have the same name",
    InvalidLabel "invalid-label" Error "a label, a node selector or an annotation key has invalid syntax",
    InvalidResources "invalid-resources" Error "a quantity or resource name is invalid, or a request exceeds its limit",
    InvalidVolume "invalid-volume" Error "a mount has no volume, or its path or its volume is invalid",
    InvalidSchedule "invalid-schedule" Error "the schedule does not parse",
    InvalidTimeZone "invalid-time-zone" Error "the time zone is not an IANA name",
    TimeZoneInSchedule "time-zone-in-schedule" Error "the schedule has TZ= or CRON_TZ=",
    ImpossibleDate "impossible-date" Error "the schedule matches no date",
    InvalidAnnotation "invalid-annotation" Error "a policy annotation is invalid",
    InvalidCalendar "invalid-calendar" Error "a calendar is invalid, unlabelled or missing",
    DependencyCycle "dependency-cycle" Error "CronJobs run after each other in a cycle",
    HalfAdopted "half-adopted" Error "only one of the adoption label and the deadline of 0 is set",
    DuplicateKey "duplicate-key" Warning "a field is set twice",
    UnlikelyQuantity "unlikely-quantity" Warning "a quantity probably has the wrong unit",
    DstGap "dst-gap" Warning "a clock change skips a run",
    DstRepeat "dst-repeat" Warning "a clock change repeats a run",
    DstPause "dst-pause" Warning "dst: once pauses a frequent schedule for the repeated hour",
    BothDayFields "both-day-fields" Warning "day of month and day of week are both set",
    UnevenStep "uneven-step" Warning "a step does not divide its field",
    ShortMonth "short-month" Warning "some months lack the day",
    EveryMinute "every-minute" Warning "the hour is set but the minute is not",
    NoFutureRuns "no-future-runs" Warning "the policies leave no future run",
    NeverSucceeds "never-succeeds" Warning "every Pod of a Volcano Job restarts its containers for ever",
    ForbidWithoutLimit "forbid-without-limit" Warning "one stuck Job would block all later runs",
    PoolWithoutLimit "pool-without-limit" Warning "one stuck Job would keep a slot of its pool for ever",
    PoolLimitConflict "pool-limit-conflict" Warning "the members of a pool give different limits",
    ShortDeadline "short-deadline" Warning "the starting deadline is under 10 seconds",
    CrowdedMinute "crowded-minute" Warning "many CronJobs start in the same minute",
    IgnoredAnnotation "ignored-annotation" Warning "a policy annotation is unknown or has no effect",
    AmbiguousAnnotation "ambiguous-annotation" Warning "a policy annotation may not mean what it seems to",
    UnknownReceiver "unknown-receiver" Warning "notify names a receiver that --config lacks for the namespace",
    IncompleteCalendar "incomplete-calendar" Warning "a part of a calendar is left out or ambiguous",
    CalendarEnds "calendar-ends" Warning "a calendar has few or no days left",
    IgnoredLabel "ignored-label" Warning "a label of this controller is unknown or has an invalid value",
    MisplacedMetadata "misplaced-metadata" Warning "an annotation or label is in the wrong place",
    UnknownId "unknown-rule" Warning "lint-ignore has an unknown id",
    NoCronJobs "no-cronjobs" Warning "no CronJob was checked",
    OutputNotKept "output-not-kept" Note "with keep-output, an observed CronJob needs readLogs or a field in its containers",
    NotChecked "not-checked" Note "a template, a placeholder or a calendar could not be checked",
}

impl LintRule {
    /// Like [`Self::to_ignore`], without the search for a similar id.
    pub(super) fn ignorable(id: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|rule| rule.id() == id && *rule != Self::Unreadable)
    }

    /// Parses an id from `--ignore` or from the annotation `lint-ignore`. The rule `unreadable` cannot be ignored.
    pub(crate) fn to_ignore(id: &str) -> Result<Self, Mistake> {
        let id = id.trim();
        match Self::ignorable(id) {
            Some(rule) => Ok(rule),
            None if id == Self::Unreadable.id() => {
                Err(Mistake::new(format!("rule {} cannot be ignored", quoted(id)), "remove it"))
            }
            None => {
                let nearest = super::suggest::nearest(id, Self::ALL.iter().map(|rule| rule.id()));
                let fix = nearest.map_or("use an id from `lint --help`".into(), |id| format!("did you mean {id}?"));
                Err(Mistake::new(format!("unknown rule {}", quoted(id)), fix))
            }
        }
    }
}

impl Serialize for LintRule {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.id())
    }
}
