//! The links from a run to log stores and runbooks.

use crate::api::pod_prefix;
use crate::model::{JobSpan, WallTime};
use crate::query::{CronJobSnapshot, Link, Links, Run};

impl CronJobSnapshot {
    pub(crate) fn links(&self, links: &Links, run: Option<&Run>, now: WallTime) -> Vec<Link> {
        links.of(&self.cronjob.key, run.and_then(|run| self.job_span(run)).as_ref(), now)
    }

    pub(crate) fn job_span(&self, run: &Run) -> Option<JobSpan> {
        let name = run.job_name.clone()?;
        let pod_prefix_len = pod_prefix(&self.cronjob.spec.template, &name).len();
        Some(JobSpan { name, pod_prefix_len, created: run.created(), ended: run.ended() })
    }
}
