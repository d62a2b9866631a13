//! Adoption: how a user hands one CronJob to this controller while the built-in CronJob controller keeps running.
//!
//! An adopted CronJob has `spec.startingDeadlineSeconds: 0`, so the built-in controller finds every run too late and
//! starts none. A label shows that this is intended, and an annotation holds the real deadline.

use chrono::TimeDelta;

use super::WallTime;

/// The label that an adopted CronJob has, with the value `true`.
pub(crate) const MANAGED_LABEL: &str = "cronjob-controller.dev/managed";
/// Takes the place of `spec.startingDeadlineSeconds` in an adopted CronJob.
pub(crate) const DEADLINE_ANNOTATION: &str = "cronjob-controller.dev/starting-deadline-seconds";
/// Set on the Jobs that this controller creates while the built-in controller runs too.
pub(crate) const CREATED_BY_ANNOTATION: &str = "cronjob-controller.dev/created-by";
/// Set on a CronJob while `release --hand-back-jobs` replaces its Jobs. No run starts until it is removed.
pub(crate) const HAND_BACK_ANNOTATION: &str = "cronjob-controller.dev/hand-back";

/// `spec.managedBy` of our Job controller, unless it is given another name.
pub(crate) const JOB_CONTROLLER_NAME: &str = "cronjob-controller.dev/job-controller";

/// Which of the two signs of adoption a CronJob has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Adoption {
    /// Neither: the CronJob is not adopted.
    #[default]
    Unmarked,
    /// The label without `startingDeadlineSeconds: 0`: the built-in controller starts the runs.
    LabelOnly,
    /// `startingDeadlineSeconds: 0` without the label: no controller starts the runs.
    DeadlineOnly,
    /// Both: the CronJob is adopted.
    Marked,
}

impl Adoption {
    /// `label` is the value of [`MANAGED_LABEL`], and `deadline_s` is `spec.startingDeadlineSeconds`.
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

/// Why a CronJob depends on this controller without being served by it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Lapse {
    /// The installation only observes, as after `helm rollback`.
    OnlyObserved,
    /// The label is gone, and `spec.startingDeadlineSeconds` is still 0.
    LostLabel,
    /// The deadline is back in the spec, so the built-in controller starts the runs and ignores the policies.
    RestoredDeadline,
    /// A Job names our Job controller in `spec.managedBy`, and none is running it. The CronJob need not be adopted.
    StrandedJob,
}

impl Lapse {
    /// How long a lapse lasts before receivers are notified. A sync may change the fields in separate steps.
    pub(crate) const ANNOUNCED_AFTER: TimeDelta = TimeDelta::minutes(2);

    /// The `kubectl cron` command that ends it. It starts no run that a policy holds.
    pub(crate) fn repair(self) -> &'static str {
        match self {
            Self::OnlyObserved | Self::StrandedJob => "release --without-policies --hand-back-jobs",
            Self::LostLabel | Self::RestoredDeadline => "adopt",
        }
    }

    /// The repair of a stranded Job whose `spec.managedBy` is `manager`.
    pub(crate) fn repair_of_job(manager: &str) -> String {
        let repair = Self::StrandedJob.repair();
        if manager == JOB_CONTROLLER_NAME {
            return repair.to_owned();
        }
        format!("{repair} --job-controller-name={}", shlex::try_quote(manager).unwrap_or_default())
    }
}

/// A lapse as it is reported.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LapseReport {
    pub(crate) kind: Lapse,
    pub(crate) since: WallTime,
    /// [`Lapse::repair`], with any flag that this case needs.
    pub(crate) repair: String,
}
