//! Check-ins with the slug URLs of the Healthchecks pinging API.

use ring::digest::{SHA256, digest};

use super::Request;
use super::text::{self, Audience};
use crate::model::{Flavor, Notification};

pub(super) fn check_in(notification: &Notification, audience: Audience) -> Request {
    let signal = if notification.kind.is_problem() { "/fail" } else { "" };
    let body = format!("{}\n{}", text::summary(notification), text::description(notification, audience));
    Request::new(&audience.receiver.name, &format!("/{}{signal}", slug(notification)), text::PLAIN, body)
}

/// A log entry changes no check's state, and `create` lets it succeed with any valid ping key.
pub(super) fn test(audience: Audience) -> Request {
    let suffix = "/cronjob-controller-test/log?create=1";
    Request::new(&audience.receiver.name, suffix, text::PLAIN, text::TEST_MESSAGE.to_owned())
}

/// At most 50 characters. The hash keeps a tenant from choosing a name that gives another CronJob's slug.
pub(super) fn slug(notification: &Notification) -> String {
    let key = &notification.cronjob;
    let prefix = if notification.flavor == Flavor::Volcano { "volcano:" } else { "" };
    let hash = digest(&SHA256, format!("{prefix}{key}").as_bytes());
    let hash = hash.as_ref().iter().take(8).fold(0, |hash, byte| (hash << 8) | u64::from(*byte));
    let allowed = |c: char| if c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' { c } else { '_' };
    let readable: String = key.to_string().chars().map(allowed).take(33).collect();
    format!("{readable}-{hash:016x}")
}
