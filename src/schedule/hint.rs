//! Advice for schedules written in another cron dialect. It is separate from the errors, whose texts match upstream.

use super::{FieldError, ParseError};

impl ParseError {
    /// How to correct the schedule, if the mistake is a common one.
    pub(crate) fn hint(&self) -> Option<&'static str> {
        match self {
            Self::Field(FieldError::AboveMaximum { end: 7, max: 6, .. }) => Some("write Sunday as 0 or `sun`"),
            Self::Field(FieldError::Reversed { .. }) => Some("a range cannot wrap around; write two, as in 22-23,0-2"),
            Self::Field(FieldError::NotANumber(token)) => extension(token),
            Self::FieldCount(fields) if matches!(fields.len(), 6 | 7) => Some("there is no field for seconds or years"),
            _ => None,
        }
    }
}

fn extension(token: &str) -> Option<&'static str> {
    match token.to_ascii_uppercase().trim_matches(|c: char| c.is_ascii_digit()) {
        "L" | "LW" => Some("`L` is not supported"),
        "W" => Some("`W` is not supported"),
        "H" | "H(" => Some("`H` is not supported"),
        rest => rest.ends_with('#').then_some("`#` is not supported"),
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
            assert!(hint(text).unwrap().contains(expected), "{text}");
        }
        assert_eq!(["0 0 * * 8", "0 0 * april *"].map(hint), [None; 2]);
    }
}
