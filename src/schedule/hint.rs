//! Advice for a schedule that is invalid because it is written in another cron dialect. The advice is separate from the
//! parse errors, because their messages must match those of the upstream controllers.

use std::fmt;

use super::{FieldError, ParseError};

/// A feature of another cron dialect that `spec.schedule` does not support. `Display` gives the advice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hint {
    SundayAsSeven,
    WrappingRange,
    SecondsOrYear,
    /// `L`, `W` or `#`, which only the annotation `schedules` accepts.
    Extension(char),
    /// The `H` with which Jenkins spreads the start times of jobs.
    Hash,
}

impl ParseError {
    /// How to correct the schedule, if the mistake is a common one.
    pub(crate) fn hint(&self) -> Option<Hint> {
        match self {
            Self::Field(FieldError::AboveMaximum { end: 7, max: 6, .. }) => Some(Hint::SundayAsSeven),
            Self::Field(FieldError::Reversed { .. }) => Some(Hint::WrappingRange),
            Self::Field(FieldError::NotANumber(token)) => extension(token),
            Self::FieldCount(fields) if matches!(fields.len(), 6 | 7) => Some(Hint::SecondsOrYear),
            _ => None,
        }
    }
}

fn extension(token: &str) -> Option<Hint> {
    match token.to_ascii_uppercase().trim_matches(|c: char| c.is_ascii_digit()) {
        "L" | "LW" => Some(Hint::Extension('L')),
        "W" => Some(Hint::Extension('W')),
        "H" | "H(" => Some(Hint::Hash),
        rest => rest.ends_with('#').then_some(Hint::Extension('#')),
    }
}

impl fmt::Display for Hint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SundayAsSeven => f.write_str("write Sunday as 0 or `sun`"),
            Self::WrappingRange => f.write_str("a range cannot wrap around; write two, as in 22-23,0-2"),
            Self::SecondsOrYear => f.write_str("there is no field for seconds or years"),
            Self::Extension(letter) => write!(f, "`{letter}` is not supported"),
            Self::Hash => f.write_str("`H` is not supported"),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::schedule::Schedule;

    #[test]
    fn other_dialects_get_a_hint_and_typing_errors_get_none() {
        let hint = |text| Schedule::parse(text).unwrap_err().hint();
        for (text, expected) in [
            ("0 0 * * 1-7", "Sunday"),
            ("0 0 * * 5L", "`L`"),
            ("0 0 15W * *", "`W`"),
            ("0 0 * * fri#2", "`#`"),
            ("H(0-9) * * * *", "`H`"),
            ("0 22-2 * * *", "wrap"),
            ("0 0 0 * * ?", "seconds"),
        ] {
            assert!(hint(text).unwrap().to_string().contains(expected), "{text}");
        }
        assert_eq!(["0 0 * * 8", "0 0 * april *"].map(hint), [None; 2]);
    }
}
