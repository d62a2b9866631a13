//! Finds out who has paused a CronJob, from `metadata.managedFields` and from the note that the command `pause` leaves.
//!
//! Another client can end the pause and begin a new one, without removing the note. So a note names the field manager
//! of its pause, and counts only while that manager owns the field.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::decode::Time;
use crate::model::{LengthenedPause, PAUSE_UNTIL_NOTE_ANNOTATION, Pause, SUSPEND_NOTE_ANNOTATION, WallTime};

/// A longer note was not written by `pause`.
const MAX_NOTE_BYTES: usize = 2048;

/// The JSON of a note. [`Pause`] documents its fields.
#[derive(Serialize, Deserialize)]
struct Note {
    #[serde(skip_serializing_if = "Option::is_none")]
    since: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    by: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<Arc<str>>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    selector: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    lengthened: Option<Lengthened>,
}

/// The JSON of a [`LengthenedPause`].
#[derive(Serialize, Deserialize)]
struct Lengthened {
    until: Box<str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<Box<str>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Object {
    metadata: Metadata,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Metadata {
    managed_fields: Vec<Manager>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Manager {
    manager: String,
    time: Option<WallTime>,
    fields_v1: Value,
}

/// The field that pauses a CronJob.
#[derive(Clone, Copy)]
pub(super) enum PauseField {
    Suspend,
    PauseUntil,
}

impl PauseField {
    pub(super) fn note_key(self) -> &'static str {
        match self {
            Self::Suspend => SUSPEND_NOTE_ANNOTATION,
            Self::PauseUntil => PAUSE_UNTIL_NOTE_ANNOTATION,
        }
    }

    fn is_owned_by(self, manager: &Manager) -> bool {
        let fields = &manager.fields_v1;
        match self {
            Self::Suspend => fields["f:spec"]["f:suspend"].is_object(),
            Self::PauseUntil => {
                fields["f:metadata"]["f:annotations"]["f:cronjob-controller.dev/pause-until"].is_object()
            }
        }
    }
}

/// The value of the annotation that describes `pause`.
pub(crate) fn encode_pause_note(pause: &Pause) -> String {
    let Pause { since, by, reason, is_by_selector, lengthened } = pause.clone();
    let lengthened = lengthened.map(|former| Lengthened { until: former.until, note: former.note });
    let note = Note { since: since.map(Time), by, reason, selector: is_by_selector, lengthened };
    serde_json::to_string(&note).unwrap_or_default()
}

/// The origin of the annotation `pause-until` of the CronJob `object`, even if that is suspended too.
pub(crate) fn decode_pause_until(object: &Value) -> Pause {
    let note = object["metadata"]["annotations"][PAUSE_UNTIL_NOTE_ANNOTATION].as_str();
    decode_pause(&object.to_string(), PauseField::PauseUntil, note)
}

/// The origin of `field` in the JSON `object` of a CronJob. `note` is the value of that field's note.
pub(super) fn decode_pause(object: &str, field: PauseField, note: Option<&str>) -> Pause {
    let mut owners = serde_json::from_str::<Object>(object).unwrap_or_default().metadata.managed_fields;
    owners.retain(|manager| field.is_owned_by(manager));
    let is_current =
        |note: &Note| owners.is_empty() || owners.iter().any(|owner| Some(&*owner.manager) == note.by.as_deref());
    let note = note.filter(|text| text.len() <= MAX_NOTE_BYTES).and_then(|text| serde_json::from_str(text).ok());
    // The time of an entry is that of its manager's last write, which is no earlier than the pause.
    let written_at = owners.iter().filter_map(|owner| owner.time).min();
    match note.filter(is_current) {
        Some(Note { since, by, reason, selector, lengthened }) => Pause {
            since: since.map(|time| time.0).or(written_at),
            by,
            reason: reason.filter(|reason| Pause::is_valid_reason(reason)),
            // Another manager that has set the field too wants the pause to last.
            is_by_selector: selector && owners.len() <= 1,
            lengthened: lengthened.map(|Lengthened { until, note }| LengthenedPause { until, note }.into()),
        },
        None => {
            Pause { since: written_at, by: owners.first().map(|owner| (*owner.manager).into()), ..Pause::default() }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const WRITTEN: &str = "2026-03-05T10:00:00Z";

    fn suspended_by(manager: &str, note: &str) -> Pause {
        let owner = json!({"manager": manager, "time": WRITTEN, "fieldsV1": {"f:spec": {"f:suspend": {}}}});
        let other = json!({"manager": "cli", "time": "2026-01-01T00:00:00Z", "fieldsV1": {"f:metadata": {}}});
        let object = json!({"metadata": {"managedFields": [other, owner]}});
        decode_pause(&object.to_string(), PauseField::Suspend, Some(note))
    }

    #[test]
    fn a_note_counts_only_while_its_manager_owns_the_field() {
        let note = r#"{"since":"2026-03-01T08:00:00Z","by":"cli","reason":"migration","selector":true}"#;
        let own = suspended_by("cli", note);
        assert_eq!((encode_pause_note(&own), own.is_by_selector), (note.to_owned(), true));
        let other = Pause { since: WRITTEN.parse().ok(), by: Some("kubectl-patch".into()), ..Pause::default() };
        assert_eq!(suspended_by("kubectl-patch", note), other);
    }

    #[test]
    fn a_freeze_that_another_manager_has_joined_needs_a_name_to_end() {
        let owners = ["cli", "argocd"].map(|name| json!({"manager": name, "fieldsV1": {"f:spec": {"f:suspend": {}}}}));
        let object = json!({"metadata": {"managedFields": owners}}).to_string();
        assert!(!decode_pause(&object, PauseField::Suspend, Some(r#"{"by":"cli","selector":true}"#)).is_by_selector);
    }

    #[test]
    fn an_edited_note_gives_no_reason_that_the_command_would_reject() {
        for reason in ["two\nlines", "\u{1b}[2J", &"x".repeat(201)] {
            assert_eq!(suspended_by("cli", &json!({"by": "cli", "reason": reason}).to_string()).reason, None);
        }
        assert_eq!(suspended_by("cli", "not JSON").by.as_deref(), Some("cli"));
    }
}
