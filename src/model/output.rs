//! Limits on storing the output of a failed container, which is its termination message or an excerpt of its log. That
//! output may hold secrets.

use super::run::named;
use super::{Diagnosis, excerpt};

/// The annotation `keep-output`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum KeepOutput {
    #[default]
    Unset,
    /// The run history stores the output of the last failure.
    Yes,
    /// The output is not read, stored or sent. An invalid value of the annotation means this too.
    No,
}

named! {
    /// Why the log of a failed container gave no output. The names are stored in histories.
    UnreadLog {
        Forbidden "Forbidden",
        /// The Pod or the container was removed first.
        Gone "Gone",
        Empty "Empty",
        /// The kubelet was slow, or too many containers failed at once.
        Late "Late",
        /// Its last lines exceed the size limit.
        TooLong "TooLong",
        /// The API server or the kubelet responded with an error.
        Failed "Failed",
    }
}

impl UnreadLog {
    /// Completes the sentence "The log was not read, because".
    pub(crate) fn why(self) -> &'static str {
        match self {
            Self::Forbidden => "the permission to get pods/log is missing",
            Self::Gone => "its Pod or container was removed first",
            Self::Empty => "the container wrote nothing",
            Self::Late => "the kubelet was slow, or too many containers failed at once",
            Self::TooLong => "its last lines are too long",
            Self::Failed => "the API server could not get it from the kubelet",
        }
    }
}

/// How many bytes of output a run history stores for each run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OutputLimits {
    /// The limit for the last failure, and for a stuck run.
    pub(crate) last: usize,
    pub(crate) others: usize,
}

impl OutputLimits {
    pub(crate) const WHOLE_BYTES: usize = 1024;
    const SHORT_BYTES: usize = 200;

    /// `stores_all` is the flag `--store-termination-messages`.
    pub(crate) fn new(keep_output: KeepOutput, stores_all: bool) -> Self {
        let others = if stores_all { Self::SHORT_BYTES } else { 0 };
        match keep_output {
            KeepOutput::Unset => Self { last: others, others },
            KeepOutput::Yes => Self { last: Self::WHOLE_BYTES, others },
            KeepOutput::No => Self { last: 0, others: 0 },
        }
    }
}

impl Diagnosis {
    pub(crate) fn output_bytes(&self) -> usize {
        self.termination_message.as_ref().map_or(0, |text| text.len())
    }

    pub(crate) fn with_output_within(&self, bytes: usize) -> Self {
        let termination_message = self.termination_message.as_ref().and_then(|text| excerpt(text, bytes));
        Self { termination_message, ..self.clone() }
    }
}
