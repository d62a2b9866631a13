//! Quotes what a user has written in an object, for a message about a mistake in it. Any value may be or hold a secret,
//! above all one that is in the wrong field.

use super::ClusterText;

/// `value` in quotes, masked, and then cut to `longest` bytes.
pub(crate) fn quoted(value: &str, longest: usize) -> String {
    format!("{:?}", &*ClusterText::received(value, longest))
}

/// The `error` of a parser that quotes its input, masked.
pub(crate) fn masked(error: impl ToString) -> String {
    ClusterText::received_whole(&error.to_string()).to_string()
}
