//! The adoption marks of a CronJob, and their values after `adopt` and `release`.
//!
//! A CronJob is adopted, which means run by this project's controller, when it has the label
//! `cronjob-controller.dev/managed=true` and `spec.startingDeadlineSeconds: 0`. That deadline keeps the built-in
//! controller from starting any run. The CronJob's real deadline, if it has one, is kept in an annotation.

use anyhow::Context;
use serde_json::{Value, json};

use crate::model::{Adoption, DEADLINE_ANNOTATION, HAND_BACK_ANNOTATION, Lapse, MANAGED_LABEL};
use crate::plan::{RunPolicy, is_policy_key};

/// The fields of a CronJob that `adopt`, `release` and `doctor` examine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Marks {
    /// The value of the `managed` label.
    label: Option<String>,
    /// `spec.startingDeadlineSeconds`.
    spec_deadline_s: Option<i64>,
    /// The annotation that holds the real deadline of an adopted CronJob.
    annotated_deadline: Option<String>,
    /// Whether the run history shows that it was adopted when it lost the label.
    has_lost_label: bool,
    /// Whether `release --hand-back-jobs` has begun to replace its Jobs, and has not finished.
    pub(crate) is_being_handed_back: bool,
    /// Keys of the annotations that only this controller applies.
    pub(crate) policies: Vec<String>,
    /// `managedBy` of the Job template.
    pub(crate) managed_by: Option<String>,
}

impl Marks {
    pub(crate) fn of(cronjob: &Value, lapse: Option<Lapse>) -> Self {
        let annotations = &cronjob["metadata"]["annotations"];
        let keys = annotations.as_object().into_iter().flat_map(|map| map.keys());
        Self {
            label: cronjob["metadata"]["labels"][MANAGED_LABEL].as_str().map(str::to_owned),
            spec_deadline_s: cronjob["spec"]["startingDeadlineSeconds"].as_i64(),
            annotated_deadline: annotations[DEADLINE_ANNOTATION].as_str().map(str::to_owned),
            has_lost_label: lapse == Some(Lapse::LostLabel),
            is_being_handed_back: annotations[HAND_BACK_ANNOTATION].is_string(),
            policies: keys.filter(|key| is_policy_key(key)).cloned().collect(),
            managed_by: cronjob["spec"]["jobTemplate"]["spec"]["managedBy"].as_str().map(str::to_owned),
        }
    }

    pub(crate) fn adoption(&self) -> Adoption {
        Adoption::of(self.label.as_deref(), self.spec_deadline_s)
    }

    /// Whether `spec.startingDeadlineSeconds` is 0 because of an adoption, rather than being the real deadline. This is
    /// also true if the label has been lost but the deadline annotation or the run history shows the adoption.
    pub(crate) fn has_placeholder_deadline(&self) -> bool {
        let was_adopted = self.annotated_deadline.is_some() || self.has_lost_label;
        self.adoption() == Adoption::Marked || self.spec_deadline_s == Some(0) && was_adopted
    }

    /// Why `adopt` skips the CronJob unless the user gives its name, or `None` if it does not.
    pub(crate) fn exclusion(&self) -> Option<String> {
        if self.label.as_deref() == Some("false") {
            return Some(format!("it has the label {MANAGED_LABEL}=false"));
        }
        let is_dormant = self.spec_deadline_s == Some(0) && !self.has_placeholder_deadline();
        is_dormant.then(|| "spec.startingDeadlineSeconds is 0, so the built-in controller never runs it".to_owned())
    }

    /// The real starting deadline. A value in the spec, other than the placeholder 0, takes precedence over the
    /// annotation: a manifest has set it, and the built-in controller applies it.
    pub(crate) fn deadline_s(&self) -> anyhow::Result<Option<i64>> {
        if self.spec_deadline_s.is_some() && !self.has_placeholder_deadline() {
            return Ok(self.spec_deadline_s);
        }
        let parse =
            |text| RunPolicy::parse_deadline_s(text).with_context(|| format!("annotation {DEADLINE_ANNOTATION}"));
        self.annotated_deadline.as_deref().map(parse).transpose()
    }

    /// The marks after `adopt`.
    pub(crate) fn adopted(&self) -> anyhow::Result<Self> {
        let annotated_deadline = self.deadline_s()?.map(|seconds| seconds.to_string());
        Ok(Self { label: Some("true".to_owned()), spec_deadline_s: Some(0), annotated_deadline, ..self.clone() })
    }

    /// The marks after `release`.
    pub(crate) fn released(&self) -> anyhow::Result<Self> {
        let label = self.label.clone().filter(|value| value != "true");
        Ok(Self { label, spec_deadline_s: self.deadline_s()?, annotated_deadline: None, ..self.clone() })
    }

    /// A merge patch that sets the label, the annotation and the deadline to these values, and removes those that are
    /// `None`.
    pub(crate) fn patch(&self) -> Value {
        json!({
            "metadata": {
                "labels": {MANAGED_LABEL: self.label},
                "annotations": {DEADLINE_ANNOTATION: self.annotated_deadline},
            },
            "spec": {"startingDeadlineSeconds": self.spec_deadline_s},
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marks(label: Option<&str>, spec_deadline_s: Option<i64>, annotation: Option<&str>) -> Marks {
        let (label, annotated_deadline) = (label.map(str::to_owned), annotation.map(str::to_owned));
        Marks { label, spec_deadline_s, annotated_deadline, ..Marks::default() }
    }

    #[test]
    fn release_undoes_adopt_and_both_can_be_repeated() {
        for deadline_s in [None, Some(0), Some(300)] {
            let original = marks(None, deadline_s, None);
            let adopted = original.adopted().unwrap();
            assert_eq!(adopted.adoption(), Adoption::Marked);
            assert_eq!(adopted.adopted().unwrap(), adopted);
            assert_eq!(adopted.released().unwrap(), original);
            assert_eq!(original.released().unwrap(), original);
        }
    }

    #[test]
    fn a_half_adopted_cronjob_keeps_its_real_deadline() {
        for (half, deadline_s) in [
            (marks(Some("true"), Some(60), Some("300")), Some(60)),
            (marks(Some("true"), None, Some("300")), Some(300)),
            (marks(Some("true"), None, None), None),
            (marks(None, Some(0), Some("300")), Some(300)),
        ] {
            assert_eq!(half.released().unwrap(), marks(None, deadline_s, None));
            assert_eq!(half.adopted().unwrap().deadline_s().unwrap(), deadline_s);
        }
    }
}
