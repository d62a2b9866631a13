//! [`ClusterText`]: a message that the cluster has written, which may quote a secret.
//!
//! An admission policy can quote a variable, a mount error its options, and a probe its URL. So `api/` and `cluster/`
//! decode every such message into this type, and all that is printed or copied from it is masked. It is masked when it
//! is first read, because most messages never are.

use std::fmt;
use std::ops::Deref;
use std::sync::OnceLock;

use super::event::{CUT, LONGEST_MESSAGE_BYTES};
use crate::mask::{MASKED, Mask};
use crate::util::pattern::whole_characters;
use crate::util::text::prefix;

/// How much is kept beyond the part that is shown, so that a secret at the cut is still recognized.
const BYTES_AFTER_CUT: usize = 400;
/// A shorter value is likely to be part of other words.
const SHORTEST_SECRET_BYTES: usize = 4;

/// A message that dereferences to its masked and shortened form. It has no `From`, so that each caller has to say
/// whose words they are.
#[derive(Clone)]
pub struct ClusterText(Source);

#[derive(Clone)]
enum Source {
    Own(Box<str>),
    Cluster(Box<Received>),
}

#[derive(Clone)]
struct Received {
    original: Box<str>,
    longest: usize,
    mask: Mask,
    masked: OnceLock<Box<str>>,
}

impl ClusterText {
    /// The words of the controller or of one of its libraries, which are shown as they are. A message of the cluster
    /// may be part of them only in its masked form.
    pub fn own_words(text: impl Into<Box<str>>) -> Self {
        Self(Source::Own(text.into()))
    }

    /// A message from the cluster. The first `longest` bytes of it are shown, with the built-in rules applied.
    pub(crate) fn received(message: &str, longest: usize) -> Self {
        if message.is_empty() {
            return Self::default();
        }
        let original = message[whole_characters(message, 0..longest + BYTES_AFTER_CUT)].into();
        let received = Received { original, longest, mask: Mask::default(), masked: OnceLock::new() };
        Self(Source::Cluster(Box::new(received)))
    }

    /// Also applies the administrator's patterns, which `mask` has.
    pub(crate) fn set_mask(&mut self, mask: &Mask) {
        if let Source::Cluster(received) = &mut self.0 {
            received.mask = mask.clone();
            received.masked.take();
        }
    }

    /// Masks `value` wherever the message has it, if that of a variable with this `name` counts as a secret.
    pub(crate) fn mask_variable(&mut self, name: &str, value: &str) {
        let Source::Cluster(received) = &mut self.0 else { return };
        if value.len() < SHORTEST_SECRET_BYTES || !received.original.contains(value) {
            return;
        }
        let assignment = format!("{name}={value}");
        if received.mask.apply(&assignment, &[]) != assignment {
            received.original = received.original.replace(value, MASKED).into();
            received.masked.take();
        }
    }

    /// The text as it came, to decide what kind of message it is. Nothing but the name of an object may be copied from
    /// it.
    pub(crate) fn unmasked(&self) -> &str {
        match &self.0 {
            Source::Own(text) => text,
            Source::Cluster(received) => &received.original,
        }
    }

    /// The text as `mask` shows it. `variables` are the names of those that the Pod fills from Secrets.
    pub(crate) fn masked_by(&self, mask: &Mask, variables: &[Box<str>]) -> String {
        let received = match &self.0 {
            Source::Own(text) => return text.to_string(),
            Source::Cluster(received) => received,
        };
        let Received { original, longest, .. } = &**received;
        if original.len() <= *longest {
            return mask.apply_to_message(original, original.len(), variables);
        }
        let shown = prefix(original, longest.saturating_sub(CUT.len()));
        mask.apply_to_message(original, shown.len(), variables) + CUT
    }

    /// Like [`Self::received`], with the largest size that any message keeps.
    pub(crate) fn received_whole(message: &str) -> Self {
        Self::received(message, LONGEST_MESSAGE_BYTES)
    }
}

impl Deref for ClusterText {
    type Target = str;

    fn deref(&self) -> &str {
        match &self.0 {
            Source::Own(text) => text,
            Source::Cluster(received) => received.masked.get_or_init(|| self.masked_by(&received.mask, &[]).into()),
        }
    }
}

impl Default for ClusterText {
    fn default() -> Self {
        Self(Source::Own(Box::default()))
    }
}

impl PartialEq for ClusterText {
    fn eq(&self, other: &Self) -> bool {
        self.unmasked() == other.unmasked()
    }
}

impl Eq for ClusterText {}

impl fmt::Display for ClusterText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&**self, f)
    }
}

impl fmt::Debug for ClusterText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&**self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_part_of_a_secret_at_the_cut_is_shown() {
        let message = "é cannot reach postgres://app:made-up-made-up@db/shop, or ACME-made-up-99 for that matter";
        let mask = Mask::new(&["ACME-[a-z-]+99".to_owned()]).0;
        for longest in 0..message.len() {
            let mut text = ClusterText::received(message, longest);
            text.set_mask(&mask);
            assert!(!text.contains("made") && text.ends_with("..."), "{longest}: {text}");
        }
    }

    #[test]
    fn only_the_text_for_classifying_has_the_secret() {
        let text = ClusterText::received_whole("denied: password=made-up-1");
        assert_eq!(format!("{text} {text:?} {}", &*text).matches("password=***").count(), 3);
        assert_eq!(text.unmasked(), "denied: password=made-up-1");
    }
}
