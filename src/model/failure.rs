//! [`ApiFailure`]: a failed request to the API server, with the tests that decide whether to retry it.

use std::fmt;
use std::time::Duration;

use chrono::TimeDelta;

use super::ClusterText;

/// A request that did not succeed: either the API server returned a `metav1.Status`, or there was no usable response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ApiFailure {
    /// The HTTP status code, or 0 if there was no usable response. With 0, a write may or may not have been applied,
    /// unless it was [withheld](Self::withheld) or withdrawn.
    pub code: u16,
    /// `reason` of the Status, for example `NotFound`, `AlreadyExists`, `Conflict`; empty when the server gave none.
    pub reason: Box<str>,
    /// `message` of the Status, or the transport's error message.
    pub message: ClusterText,
    /// Whether `details.causes` holds `NamespaceTerminating`.
    pub namespace_terminating: bool,
    /// The delay that the API server asked for (`Retry-After`, `details.retryAfterSeconds`); see
    /// [`ApiFailure::wait_of`].
    pub retry_after: Option<Duration>,
}

/// A create can take effect this long after it was sent, because the API server gives its admission 34 s.
pub(crate) const LONGEST_ADMISSION: TimeDelta = TimeDelta::seconds(35);

/// The `reason` of a request that was not sent.
const WITHHELD: &str = "NotLeading";

/// The `reason` of a request that the controller no longer wants.
const WITHDRAWN: &str = "Withdrawn";

/// The `reason` of a response that cannot be decoded.
const UNREADABLE: &str = "UnreadableAnswer";

/// The cap on `Retry-After`. A mistaken value must not make a daily run be missed, nor keep a watch from reconnecting.
const LONGEST_RETRY_AFTER: Duration = Duration::from_secs(60);

/// The delay before a withheld write is retried. By then this process may be the leader again.
const WITHHELD_FOR: Duration = Duration::from_secs(1);

impl ApiFailure {
    /// A write that was not sent, because this process is not the leader.
    pub fn withheld() -> Self {
        Self {
            reason: WITHHELD.into(),
            message: ClusterText::own_words("not sent: this process is not the leader"),
            retry_after: Some(WITHHELD_FOR),
            ..Self::default()
        }
    }

    /// A request whose decision no longer stands, or that has made way for a run. That is no error: the object is
    /// reconciled again. Only a request that is safe to repeat is withdrawn after it was sent, and never a create.
    pub(crate) fn withdrawn() -> Self {
        Self {
            reason: WITHDRAWN.into(),
            message: ClusterText::own_words("the request was withdrawn"),
            ..Self::default()
        }
    }

    pub(crate) fn is_withdrawn(&self) -> bool {
        self.code == 0 && &*self.reason == WITHDRAWN
    }

    /// The delay for a `Retry-After` of `seconds`, capped at one minute.
    pub fn wait_of(seconds: u64) -> Duration {
        Duration::from_secs(seconds).min(LONGEST_RETRY_AFTER)
    }

    /// Whether the request was never sent; see [`ApiFailure::withheld`].
    pub fn is_withheld(&self) -> bool {
        self.code == 0 && &*self.reason == WITHHELD
    }

    /// A successful response that cannot be decoded, for the reason in `message`. A write may have been applied.
    pub fn unreadable(message: String) -> Self {
        Self { reason: UNREADABLE.into(), message: ClusterText::own_words(message), ..Self::default() }
    }

    /// A request could not be built, or its response is not from the API server.
    pub(crate) fn unusable(message: String) -> Self {
        Self { message: ClusterText::own_words(message), ..Self::default() }
    }

    /// There was no response that matches the request.
    pub fn no_answer() -> Self {
        Self { message: ClusterText::own_words("no response to this request"), ..Self::default() }
    }

    /// Whether the object exists but cannot be decoded; see [`ApiFailure::unreadable`].
    pub fn is_unreadable(&self) -> bool {
        self.code == 0 && &*self.reason == UNREADABLE
    }

    /// Whether the same request may succeed later. It will not if the object is gone, if an RBAC permission is missing,
    /// or if the request itself is invalid.
    pub fn is_retriable(&self) -> bool {
        !self.is_not_found() && !matches!(self.code, 400 | 403 | 405 | 406 | 413 | 415 | 422)
    }

    /// Whether the same request would fail again, for another reason than `NotFound`.
    pub(crate) fn is_permanent(&self) -> bool {
        !self.is_retriable() && !self.is_not_found()
    }

    /// Whether authorization, validation or admission rejected the request. That includes status 500, which the API
    /// server returns if it cannot call a webhook.
    pub(crate) fn is_rejection(&self) -> bool {
        self.is_permanent() || self.code == 500
    }

    /// The beginning and the end of the message. A validation error can quote a whole Pod template before its reason.
    pub(crate) fn brief(&self) -> String {
        const KEPT_CHARS: usize = 200;
        let starts = || self.message.char_indices().map(|(index, _)| index);
        match starts().nth(KEPT_CHARS).zip(starts().nth_back(KEPT_CHARS)).filter(|(head, tail)| head < tail) {
            Some((head, tail)) => format!("{} ... {}", &self.message[..head], &self.message[tail..]),
            None => self.message.to_string(),
        }
    }

    /// Whether the API server reports that the object does not exist. Status 404 alone is not enough, because a
    /// misrouted proxy returns it too.
    pub fn is_not_found(&self) -> bool {
        &*self.reason == "NotFound"
    }

    /// Whether an object of that name already exists.
    pub fn is_already_exists(&self) -> bool {
        &*self.reason == "AlreadyExists"
    }

    /// Whether the reason is `Conflict`, as when the request had an outdated resource version.
    pub fn is_conflict(&self) -> bool {
        &*self.reason == "Conflict"
    }

    /// Whether a deletion with a uid precondition found another object under the name, so the intended one is gone. The
    /// API server words this differently if only its storage layer notices it.
    pub fn is_other_uid(&self) -> bool {
        let names = |text: &str| self.message.unmasked().contains(text);
        self.is_conflict() && (names("UID in the precondition") || names("UID in precondition"))
    }

    /// Whether there was no usable response, so that a write may have been applied nevertheless.
    pub fn is_ambiguous(&self) -> bool {
        self.code == 0 && !self.is_withheld() && !self.is_withdrawn()
    }

    /// Whether a write may have succeeded nevertheless: there was no response, or the API server or a proxy
    /// timed out. An "Internal error", such as a webhook that cannot be called, occurs before the API server stores
    /// anything.
    pub fn may_have_been_applied(&self) -> bool {
        self.is_ambiguous() || self.code >= 500 && !self.message.unmasked().starts_with("Internal error occurred: ")
    }
}

impl fmt::Display for ApiFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ApiFailure {}
