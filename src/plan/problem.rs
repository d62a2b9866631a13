//! What is wrong with the annotations or the calendar of a CronJob. Events, `lint` and the commands each word it.

use std::fmt;

use crate::model::{ObjectKey, shortened};

/// What is wrong with a value, and how to correct it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Mistake {
    pub(crate) message: String,
    pub(crate) fix: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Problem {
    /// The annotation, with its prefix.
    pub(crate) key: Box<str>,
    pub(crate) kind: ProblemKind,
    pub(crate) mistake: Mistake,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ProblemKind {
    /// The value of a policy is invalid.
    Invalid,
    /// The annotation is unknown, untrusted or an invalid request.
    Ignored,
    /// The annotation has no effect without another setting.
    Ineffective,
    /// The annotation applies, but perhaps not as its author meant.
    Doubtful,
    /// The calendar is missing or invalid.
    InvalidCalendar(CalendarField),
    /// A part of the calendar is left out, or may not mean what its author meant.
    IncompleteCalendar(CalendarField),
    /// An event is left out because it marks a working day, which needs no correction.
    WorkingDay(CalendarField),
    /// The calendar has few or no days left.
    EndingCalendar(CalendarField),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct CalendarField {
    pub(crate) config_map: ObjectKey,
    /// Such as `data.holidays`. `None`: the whole ConfigMap; the message then continues the sentence "ConfigMap NAME".
    pub(crate) path: Option<String>,
}

impl Mistake {
    pub(crate) fn new(message: impl Into<String>, fix: impl Into<String>) -> Self {
        Self { message: message.into(), fix: fix.into() }
    }

    /// `value` is not one of the `expected` forms.
    pub(crate) fn expected(value: &str, expected: &str) -> Self {
        Self::new(format!("{} is not valid", quoted(value)), format!("write {expected}"))
    }

    pub(crate) fn of(self, key: &str, kind: ProblemKind) -> Problem {
        Problem { key: key.into(), kind, mistake: self }
    }
}

impl Problem {
    pub(crate) fn holds_runs(&self) -> bool {
        matches!(self.kind, ProblemKind::Invalid | ProblemKind::InvalidCalendar(_))
    }

    pub(crate) fn is_about_notifications(&self) -> bool {
        self.key.strip_prefix(super::PREFIX).is_some_and(|key| key.starts_with("notif") || key.starts_with("succe"))
    }

    /// The field of the calendar's ConfigMap that has the problem.
    pub(crate) fn calendar_path(&self) -> Option<&str> {
        let (ProblemKind::InvalidCalendar(field)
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

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { key, kind, mistake } = self;
        match kind {
            ProblemKind::Invalid | ProblemKind::Doubtful => write!(f, "{key}: {mistake}"),
            ProblemKind::Ignored | ProblemKind::Ineffective => write!(f, "{key} is ignored: {mistake}"),
            ProblemKind::InvalidCalendar(field)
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

/// A user's value in a message: quoted, and cut if it is long.
pub(super) fn quoted(text: &str) -> String {
    format!("{:?}", shortened(text.to_owned(), 80))
}
