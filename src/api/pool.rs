//! Adds the pool label to a new Job. A pool is a named limit on concurrent runs that several CronJobs share.

use serde_json::{Map, Value};

use crate::model::{JobTemplate, POOL_LABEL};

/// Returns the JSON of the labels for a Job in `pool`.
///
/// The API server copies the labels of the Pod template to a Job that has none. The pool label would prevent that, so
/// in this case they are copied here.
pub(super) fn labels_with_pool(template: &JobTemplate, pool: &str) -> Option<String> {
    let labels_at = |json: &Option<Box<str>>, path: &str| -> Option<Map<String, Value>> {
        let json: Value = serde_json::from_str(json.as_deref()?).ok()?;
        json.pointer(path)?.as_object().filter(|labels| !labels.is_empty()).cloned()
    };
    let labels =
        labels_at(&template.labels_json, "").or_else(|| labels_at(&template.spec_json, "/template/metadata/labels"));
    let mut labels = labels.unwrap_or_default();
    labels.insert(POOL_LABEL.to_owned(), pool.into());
    serde_json::to_string(&labels).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_keeps_the_labels_that_it_would_have_without_a_pool() {
        let spec_json = Some(r#"{"template":{"metadata":{"labels":{"app":"pod"}}}}"#.into());
        for (labels, app) in [(None, "pod"), (Some("{}"), "pod"), (Some(r#"{"app":"job"}"#), "job")] {
            let template = JobTemplate {
                labels_json: labels.map(Into::into),
                spec_json: spec_json.clone(),
                annotations_json: None,
            };
            assert_eq!(labels_with_pool(&template, "db").unwrap(), format!(r#"{{"app":"{app}","{POOL_LABEL}":"db"}}"#));
        }
    }
}
