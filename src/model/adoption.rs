//! How a CronJob is handed to this controller while the built-in one keeps running.
//!
//! The built-in controller never finds a run within a starting deadline of 0 seconds. The label says that this is
//! intended, and the annotation holds the real deadline.

pub(crate) const MANAGED_LABEL: &str = "cronjob-controller.dev/managed";
pub(crate) const DEADLINE_ANNOTATION: &str = "cronjob-controller.dev/starting-deadline-seconds";
/// Set on the Jobs that this controller creates beside the built-in one.
pub(crate) const CREATED_BY_ANNOTATION: &str = "cronjob-controller.dev/created-by";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Adoption {
    #[default]
    Unmarked,
    /// The label without `startingDeadlineSeconds: 0`: the built-in controller starts the runs.
    LabelOnly,
    /// `startingDeadlineSeconds: 0` without the label: no controller starts the runs.
    DeadlineOnly,
    Marked,
}

impl Adoption {
    /// From the value of [`MANAGED_LABEL`] and `spec.startingDeadlineSeconds`.
    pub(crate) fn of(label: Option<&str>, deadline_s: Option<i64>) -> Self {
        match (label == Some("true"), deadline_s == Some(0)) {
            (false, false) => Self::Unmarked,
            (true, false) => Self::LabelOnly,
            (false, true) => Self::DeadlineOnly,
            (true, true) => Self::Marked,
        }
    }

    /// What is wrong with a half-adopted CronJob, and how to fix it.
    pub(crate) fn problem(self) -> Option<String> {
        match self {
            Self::Unmarked | Self::Marked => None,
            Self::LabelOnly => Some(format!(
                "The label {MANAGED_LABEL} has no effect and the built-in controller starts the runs. Set \
                 spec.startingDeadlineSeconds to 0 and put the deadline in the annotation {DEADLINE_ANNOTATION}"
            )),
            Self::DeadlineOnly => Some(format!(
                "No controller starts the runs, because spec.startingDeadlineSeconds is 0. Add the label \
                 {MANAGED_LABEL}=true or change the deadline"
            )),
        }
    }
}
