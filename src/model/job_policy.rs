//! The rules of a `batch/v1` Job's `spec.podFailurePolicy` and `spec.successPolicy`.

use super::ConditionStatus;

/// A rule of `spec.podFailurePolicy`: the first one that matches a failed Pod decides.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodFailureRule {
    /// `action`: what happens if the rule matches.
    pub action: PodFailureAction,
    /// `onExitCodes`.
    pub on_exit_codes: Option<ExitCodes>,
    /// `onPodConditions`; empty without any.
    pub on_pod_conditions: Vec<PodConditionPattern>,
}

/// `action` of a [`PodFailureRule`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PodFailureAction {
    /// The Job fails.
    FailJob,
    /// The index of the Pod fails.
    FailIndex,
    /// The failure does not count.
    Ignore,
    /// The failure counts, as without a policy.
    Count,
    /// A value that this controller does not know. The rule is skipped.
    Unknown,
}

/// `onExitCodes` of a [`PodFailureRule`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExitCodes {
    /// `containerName`; `None` means any container.
    pub container: Option<Box<str>>,
    /// `operator`.
    pub operator: ExitCodeOperator,
    /// `values`.
    pub values: Vec<i32>,
}

/// `operator` of [`ExitCodes`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitCodeOperator {
    /// The exit code is one of the values.
    In,
    /// The exit code is none of the values.
    NotIn,
    /// A value that this controller does not know. No exit code matches.
    Unknown,
}

/// An entry of `onPodConditions`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodConditionPattern {
    /// `type`.
    pub condition_type: Box<str>,
    /// `status`.
    pub status: ConditionStatus,
}

/// A rule of `spec.successPolicy`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SuccessRule {
    /// `succeededIndexes`, as text.
    pub succeeded_indexes: Option<Box<str>>,
    /// `succeededCount`.
    pub succeeded_count: Option<i32>,
}

impl ExitCodes {
    pub(crate) fn matches(&self, container: &str, code: i32) -> bool {
        let fits = match self.operator {
            ExitCodeOperator::In => self.values.contains(&code),
            ExitCodeOperator::NotIn => !self.values.contains(&code),
            ExitCodeOperator::Unknown => false,
        };
        code != 0 && fits && self.container.as_deref().is_none_or(|name| name == container)
    }
}
