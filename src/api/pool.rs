//! The label that marks the Jobs of a pool.

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::decode::{DecodeError, decode};
use super::job::decode_job_object;
use crate::model::{Flavor, JobObject, JobTemplate, POOL_LABEL};

/// The labels of a Job in `pool`. The API server gives a Job without labels those of its Pods, so it keeps them.
pub(super) fn labels_with_pool(template: &JobTemplate, pool: &str) -> Option<String> {
    let at = |json: &Option<Box<str>>, path: &str| -> Option<Map<String, Value>> {
        let json: Value = serde_json::from_str(json.as_deref()?).ok()?;
        json.pointer(path)?.as_object().filter(|labels| !labels.is_empty()).cloned()
    };
    let labels = at(&template.labels_json, "").or_else(|| at(&template.spec_json, "/template/metadata/labels"));
    let mut labels = labels.unwrap_or_default();
    labels.insert(POOL_LABEL.to_owned(), pool.into());
    serde_json::to_string(&labels).ok()
}

/// The query for one page of the Jobs of all pools.
pub(crate) fn pool_jobs_query(page: Option<&str>) -> String {
    let pairs = [("labelSelector", Some(POOL_LABEL)), ("limit", Some("500")), ("continue", page)];
    serde_urlencoded::to_string(pairs).unwrap_or_default()
}

/// The readable Jobs of a list, and the token of the next page.
pub(crate) fn decode_job_page(flavor: Flavor, text: &str) -> Result<(Vec<JobObject>, Option<String>), DecodeError> {
    #[derive(Deserialize)]
    struct List<'a> {
        metadata: Metadata,
        #[serde(borrow)]
        items: Option<Vec<&'a RawValue>>,
    }
    #[derive(Deserialize)]
    struct Metadata {
        #[serde(rename = "continue")]
        next: Option<String>,
    }
    let List { metadata, items } = decode("JobList", text)?;
    let jobs = items.into_iter().flatten().filter_map(|item| decode_job_object(flavor, item.get()).ok());
    Ok((jobs.collect(), metadata.next.filter(|token| !token.is_empty())))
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
