//! The errors for an invalid schedule or time zone name.
//!
//! The messages are exactly those of the upstream controllers, because they appear in events and in responses of the
//! API server, and operators search for them.

use thiserror::Error;

use super::quote::{quote, quote_in_duration};

/// Why a text is not a schedule. `Display` gives exactly the message of the upstream controllers.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ParseError {
    /// The text is empty.
    #[error("empty spec string")]
    Empty,
    /// No space follows a `TZ=` or `CRON_TZ=` prefix. The upstream parser panics on this, and Kubernetes reports the
    /// panic with this message.
    #[error("invalid schedule format: runtime error: slice bounds out of range [:-1]")]
    UnendedZonePrefix,
    /// The zone named by the prefix can't be loaded.
    #[error("provided bad location {name}: {cause}")]
    BadLocation {
        /// The name as written.
        name: String,
        /// Why it can't be loaded. This is not a `source`, because upstream's message includes it.
        cause: ZoneError,
    },
    /// The text starts with `@`, but is not a known descriptor such as `@daily`.
    #[error("unrecognized descriptor: {0}")]
    UnknownDescriptor(String),
    /// `@every` with a bad duration.
    #[error("failed to parse duration {text}: {cause}")]
    BadDuration {
        /// The whole descriptor.
        text: String,
        /// What is wrong with its duration. This is not a `source`, because upstream's message includes it.
        cause: DurationError,
    },
    /// More or fewer than five fields.
    #[error("expected exactly 5 fields, found {}: [{}]", .0.len(), .0.join(" "))]
    FieldCount(Vec<String>),
    /// One of the five fields is wrong.
    #[error(transparent)]
    Field(#[from] FieldError),
}

/// What is wrong with one comma-separated piece of a field; `piece` is always the piece as written.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum FieldError {
    /// Neither a number nor a name of this field.
    #[error("failed to parse int from {0}: strconv.Atoi: parsing {quoted}: invalid syntax", quoted = quote(.0))]
    NotANumber(String),
    /// A number of more than 64 bits.
    #[error("failed to parse int from {0}: strconv.Atoi: parsing {quoted}: value out of range", quoted = quote(.0))]
    NumberTooLarge(String),
    /// A step below zero.
    #[error("negative number ({number}) not allowed: {token}")]
    Negative {
        /// Its value.
        number: i64,
        /// The number as written.
        token: String,
    },
    /// More than one `-`.
    #[error("too many hyphens: {0}")]
    TooManyHyphens(String),
    /// More than one `/`.
    #[error("too many slashes: {0}")]
    TooManySlashes(String),
    /// The range begins below the field's least value.
    #[error("beginning of range ({start}) below minimum ({min}): {piece}")]
    BelowMinimum {
        /// First value of the range.
        start: u64,
        /// Least value of the field.
        min: u64,
        /// The piece of the field as written.
        piece: String,
    },
    /// The range ends above the field's greatest value.
    #[error("end of range ({end}) above maximum ({max}): {piece}")]
    AboveMaximum {
        /// Last value of the range.
        end: u64,
        /// Greatest value of the field.
        max: u64,
        /// The piece of the field as written.
        piece: String,
    },
    /// The range ends before it begins.
    #[error("beginning of range ({start}) beyond end of range ({end}): {piece}")]
    Reversed {
        /// First value of the range.
        start: u64,
        /// Last value of the range.
        end: u64,
        /// The piece of the field as written.
        piece: String,
    },
    /// A step of zero.
    #[error("step of range should be a positive number: {0}")]
    ZeroStep(String),
}

/// Why a text is not a duration (the form `1h30m` of `@every`).
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum DurationError {
    /// The syntax is wrong, or the nanoseconds do not fit into 63 bits.
    #[error("time: invalid duration {}", quote_in_duration(.0))]
    Invalid(String),
    /// A number without a unit.
    #[error("time: missing unit in duration {}", quote_in_duration(.0))]
    MissingUnit(String),
    /// A unit other than `ns us µs μs ms s m h`.
    #[error("time: unknown unit {} in duration {}", quote_in_duration(.unit), quote_in_duration(.text))]
    UnknownUnit {
        /// The unit as written.
        unit: String,
        /// The whole duration.
        text: String,
    },
}

/// Why a zone can't be loaded by its name.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ZoneError {
    /// Not a name of the IANA database (case matters).
    #[error("unknown time zone {0}")]
    Unknown(String),
    /// A name that contains `..` or starts with `/` or `\`.
    #[error("time: invalid location name")]
    InvalidName,
}
