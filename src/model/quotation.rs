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

/// Whether masking would change `value`. No message may then quote a part of it, because a secret is recognized by what
/// surrounds it.
pub(crate) fn has_secret(value: &str) -> bool {
    *ClusterText::received(value, value.len()) != *value
}

/// The `error` of a parser that may quote any part of `value`, masked.
pub(crate) fn masked_error(value: &str, error: impl ToString) -> String {
    if has_secret(value) { "it seems to hold a secret, so the details are left out".to_owned() } else { masked(error) }
}
