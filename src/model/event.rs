//! What is told to users about an object: the content of a Kubernetes Event, before anybody gives it a name or sends it.

use super::{ObjectKey, Uid, WallTime};

/// A stored Event, as far as a diagnosis reads it.
#[derive(Debug)]
pub(crate) struct Event {
    pub(crate) key: ObjectKey,
    pub(crate) uid: Uid,
    pub(crate) resource_version: Box<str>,
    /// The object that it is about. For a Volcano PodGroup, that is its Job.
    pub(crate) object: Uid,
    pub(crate) object_kind: Box<str>,
    pub(crate) object_name: Box<str>,
    /// The container of a Pod.
    pub(crate) container: Option<Box<str>>,
    pub(crate) is_warning: bool,
    pub(crate) reason: String,
    pub(crate) message: String,
    pub(crate) count: u32,
    pub(crate) first: WallTime,
    pub(crate) last: WallTime,
}

/// `type` of an Event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EventType {
    /// Something expected.
    Normal,
    /// Something that an operator should look at.
    Warning,
}

impl EventType {
    /// The text of the API field.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Normal => "Normal",
            Self::Warning => "Warning",
        }
    }
}

/// One thing that happened to an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventContent {
    /// `type`.
    pub event_type: EventType,
    /// `reason`, the machine-readable word that users grep for.
    pub reason: &'static str,
    /// `message`, the sentence that users read.
    pub message: String,
    /// Unix minutes of the due instant it speaks of. Set where a repetition for the same instant must be recognised as said
    /// already: the Event is then named `<object>.<reason>.<minutes>` (and the group of a custom kind), also by the next leader.
    pub due_minutes: Option<i64>,
}

/// The longest message that is kept, in bytes: what a webhook says in refusing is told in full, but a server may quote megabytes of
/// what it refuses.
pub const LONGEST_MESSAGE_BYTES: usize = 16 * 1024;

/// Ends a message that was cut.
const CUT: &str = "...";

/// Cuts a message that has more bytes than `longest`, at the end of a character and with a sign that it went on.
pub fn shortened(mut message: String, longest: usize) -> String {
    if message.len() > longest {
        let end = (0..=longest.saturating_sub(CUT.len())).rev().find(|at| message.is_char_boundary(*at));
        message.truncate(end.unwrap_or_default());
        message.push_str(CUT);
        message.shrink_to_fit();
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_cut_at_a_character_and_shows_it() {
        let text = format!("{}é and more", "x".repeat(20));
        assert_eq!(shortened(text.clone(), 24), format!("{}...", "x".repeat(20)));
        assert_eq!(shortened(text.clone(), 25), format!("{}é...", "x".repeat(20)));
        assert_eq!(shortened(text.clone(), text.len()), text);
    }
}
