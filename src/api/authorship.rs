//! Detects which of this controller's annotations on a CronJob were written through `/status`, so that they can be
//! ignored (`status-annotations-ignored` in `docs/parity.md`).
//!
//! The status subresource of a `batch/v1` CronJob accepts changes to annotations. A user who may patch only the status
//! could therefore request a run with any environment variables. The subresource does not accept changes to
//! `metadata.managedFields`, which records the subresource of each write.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::plan::is_request_key;

/// If an object has more than ten `Update` entries in `managedFields`, the API server merges the oldest into an entry
/// with this manager, whatever their subresource was.
const MERGED_MANAGER: &str = "ancient-changes";

#[derive(Default, Deserialize)]
#[serde(default)]
struct Object {
    metadata: Authorship,
}

/// The `metadata.managedFields` of an object, reduced to which manager wrote which annotation through which
/// subresource.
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

    /// Whether the annotation `key` should take effect.
    ///
    /// An annotation that requests a run needs proof that it was written to the main resource. Any other annotation is
    /// trusted even without that proof, unless one of its managers wrote it through a subresource, because ignoring a
    /// policy can start runs. An object without `managedFields` has no record of its writers, so all its annotations
    /// are trusted.
    pub(super) fn trusts(&self, key: &str) -> bool {
        let field = format!("f:{key}");
        let owners =
            || self.managed_fields.iter().filter(|entry| entry.fields_v1.metadata.annotations.contains_key(&field));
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
    fn a_request_needs_a_manager_on_the_main_resource_and_a_policy_is_ignored_only_if_from_the_status() {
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
