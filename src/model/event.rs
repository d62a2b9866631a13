//! Kubernetes Events: those that are read to diagnose a run ([`StoredEvent`]), and the content of those that the
//! controllers emit ([`EventContent`]).

use super::{ClusterText, ObjectKey, Uid, WallTime};
use crate::util::text::prefix;

/// An Event that was read from the API server, reduced to the fields that a diagnosis needs.
#[derive(Debug)]
pub(crate) struct StoredEvent {
    pub(crate) key: ObjectKey,
    pub(crate) uid: Uid,
    pub(crate) resource_version: Box<str>,
    /// The uid of the involved object. For an Event about a Volcano PodGroup, it is the uid of the group's Job.
    pub(crate) object: Uid,
    pub(crate) object_kind: Box<str>,
    pub(crate) object_name: Box<str>,
    /// The container that the Event is about, if the involved object is a Pod.
    pub(crate) container: Option<Box<str>>,
    pub(crate) is_warning: bool,
    pub(crate) reason: String,
    pub(crate) message: ClusterText,
    pub(crate) count: u32,
    /// When the Event first occurred.
    pub(crate) first: WallTime,
    /// When the Event last occurred.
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

/// The content of an Event to emit, before the event recorder names and sends it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventContent {
    /// `type`.
    pub event_type: EventType,
    /// `reason`, the machine-readable word that users grep for.
    pub reason: &'static str,
    /// `message`, the sentence that users read.
    pub message: String,
    /// The scheduled time that the Event is about, in Unix minutes. It is set if the Event should be emitted only once
    /// for that time. The Event is then named `<object>.<reason>.<minutes>` (plus the API group for a custom kind), so
    /// that the next leader uses the same name.
    pub due_minutes: Option<i64>,
}

/// The longest message that is kept, in bytes. It is enough for a webhook's reason for rejecting a request, but the API
/// server may also quote megabytes of the rejected object.
pub(crate) const LONGEST_MESSAGE_BYTES: usize = 16 * 1024;

/// The suffix of a truncated message.
pub(super) const CUT: &str = "...";

/// Truncates a message of more than `longest` bytes at a character boundary, and appends `...`.
pub(crate) fn shortened(mut message: String, longest: usize) -> String {
    if message.len() > longest {
        message.truncate(prefix(&message, longest.saturating_sub(CUT.len())).len());
        message.push_str(CUT);
        message.shrink_to_fit();
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_message_is_cut_at_a_character_boundary_and_ends_with_dots() {
        let text = format!("{}é and more", "x".repeat(20));
        assert_eq!(shortened(text.clone(), 24), format!("{}...", "x".repeat(20)));
        assert_eq!(shortened(text.clone(), 25), format!("{}é...", "x".repeat(20)));
        assert_eq!(shortened(text.clone(), text.len()), text);
    }
}
