//! Shortens the message with which an admission webhook has denied a Job or a Pod.

use super::ClusterText;

/// What Kyverno writes between the name of the denied object and its policies.
const POLICIES_FOLLOW: &str = " was blocked due to the following policies";

/// The name of the webhook and its reason as one line, if `message` reports a denial. The words before the reason are
/// left out. They would fill most of the space that a cause has, and they name the object, which differs in each run.
pub(crate) fn webhook_denial(message: &str) -> Option<String> {
    let (before, reason) = message.split_once("\" denied the request:")?;
    let (_, webhook) = before.rsplit_once("admission webhook \"")?;
    let reason = match reason.split_once(POLICIES_FOLLOW) {
        Some((_, policies)) => policies.trim_start_matches(':'),
        None => reason,
    };
    let words: Vec<&str> = reason.split_whitespace().collect();
    Some(format!("webhook {webhook}: {}", words.join(" ")))
}

impl ClusterText {
    /// Why a Job was not created: the webhook and its reason, or else the whole message.
    pub(crate) fn rejection(&self) -> String {
        webhook_denial(self).unwrap_or_else(|| self.to_string())
    }
}
