//! Sends the write of a Job's status, and withdraws it if it gets out of date in the queue.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::time::sleep;

use super::calls::Calls;
use super::shared::Shared;
use crate::api::decode_batch_job;
use crate::cluster::Ticket;
use crate::jobs::{BATCH_PERIOD, is_outdated, with_ready_pods};
use crate::model::{ApiFailure, BatchJob, BatchJobSpec, BatchJobStatus, RequestGroup};

impl Shared {
    /// Writes `status` to the Job `base`, and returns the written Job.
    pub(super) async fn write_status(
        &self,
        api: &Calls,
        ticket: Ticket<'_>,
        base: &BatchJob,
        status: &BatchJobStatus,
    ) -> Result<Arc<BatchJob>, ApiFailure> {
        let is_first = base.status.uncounted.is_none();
        let is_sent = AtomicBool::new(false);
        let body = || {
            is_sent.store(true, Ordering::Relaxed);
            if is_first { with_ready_pods(status, &self.pods.children(&base.uid)) } else { status.clone() }
        };
        let outdated = async {
            loop {
                sleep(BATCH_PERIOD).await;
                if !is_sent.load(Ordering::Relaxed) && is_outdated(&base.status, status, &self.pods.children(&base.uid))
                {
                    return;
                }
            }
        };
        // A time-sensitive status waits this long only in an overload. Withdrawing it then makes the alerts of lost runs later.
        let may_be_withdrawn = status.active > 0 && api.group() == RequestGroup::Other;
        let received = tokio::select! {
            biased;
            written = api.write_status(ticket, base, body) => written?,
            () = outdated, if may_be_withdrawn => return Err(ApiFailure::withdrawn()),
        };
        received.decode(|text| {
            let job = decode_batch_job(text)?;
            // The cache holds only the fields that this controller implements (rule `unsupported-field-warns`).
            if is_first {
                self.reporter.report_unsupported(&job, &BatchJobSpec::unsupported_fields(text.as_bytes()));
            }
            Ok(Arc::new(job))
        })
    }
}
