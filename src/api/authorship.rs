//! Finds our annotations that were written through `/status` (rule `status-annotations-ignored`).
//!
//! The status subresource of a `batch/v1` CronJob accepts annotations, so the permission to patch it could request a run
//! with any variables. It does not accept `metadata.managedFields`, which records the subresource of each write.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::plan::is_request_key;

/// The API server merges the oldest of more than ten updaters into this entry, whatever their subresource.
const MERGED_MANAGER: &str = "ancient-changes";

#[derive(Default, Deserialize)]
#[serde(default)]
struct Object {
    metadata: Authorship,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Authorship {
    managed_fields: Vec<Entry>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Entry {
    manager: String,
    subresource: String,
    fields_v1: Fields,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    #[serde(rename = "f:metadata")]
    metadata: MetadataFields,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct MetadataFields {
    #[serde(rename = "f:annotations")]
    annotations: BTreeMap<String, IgnoredAny>,
}

impl Authorship {
    pub(super) fn of(object: &str) -> Self {
        serde_json::from_str::<Object>(object).unwrap_or_default().metadata
    }

    /// A request needs proof that it was written to the object itself. A policy counts unless there is proof of the
    /// opposite, since ignoring one can start runs. Without `managedFields` there is no record, and everything counts.
    pub(super) fn trusts(&self, key: &str) -> bool {
        let field = format!("f:{key}");
        let owners = || self.managed_fields.iter().filter(|it| it.fields_v1.metadata.annotations.contains_key(&field));
        self.managed_fields.is_empty()
            || owners().any(|owner| owner.subresource.is_empty() && owner.manager != MERGED_MANAGER)
            || !is_request_key(key) && owners().all(|owner| owner.subresource.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_request_needs_an_owner_on_the_object_and_a_policy_must_have_none_on_the_status() {
        let (user, status, merged) = (("user", ""), ("user", "status"), (MERGED_MANAGER, ""));
        for (owners, expected) in [
            (&[user][..], [true, true]),
            (&[status], [false, false]),
            (&[status, user], [true, true]),
            (&[merged], [false, true]),
            (&[], [false, true]),
        ] {
            let trusted = ["cronjob-controller.dev/run.a", "cronjob-controller.dev/jitter"].map(|key| {
                let own = json!({"f:metadata": {"f:annotations": {format!("f:{key}"): {}}}});
                let entries =
                    owners.iter().map(|(name, sub)| json!({"manager": name, "subresource": sub, "fieldsV1": own}));
                let of_template = json!({"manager": "helm", "fieldsV1": {"f:spec": {"f:jobTemplate": own}}});
                let entries: Vec<_> = entries.chain([of_template]).collect();
                Authorship::of(&json!({"metadata": {"managedFields": entries}}).to_string()).trusts(key)
            });
            assert_eq!(trusted, expected, "{owners:?}");
        }
        assert!(Authorship::of("{}").trusts("cronjob-controller.dev/run.a"));
    }
}
