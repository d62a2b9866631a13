//! Describes what is wrong with the annotations or the calendar of a CronJob.
//!
//! A parser returns a [`Mistake`], which becomes a [`PolicyProblem`] once the annotation and the consequence are known.
//! Events, `lint` and the other commands each build their own message from it.

use std::fmt;

use crate::model::{self, ObjectKey};

/// What is wrong with a value, and how to correct it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Mistake {
    pub(crate) message: String,
    pub(crate) fix: String,
}

/// A mistake in one annotation, or in the calendar that it names.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct PolicyProblem {
    /// The key of the annotation, with its prefix.
    pub(crate) key: Box<str>,
    pub(crate) kind: ProblemKind,
    pub(crate) mistake: Mistake,
}

/// What a problem means for the CronJob. [`PolicyProblem::holds_runs`] says which keep runs from starting.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ProblemKind {
    /// The value of a policy is invalid.
    Invalid,
    /// The annotation is unknown or untrusted, or it has an invalid value that does not affect scheduled runs.
    Ignored,
    /// The annotation has no effect without another setting.
    Ineffective,
    /// The annotation applies, but perhaps not as its author meant.
    Doubtful,
    /// The calendar is missing or invalid.
    InvalidCalendar(CalendarField),
    /// The controller cannot list ConfigMaps, usually because it lacks the RBAC permission.
    UnreadableCalendar(CalendarField),
    /// A part of the calendar is left out, or may not mean what its author meant.
    IncompleteCalendar(CalendarField),
    /// An event of the calendar is left out because it marks a working day. This needs no correction.
    WorkingDay(CalendarField),
    /// The calendar excludes few or no days in the future.
    EndingCalendar(CalendarField),
}

/// Where in a calendar a problem is.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct CalendarField {
    pub(crate) config_map: ObjectKey,
    /// The field, such as `data.holidays`. It is `None` for a problem of the whole ConfigMap, and the message must then
    /// continue a sentence that begins with "ConfigMap NAME".
    pub(crate) path: Option<String>,
}

impl Mistake {
    pub(crate) fn new(message: impl Into<String>, fix: impl Into<String>) -> Self {
        Self { message: message.into(), fix: fix.into() }
    }

    /// The mistake that `value` is not valid. The fix is "write " followed by `expected`.
    pub(crate) fn expected(value: &str, expected: &str) -> Self {
        Self::new(format!("{} is not valid", quoted(value)), format!("write {expected}"))
    }

    /// Makes a mistake that may quote any part of `value` safe to show.
    pub(crate) fn masked_as_part_of(self, value: &str) -> Self {
        if !model::has_secret(value) {
            return self;
        }
        Self::new(format!("{} is not valid", quoted(value)), self.fix)
    }

    /// Attributes the mistake to the annotation with the full key `key`.
    pub(crate) fn of(self, key: &str, kind: ProblemKind) -> PolicyProblem {
        PolicyProblem { key: key.into(), kind, mistake: self }
    }
}

impl PolicyProblem {
    /// Whether the problem keeps all runs from starting.
    pub(crate) fn holds_runs(&self) -> bool {
        matches!(self.kind, ProblemKind::Invalid | ProblemKind::InvalidCalendar(_) | ProblemKind::UnreadableCalendar(_))
    }

    /// Whether the key is `notify`, `notify-on` or `succeed-within`, or an unknown key that begins like them.
    pub(crate) fn is_about_notifications(&self) -> bool {
        self.key.strip_prefix(super::PREFIX).is_some_and(|key| key.starts_with("notif") || key.starts_with("succe"))
    }

    /// The field of the calendar's ConfigMap that has the problem.
    pub(crate) fn calendar_path(&self) -> Option<&str> {
        let (ProblemKind::InvalidCalendar(field)
        | ProblemKind::UnreadableCalendar(field)
        | ProblemKind::IncompleteCalendar(field)
        | ProblemKind::WorkingDay(field)
        | ProblemKind::EndingCalendar(field)) = &self.kind
        else {
            return None;
        };
        field.path.as_deref()
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.message, self.fix)
    }
}

impl std::error::Error for Mistake {}

impl fmt::Display for PolicyProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { key, kind, mistake } = self;
        match kind {
            ProblemKind::Invalid | ProblemKind::Doubtful => write!(f, "{key}: {mistake}"),
            ProblemKind::Ignored | ProblemKind::Ineffective => write!(f, "{key} is ignored: {mistake}"),
            ProblemKind::InvalidCalendar(field)
            | ProblemKind::UnreadableCalendar(field)
            | ProblemKind::IncompleteCalendar(field)
            | ProblemKind::WorkingDay(field)
            | ProblemKind::EndingCalendar(field) => {
                write!(f, "{key}: ConfigMap {}", field.config_map)?;
                match (&field.path, self.holds_runs()) {
                    (None, _) => write!(f, " {mistake}"),
                    (Some(path), true) => write!(f, " has an error in {path}: {mistake}"),
                    (Some(path), false) => write!(f, ", {path}: {mistake}"),
                }
            }
        }
    }
}

/// Quotes a user's value for an event or a notification, which need room for the fix too.
pub(super) fn quoted(text: &str) -> String {
    model::quoted(text, 80)
}
