//! The timeline that `sandbox` prints: one readable line for each notification, and for each event that a controller
//! emits about a CronJob or a Job.
//!
//! A controller never blocks on the terminal, because the lines go through an unbounded channel to a single task that
//! prints them.

use chrono::SubsecRound;
use tokio::sync::mpsc;

use crate::controllers::Observer;
use crate::model::{EventContent, ObjectKey, WallTime};

/// Observes the controllers' events and queues a line for each.
#[derive(Clone)]
pub(super) struct Timeline(mpsc::UnboundedSender<String>);

/// Creates a timeline and the receiver of its lines, which is passed to [`print()`].
pub(super) fn timeline() -> (Timeline, mpsc::UnboundedReceiver<String>) {
    let (send, receive) = mpsc::unbounded_channel();
    (Timeline(send), receive)
}

/// Prints lines until the channel closes or standard output cannot be written.
pub(super) async fn print(mut lines: mpsc::UnboundedReceiver<String>) {
    while let Some(line) = lines.recv().await {
        if super::terminal::line(line).is_err() {
            return;
        }
    }
}

impl Timeline {
    /// Queues the line for a notification that would be sent to `receiver`.
    pub(super) fn on_message(&self, receiver: &str, at: WallTime, message: &str) {
        let _unread = self.0.send(columns(at, "notify", receiver, message));
    }
}

impl Observer for Timeline {
    fn on_event(&self, controller: &'static str, object: &ObjectKey, at: WallTime, event: &EventContent) {
        // Sending fails only if the printing task has ended because standard output is closed.
        let _unread = self.0.send(line(controller, object, at, event));
    }
}

fn line(controller: &'static str, object: &ObjectKey, at: WallTime, event: &EventContent) -> String {
    let api = match controller {
        "volcano-cronjob" => "volcano",
        "kubernetes-job" => "job",
        _ => "batch",
    };
    columns(at, api, &object.to_string(), &describe(event))
}

fn columns(at: WallTime, source: &str, name: &str, text: &str) -> String {
    let at = at.trunc_subsecs(0).format("%a %Y-%m-%d %H:%M:%S");
    format!("{at}  {source:<7}  {name:<24}  {text}")
}

/// Describes the event with a verb first, so that starts, ends and skips stand out. Any other event is shown as
/// `Reason: message`.
fn describe(event: &EventContent) -> String {
    let message = &*event.message;
    let name = |prefix: &str| message.strip_prefix(prefix).map(|rest| rest.trim_matches('"'));
    let verb = match event.reason {
        "SuccessfulCreate" => name("Created job ").map(|rest| {
            let job = rest.split_once(" for ").map_or(rest, |(job, _)| job);
            format!("started  {job}")
        }),
        "SawCompletedJob" => name("Saw completed job: ").map(|rest| {
            let rest = rest.trim_end_matches(" in active, remove");
            match rest.split_once(", condition: ") {
                Some((job, condition)) => format!("ended    {job} ({condition})"),
                None => format!("ended    {rest}"),
            }
        }),
        "SuccessfulDelete" => name("Deleted job ").map(|job| format!("deleted  {job}")),
        "JobAlreadyActive" | "ForbidConcurrent" => Some(format!("skipped  {message}")),
        "MissSchedule" => Some(format!("missed   {message}")),
        _ => None,
    };
    verb.unwrap_or_else(|| format!("{}: {message}", event.reason))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::EventType;
    use chrono::TimeZone;

    fn line_for(reason: &'static str, message: &str) -> String {
        let at = chrono::Utc.timestamp_millis_opt(1_772_359_200_104).unwrap();
        let event =
            EventContent { event_type: EventType::Normal, reason, message: message.to_owned(), due_minutes: None };
        line("kubernetes-cronjob", &ObjectKey::new("shop", "backup"), at, &event)
    }

    #[test]
    fn a_line_names_time_api_cronjob_and_what_happened() {
        assert_eq!(
            line_for("SuccessfulCreate", "Created job backup-1"),
            "Sun 2026-03-01 10:00:00  batch    shop/backup               started  backup-1"
        );
    }

    #[test]
    fn the_kubernetes_and_volcano_messages_get_the_same_verbs() {
        for (reason, message, end) in [
            ("SuccessfulCreate", "Created job b-1 for CronJob shop/backup", "started  b-1"),
            ("SawCompletedJob", "Saw completed job: b-1, condition: Failed", "ended    b-1 (Failed)"),
            ("SawCompletedJob", "Saw completed job: b-1 in active, remove", "ended    b-1"),
            ("SuccessfulDelete", "Deleted job \"b-1\"", "deleted  b-1"),
            ("SuccessfulDelete", "Deleted job b-1", "deleted  b-1"),
            ("FailedCreate", "Error creating job: no", "FailedCreate: Error creating job: no"),
        ] {
            assert!(line_for(reason, message).ends_with(end), "{reason}: {message}");
        }
    }
}
