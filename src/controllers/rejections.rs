//! Emits a Warning event about a receiver that rejects notifications. It is recorded on the CronJob whose notification
//! was dropped last, where that CronJob's owner and `doctor` find it.

use crate::api::wire;
use crate::cluster::EventRecorder;
use crate::model::{EventContent, EventType, ObjectReference, REJECTED_REASON};
use crate::notify::Notifier;

/// `source.component` of the events.
const COMPONENT: &str = "cronjob-controller.dev/notifier";

pub(super) async fn run(notifier: Notifier, recorder: EventRecorder) {
    let report = notifier.report_rejections(|rejection| {
        let notification = &rejection.notification;
        let cronjob = ObjectReference {
            kind: "CronJob".into(),
            api_version: wire(notification.flavor).api_version.into(),
            namespace: (&*notification.cronjob.namespace).into(),
            name: (&*notification.cronjob.name).into(),
            uid: notification.uid.clone(),
            ..ObjectReference::default()
        };
        let (event_type, reason) = (EventType::Warning, REJECTED_REASON);
        let event = EventContent { event_type, reason, message: rejection.message(), due_minutes: None };
        recorder.record(COMPONENT, cronjob, event);
    });
    report.await;
}
