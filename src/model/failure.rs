//! A failed call to the API server, as decisions see it.

use std::fmt;
use std::time::Duration;

/// A call that did not succeed: the server's `metav1.Status`, or no answer at all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ApiFailure {
    /// HTTP status code; 0 when no answer came (then the write may or may not have been applied, unless it was withheld).
    pub code: u16,
    /// `reason` of the Status, for example `NotFound`, `AlreadyExists`, `Conflict`; empty when the server gave none.
    pub reason: Box<str>,
    /// `message` of the Status, or what the transport said.
    pub message: Box<str>,
    /// Whether `details.causes` holds `NamespaceTerminating`.
    pub namespace_terminating: bool,
    /// How long the server asked us to wait (`Retry-After`, `details.retryAfterSeconds`); see [`ApiFailure::wait_of`].
    pub retry_after: Option<Duration>,
}

/// `reason` of what was not sent.
const WITHHELD: &str = "NotLeading";

/// `reason` of an answer that cannot be read.
const UNREADABLE: &str = "UnreadableAnswer";

/// Longest wait that the server may ask for: a mistaken `Retry-After` must not cost a day's run, nor make a watch deaf.
const LONGEST_WAIT: Duration = Duration::from_secs(60);

/// How long it takes until it is known whether this process leads again.
const WITHHELD_FOR: Duration = Duration::from_secs(1);

impl ApiFailure {
    /// A write that was not sent, since this process may not write now.
    pub fn withheld() -> Self {
        Self {
            reason: WITHHELD.into(),
            message: "not sent: this process is not the leader".into(),
            retry_after: Some(WITHHELD_FOR),
            ..Self::default()
        }
    }

    /// The wait that a server gets which asks for so many seconds.
    pub fn wait_of(seconds: u64) -> Duration {
        Duration::from_secs(seconds).min(LONGEST_WAIT)
    }

    /// It was never sent: see [`ApiFailure::withheld`].
    pub fn is_withheld(&self) -> bool {
        self.code == 0 && &*self.reason == WITHHELD
    }

    /// A good answer came that cannot be read; `message` says what is wrong with it. It leaves open what the server did.
    pub fn unreadable(message: String) -> Self {
        Self { reason: UNREADABLE.into(), message: message.into(), ..Self::default() }
    }

    /// A request could not be built, or its response is not from the API server.
    pub(crate) fn unusable(message: String) -> Self {
        Self { message: message.into(), ..Self::default() }
    }

    /// No answer came that fits the request.
    pub fn no_answer() -> Self {
        Self { message: "no response to this request".into(), ..Self::default() }
    }

    /// The object is there and cannot be read: see [`ApiFailure::unreadable`].
    pub fn is_unreadable(&self) -> bool {
        self.code == 0 && &*self.reason == UNREADABLE
    }

    /// The same request may well succeed a while later. Not if the object is gone, or if the server would not have it: it lacks a right,
    /// or is wrong in itself.
    pub fn is_retriable(&self) -> bool {
        !self.is_not_found() && !matches!(self.code, 400 | 403 | 405 | 406 | 413 | 415 | 422)
    }

    /// The object exists, and the same request would fail again.
    pub(crate) fn is_permanent(&self) -> bool {
        !self.is_retriable() && !self.is_not_found()
    }

    /// Authorization, validation or admission rejected the request. A webhook that cannot be called gives 500.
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

    /// The server says that the object does not exist. Code 404 alone does not say it: a misrouted proxy answers so, too.
    pub fn is_not_found(&self) -> bool {
        &*self.reason == "NotFound"
    }

    /// An object of that name exists.
    pub fn is_already_exists(&self) -> bool {
        &*self.reason == "AlreadyExists"
    }

    /// The resource version sent is not the current one.
    pub fn is_conflict(&self) -> bool {
        &*self.reason == "Conflict"
    }

    /// A deletion that names a uid found another object under the name: what it meant is gone. The server says it in other words if it
    /// finds that out only in its storage.
    pub fn is_other_uid(&self) -> bool {
        let names = |text: &str| self.message.contains(text);
        self.is_conflict() && (names("UID in the precondition") || names("UID in precondition"))
    }

    /// No answer came, so a write may have been applied all the same.
    pub fn is_ambiguous(&self) -> bool {
        self.code == 0 && !self.is_withheld()
    }

    /// Whether what was to be created may be there all the same: no answer came, or the server or a proxy gave up waiting. What the
    /// API server calls an internal error it met before it stored anything, such as a webhook that it cannot call.
    pub fn may_have_created(&self) -> bool {
        self.is_ambiguous() || self.code >= 500 && !self.message.starts_with("Internal error occurred: ")
    }
}

impl fmt::Display for ApiFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ApiFailure {}
