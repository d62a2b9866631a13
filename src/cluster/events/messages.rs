//! Builds the message of an Event that combines many recorded events, such as `a; b; and 14 more`.
//!
//! Invariants
//! - The text lists whole messages, each once, in the order in which they were recorded. Once one does not fit, it and
//!   all later ones are only counted.
//! - A listed message stays listed when more are added, so a later text can overwrite an earlier one without loss.
//! - Including the [`COMBINED`] prefix, the text is no longer than [`MAX_MESSAGE_BYTES`].

use std::fmt;

use super::correlate::hash;
use super::wire::MAX_MESSAGE_BYTES;
use crate::model::shortened;

/// client-go's prefix for the message of a combined event.
pub(super) const COMBINED: &str = "(combined from similar events): ";
const SEPARATOR: &str = "; ";
/// The bytes available for listed messages. Space for the longest `and N more` is set aside, so that a growing count
/// never displaces a message.
const MAX_LISTED_BYTES: usize = MAX_MESSAGE_BYTES - COMBINED.len() - "; and 4294967295 more".len();
/// How many unlisted messages are remembered to detect duplicates. Beyond that, every occurrence is counted.
const MAX_UNLISTED_HASHES: usize = 128;

/// A set of distinct messages. They are listed while they fit, and the rest are counted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Messages {
    listed: Vec<Box<str>>,
    /// The hashes of the messages that did not fit.
    unlisted: Vec<u64>,
    /// The number of further messages that did not fit, for which no hash is kept.
    untracked: usize,
}

impl From<String> for Messages {
    fn from(message: String) -> Self {
        let mut messages = Self::default();
        messages.add(message);
        messages
    }
}

impl Messages {
    /// The messages that appear in the text.
    pub(super) fn listed(&self) -> impl Iterator<Item = &str> {
        self.listed.iter().map(AsRef::as_ref)
    }

    /// Adds a message, unless it is a duplicate.
    pub(super) fn add(&mut self, message: String) {
        let message = shortened(message, MAX_LISTED_BYTES);
        if self.listed().any(|listed| listed == message) {
            return;
        }
        let taken: usize = self.listed().map(|listed| listed.len() + SEPARATOR.len()).sum();
        if self.unlisted.is_empty() && taken + message.len() <= MAX_LISTED_BYTES {
            self.listed.push(message.into());
        } else {
            self.add_unlisted(hash(&message.as_str()));
        }
    }

    /// Adds all messages of a later set.
    pub(super) fn append(&mut self, later: Self) {
        later.listed.into_iter().for_each(|message| self.add(message.into()));
        for message_hash in later.unlisted {
            // A message that did not fit into `later` may already be listed here.
            if !self.listed().any(|listed| hash(&listed) == message_hash) {
                self.add_unlisted(message_hash);
            }
        }
        self.untracked = self.untracked.saturating_add(later.untracked);
    }

    fn add_unlisted(&mut self, message_hash: u64) {
        if self.unlisted.contains(&message_hash) {
            return;
        }
        if self.unlisted.len() < MAX_UNLISTED_HASHES {
            self.unlisted.push(message_hash);
        } else {
            self.untracked = self.untracked.saturating_add(1);
        }
    }
}

impl fmt::Display for Messages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.listed.join(SEPARATOR))?;
        match self.unlisted.len().saturating_add(self.untracked) {
            0 => Ok(()),
            more => write!(f, "{SEPARATOR}and {more} more"),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn collected(messages: impl IntoIterator<Item = String>) -> Messages {
        let mut collected = Messages::default();
        messages.into_iter().for_each(|message| collected.add(message));
        collected
    }

    #[test]
    fn each_message_is_listed_once_even_if_it_contains_the_separator() {
        let inputs = ["a; b", "a", "b", "a", "a; b"].map(str::to_owned);
        assert_eq!(collected(inputs).to_string(), "a; b; a; b");
    }

    #[test]
    fn messages_that_do_not_fit_are_counted_without_duplicates() {
        let inputs = || (0..50).map(|i| format!("Created pod: run-{i:020}"));
        let text = collected(inputs().chain(inputs())).to_string();
        let listed: Vec<_> = inputs().take(24).collect();
        assert_eq!(text, format!("{}; and 26 more", listed.join("; ")));
    }

    #[test]
    fn an_overlong_message_is_truncated_and_still_deduplicated() {
        let long = "é".repeat(1000);
        let text = collected([long.clone(), long, "x".to_owned()]).to_string();
        assert!(text.ends_with("é...; and 1 more"), "{text}");
        assert!(COMBINED.len() + text.len() <= MAX_MESSAGE_BYTES);
    }

    #[test]
    fn memory_is_bounded_for_thousands_of_messages() {
        let collected = collected((0..5000).map(|i| format!("{i:0100}")));
        assert_eq!((collected.listed.len(), collected.unlisted.len()), (9, MAX_UNLISTED_HASHES));
        assert!(collected.to_string().ends_with("; and 4991 more"));
    }

    proptest! {
        // There are at most 120 distinct messages, because the count is exact only up to `MAX_UNLISTED_HASHES`.
        #[test]
        fn the_first_messages_are_listed_and_the_rest_counted_however_they_are_batched(
            parts in proptest::collection::vec(proptest::collection::vec((0_usize..40, 1_usize..4), 1..30), 1..10)
        ) {
            let parts =
                parts.into_iter().map(|part| part.into_iter().map(|(i, length)| format!("{i}").repeat(length * 9)));
            let parts: Vec<Vec<String>> = parts.map(Iterator::collect).collect();
            let mut distinct: Vec<String> = Vec::new();
            let mut whole = Messages::default();
            for part in parts {
                let before: Vec<String> = whole.listed().map(str::to_owned).collect();
                for message in &part {
                    if !distinct.contains(message) {
                        distinct.push(message.clone());
                    }
                }
                whole.append(collected(part));
                let listed = distinct[..whole.listed.len()].join("; ");
                let expected = match distinct.len() - whole.listed.len() {
                    0 => listed,
                    more => format!("{listed}; and {more} more"),
                };
                prop_assert_eq!(whole.to_string(), expected);
                prop_assert!(whole.listed().take(before.len()).eq(before.iter().map(String::as_str)));
                prop_assert!(COMBINED.len() + whole.to_string().len() <= MAX_MESSAGE_BYTES);
            }
        }
    }
}
