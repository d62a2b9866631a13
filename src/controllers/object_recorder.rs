//! Emits an event about an object: as a Kubernetes Event, to the in-process [`Observer`], and to the debug log.

use std::sync::Arc;

use super::{Deps, Observer};
use crate::clock::Clock;
use crate::cluster::EventRecorder;
use crate::mask::Mask;
use crate::model::{EventContent, EventType, ObjectKey, ObjectReference, Uid};

/// The events that quote a user's value. Its parser has applied only the built-in rules of masking, and not the patterns.
const QUOTING_REASONS: [&str; 5] =
    ["InvalidAnnotation", "IgnoredAnnotation", "AmbiguousAnnotation", "UnparseableSchedule", "UnreadableObject"];

/// Emits the events of one controller about objects of one kind. It is cheap to clone.
#[derive(Clone)]
pub(super) struct ObjectRecorder {
    /// The name of the controller.
    pub(super) controller: &'static str,
    /// `source.component` of the events.
    component: &'static str,
    api_version: &'static str,
    kind: &'static str,
    recorder: EventRecorder,
    clock: Clock,
    observer: Option<Arc<dyn Observer>>,
    mask: Mask,
}

impl ObjectRecorder {
    pub(super) fn new(
        controller: &'static str,
        component: &'static str,
        (api_version, kind): (&'static str, &'static str),
        deps: &Deps,
    ) -> Self {
        let (recorder, clock, observer) = (deps.recorder.clone(), deps.clock.clone(), deps.observer.clone());
        Self { controller, component, api_version, kind, recorder, clock, observer, mask: deps.api.mask().clone() }
    }

    /// Emits `event` on the object that has this key, uid and `resourceVersion`.
    pub(super) fn record(&self, key: &ObjectKey, uid: Uid, resource_version: Box<str>, mut event: EventContent) {
        if QUOTING_REASONS.contains(&event.reason)
            && let Some(masked) = self.mask.update(&event.message)
        {
            event.message = masked;
        }
        let EventContent { reason, message, .. } = &event;
        tracing::debug!(controller = self.controller, object = %key, reason, message, "event");
        if let Some(observer) = &self.observer {
            observer.on_event(self.controller, key, self.clock.wall(), &event);
        }
        let about = ObjectReference {
            kind: self.kind.into(),
            api_version: self.api_version.into(),
            namespace: (&*key.namespace).into(),
            name: (&*key.name).into(),
            uid,
            resource_version,
            field_path: Box::default(),
        };
        self.recorder.record(self.component, about, event);
    }

    /// Emits a Warning on an object that cannot be decoded. The upstream controllers have no such event, because their
    /// API clients never deliver these objects.
    pub(super) fn record_unreadable(&self, key: &ObjectKey, uid: Uid, error: String) {
        let (event_type, reason) = (EventType::Warning, "UnreadableObject");
        self.record(key, uid, Box::default(), EventContent { event_type, reason, message: error, due_minutes: None });
    }
}
