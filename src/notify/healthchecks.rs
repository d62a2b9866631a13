//! The `healthchecks` receiver type, which uses the slug URLs of the Healthchecks pinging API.
//!
//! Each CronJob has one *check* there. A ping, or check-in, sets the check to up, or to down if its path ends in
//! `/fail`. Healthchecks also sets a check to down when an expected ping does not arrive.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use chrono::TimeDelta;
use reqwest::Url;
use tokio::time::Instant;

use super::limits::PingLimit;
use super::protocol::{
    Batch, CONCURRENCY, DEFAULT_LIFETIME, Dispatcher, Protocol, incident_changes, is_incident_change,
};
use super::queue::Queue;
use super::state::DeliveryOutcome;
use super::text::{self, MessageContext};
use super::{ControllerNotice, FileError, Request, Response};
use crate::model::{Flavor, Kinds, Notification, NotificationKind, Recipient, WallTime};

/// Healthchecks records a check-in at its time of arrival, so a late success would count for a later run.
const MAX_CHECK_IN_AGE: TimeDelta = TimeDelta::minutes(5);

pub(super) struct Healthchecks;

/// The limit outlasts a leadership term, because it is that of the receiver.
impl Dispatcher for PingLimit {
    /// A check gets only its newest state, and waits while it is at its limit of pings.
    fn next_batches(&mut self, queue: &mut Queue, now: Instant, _wall: WallTime) -> Vec<Batch> {
        let mut batches = Vec::new();
        while batches.is_empty() {
            let round = queue.next(CONCURRENCY, now);
            if round.is_empty() {
                break;
            }
            for oldest in round {
                let outdated = queue.outdated_of(&oldest, is_outdated);
                queue.withdraw(&outdated);
                if outdated.iter().any(|withdrawn| withdrawn.key == oldest.key) {
                    continue;
                }
                match self.reached_until(&oldest, now) {
                    Some(until) => queue.hold(&oldest, until),
                    None => batches.push(Batch::Single { notification: oldest, encode: check_in }),
                }
            }
        }
        batches
    }

    fn admit(&mut self, notification: &Arc<Notification>, recipient: &Recipient, _now: Instant) -> bool {
        is_current(notification, recipient)
    }

    fn on_outcome(&mut self, batch: &Batch, outcome: DeliveryOutcome, _queue: &mut Queue, now: Instant) {
        if let (Batch::Single { notification, .. }, DeliveryOutcome::Sent) = (batch, outcome) {
            self.record(notification, now);
        }
    }
}

impl Protocol for Healthchecks {
    fn new_dispatcher(&self) -> Box<dyn Dispatcher> {
        Box::new(PingLimit::new())
    }

    /// Sends a log entry, which changes no check's state. `create=1` lets it succeed with any valid ping key.
    fn test_request(&self, sample: Notification, context: MessageContext) -> Request {
        let suffix = "/cronjob-controller-test/log?create=1";
        Request::new(&context.receiver.name, suffix, text::PLAIN, body(&sample, context))
    }

    /// The installation has no check here. Those of its CronJobs go down by themselves when their pings stop.
    fn notice_request(&self, _notice: &ControllerNotice, _context: MessageContext) -> Option<Request> {
        None
    }

    /// Each CronJob's slug is appended to the URL, so it must be that of the project. A UUID identifies a single check.
    fn check_url(&self, url: &Url, url_file: &Path) -> Result<(), FileError> {
        if url.path().split('/').any(is_uuid) { Err(FileError::UrlOfOneCheck(url_file.to_owned())) } else { Ok(()) }
    }

    /// A check would go down without its successes, so the subscription selects only among the problems.
    fn recipient(&self, name: Arc<str>, subscribed: Kinds) -> Recipient {
        use NotificationKind::{Dismissed, Recovered, Skipped, Succeeded};
        let problems = subscribed.iter().filter(|kind| kind.is_problem());
        let runs: Kinds = problems.chain([Recovered, Succeeded, Skipped]).collect();
        Recipient { runs, changes: incident_changes(runs).with(Dismissed), ..Recipient::of_nothing(name) }
    }

    /// 404 and 409 say that the CronJob's slug names no check, or several. Many CronJobs have none on purpose.
    fn blames_message(&self, response: &Response) -> bool {
        matches!(response.status, 400 | 404 | 409 | 413)
    }

    /// The check of a suspended CronJob would otherwise go down.
    fn takes_suspended_run(&self, age: TimeDelta) -> bool {
        age < MAX_CHECK_IN_AGE
    }

    fn lifetime(&self, notification: &Notification, now: WallTime) -> Duration {
        if !notification.kind.is_routine() {
            return DEFAULT_LIFETIME;
        }
        let age = (now - notification.time).max(TimeDelta::zero());
        (MAX_CHECK_IN_AGE - age).to_std().unwrap_or_default()
    }

    fn slug(&self, notification: &Notification) -> Option<String> {
        Some(slug(notification))
    }
}

/// Whether the ping agrees with the state that the check should show now. A change of the incident does. The
/// result of a single run may not, for example if an older run ends late, and neither may a dismissal. Only the kinds of problems that `recipient`
/// gets can make its check go down.
fn is_current(notification: &Notification, recipient: &Recipient) -> bool {
    let is_change = notification.to.is_some() && is_incident_change(notification.kind);
    let is_down = notification.open_problems.iter().any(|kind| recipient.changes.contains(kind));
    notification.may_check_in && (is_change || notification.kind.is_problem() == is_down)
}

/// Whether a `later` ping for the same CronJob replaces this one. A routine ping (a success or a skip) expires soon, so
/// it replaces only other routine pings.
fn is_outdated(notification: &Notification, later: Kinds) -> bool {
    later.iter().any(|new| !new.is_routine() || notification.kind.is_routine())
}

fn check_in(notification: &Notification, context: MessageContext) -> Request {
    let signal = if notification.kind.is_problem() { "/fail" } else { "" };
    let body = body(notification, context);
    Request::new(&context.receiver.name, &format!("/{}{signal}", slug(notification)), text::PLAIN, body)
}

fn body(notification: &Notification, context: MessageContext) -> String {
    format!("{}\n{}", text::summary(notification), text::description(notification, context))
}

/// The slug of the CronJob's check, at most 50 characters long. The hash keeps a tenant from choosing a name that
/// results in the slug of another CronJob.
pub(super) fn slug(notification: &Notification) -> String {
    let key = &notification.cronjob;
    let prefix = if notification.flavor == Flavor::Volcano { "volcano:" } else { "" };
    let hash = digest(&SHA256, format!("{prefix}{key}").as_bytes());
    let hash = hash.as_ref().iter().take(8).fold(0, |hash, byte| (hash << 8) | u64::from(*byte));
    let allowed = |c: char| if c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' { c } else { '_' };
    let readable: String = key.to_string().chars().map(allowed).take(33).collect();
    format!("{readable}-{hash:016x}")
}

fn is_uuid(text: &str) -> bool {
    text.split('-').map(str::len).eq([8, 4, 4, 4, 12]) && text.chars().all(|c| c.is_ascii_hexdigit() || c == '-')
}
