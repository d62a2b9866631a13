//! Emits a Warning event about a receiver that notifications do not reach. It is recorded on the CronJob that was
//! affected last, where that CronJob's owner and `doctor` find it.

use crate::api::wire;
use crate::cluster::EventRecorder;
use crate::model::{EventContent, EventType, ObjectReference};
use crate::notify::Notifier;

/// `source.component` of the events.
const COMPONENT: &str = "cronjob-controller.dev/notifier";

pub(super) async fn run(notifier: Notifier, recorder: EventRecorder) {
    let report = notifier.report_faults(|notification, reason, message| {
        let cronjob = ObjectReference {
            kind: "CronJob".into(),
            api_version: wire(notification.flavor).api_version.into(),
            namespace: (&*notification.cronjob.namespace).into(),
            name: (&*notification.cronjob.name).into(),
            uid: notification.uid.clone(),
            ..ObjectReference::default()
        };
        let event = EventContent { event_type: EventType::Warning, reason, message, due_minutes: None };
        recorder.record(COMPONENT, cronjob, event);
    });
    report.await;
}
