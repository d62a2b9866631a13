//! Messages for Slack's incoming webhooks.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::TimeDelta;
use serde_json::json;

use super::Request;
use super::text::{self, Audience};
use crate::escape;
use crate::lru::Lru;
use crate::model::{Kinds, Notification, NotificationKind, Uid, WallTime, excerpt};

const REPEAT_AFTER: TimeDelta = TimeDelta::hours(1);
/// A digest and a few retries take less, so a receiver that is up hears of every change.
const OUTDATED_AFTER: TimeDelta = TimeDelta::minutes(2);
/// With the cluster's name and the heading, a message stays within the 2,000 characters that Discord accepts.
const MAX_DETAIL_BYTES: usize = 1400;
const MAX_OUTPUT_BYTES: usize = 300;
const MAX_COUNTS_BYTES: usize = 350;
/// Up to this many notifications that do not fit wait for the next message. More are only counted.
const MAX_POSTPONED: usize = 20;

/// The last skip of each CronJob that was announced, with its cause.
pub(super) struct Skips(Lru<Uid, (WallTime, Option<String>)>);

impl Skips {
    pub(super) fn new(capacity: usize) -> Self {
        Self(Lru::new(capacity))
    }

    /// Whether it repeats a recent skip. Otherwise it is recorded.
    pub(super) fn repeats(&mut self, new: &Notification) -> bool {
        let last = self.0.remove(&new.uid).filter(|_| new.kind == NotificationKind::Skipped);
        let last = last.filter(|(time, cause)| *cause == new.cause && (new.time - *time).abs() < REPEAT_AFTER);
        if new.kind == NotificationKind::Skipped {
            self.0.get_or_put(new.uid.clone(), || last.clone().unwrap_or((new.time, new.cause.clone())));
        }
        last.is_some()
    }
}

/// Whether an old change of the incident is replaced by one of the `later` kinds.
pub(super) fn is_outdated(notification: &Notification, later: Kinds, now: WallTime) -> bool {
    use NotificationKind::{Behind, Recovered};
    let old = notification.kind;
    if old.is_routine() || now - notification.time < OUTDATED_AFTER {
        return false;
    }
    // Being behind is a condition of its own, and a recovery ends both.
    let replaces = |new: NotificationKind| new == Recovered || old == Recovered || (new == Behind) == (old == Behind);
    later.iter().any(|new| !new.is_routine() && replaces(new))
}

/// One message, and how many of the first `waiting` notifications it covers.
pub(super) fn digest(waiting: &[Arc<Notification>], audience: Audience) -> (Request, usize) {
    let (mut parts, mut bytes) = (Vec::new(), 0);
    for notification in waiting {
        let entry = entry(notification, audience);
        bytes += entry.len() + 2;
        if bytes > MAX_DETAIL_BYTES && !parts.is_empty() {
            break;
        }
        parts.push(entry);
    }
    let rest = &waiting[parts.len()..];
    let covered = if rest.len() > MAX_POSTPONED { waiting.len() } else { parts.len() };
    if covered > parts.len() {
        parts.push(counts(rest));
    }
    if covered > 1 {
        parts.insert(0, format!("*{covered} notifications*"));
    }
    (request(&parts.join("\n\n"), audience), covered)
}

pub(super) fn test(sample: &Notification, audience: Audience) -> Request {
    request(&entry(sample, audience), audience)
}

fn request(text: &str, audience: Audience) -> Request {
    let cluster = audience.cluster.map(|name| format!("Cluster {}\n", code(name, 100))).unwrap_or_default();
    let body = json!({"text": cluster + text, "unfurl_links": false, "unfurl_media": false});
    Request::new(&audience.receiver.name, "", text::JSON, body.to_string())
}

fn entry(notification: &Notification, audience: Audience) -> String {
    let Notification { flavor, cronjob, kind, cause, message, .. } = notification;
    let outcome = text::outcome(notification);
    let name = code(&cronjob.to_string(), 120);
    let cause = cause.as_ref().map(|cause| format!(": {}", code(cause, 100))).unwrap_or_default();
    let failures = text::failures(notification).map(|it| format!(" Failures in a row: {it}.")).unwrap_or_default();
    let mut lines = vec![
        format!("{} {name} *{}*{cause}", text::noun(*flavor), text::predicate(*kind)),
        format!("Scheduled time: {}. Outcome: {outcome}.{failures}", text::timestamp(notification.scheduled_time)),
    ];
    lines.extend(message.as_ref().map(|message| code(message, 450)));
    if let Some(output) = audience.termination_message(notification) {
        lines.extend(code_block(&output));
    }
    lines.push(format!("Next: {}", code(&notification.command, 200)));
    let (mut text, mut separator) = (lines.join("\n"), "\n");
    for link in audience.links(notification).iter().filter(|_| kind.is_problem()) {
        let link = format!("{separator}<{}|{}>", literal(&link.url), link.name);
        if text.len() + link.len() <= MAX_DETAIL_BYTES {
            (text, separator) = (text + &link, " · ");
        }
    }
    text
}

/// The largest groups by namespace, kind and cause.
fn counts(rest: &[Arc<Notification>]) -> String {
    let mut groups = BTreeMap::new();
    for one in rest {
        *groups.entry((&one.cronjob.namespace, one.kind.as_str(), &one.cause)).or_insert(0_usize) += 1;
    }
    let mut groups: Vec<_> = groups.into_iter().collect();
    groups.sort_by_key(|(_, count)| Reverse(*count));
    let (mut text, mut left) = (format!("*{} more:*", rest.len()), rest.len());
    for ((namespace, kind, cause), count) in groups {
        let cause = cause.as_ref().map(|cause| format!(": {}", code(cause, 100))).unwrap_or_default();
        let line = format!("\n{count} {kind} in {}{cause}", code(namespace, 63));
        if text.len() + line.len() > MAX_COUNTS_BYTES {
            text += &format!("\n{left} others");
            break;
        }
        text += &line;
        left -= count;
    }
    let filter = if rest.iter().any(|it| it.kind.is_problem()) { " --unhealthy" } else { "" };
    format!("{text}\nNext: `kubectl cron list --all-namespaces{filter}`")
}

fn code_block(output: &str) -> Option<String> {
    let text = excerpt(&literal(&escape::lines(output.trim_end())), MAX_OUTPUT_BYTES)?;
    Some(format!("```\n{text}\n```"))
}

fn code(text: &str, max_bytes: usize) -> String {
    format!("`{}`", text::start(&literal(&escape::line(&text::start(text, max_bytes))), max_bytes))
}

/// Slack reads `<…>` as a mention or a link, and has no escape for the backtick that would end a code span.
fn literal(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('`', "'")
}
