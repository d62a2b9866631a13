//! Why a reconcile sends no notification yet.

/// The monitor checks these in order, and each keeps it from a later step than the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AlertHold {
    JobsNotSynced,
    Unconfirmed,
    Evidence,
    OutcomeNotFinal,
    NotStored,
}

impl AlertHold {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::JobsNotSynced => "the Job cache has not synced",
            Self::Unconfirmed => "the API server has not confirmed the cached objects",
            Self::Evidence => "Pods, events or logs are being read",
            Self::OutcomeNotFinal => "the outcome of a run can still change",
            Self::NotStored => "the incident is not stored in the history yet",
        }
    }
}
