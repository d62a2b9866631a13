//! Sends the write of a Job's status, and follows the Job while that write is queued.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::time::sleep;

use super::calls::Calls;
use super::shared::Shared;
use crate::api::decode_batch_job;
use crate::cluster::{Check, Ticket};
use crate::jobs::{BATCH_PERIOD, Call, QueuedStatus, with_ready_pods};
use crate::model::{ApiFailure, BatchJob, BatchJobSpec, Pod, RequestGroup};

/// The write of one status.
pub(super) struct StatusWrite<'a> {
    pub(super) shared: &'a Shared,
    pub(super) api: &'a Calls,
    pub(super) call: &'a Call,
    pub(super) queued: QueuedStatus<'a>,
    /// Whether the Job is still as the reconcile has found it.
    pub(super) is_unchanged: Check<'a>,
}

impl StatusWrite<'_> {
    /// Returns the written Job. The write is withdrawn if the status gets out of date before it is sent.
    pub(super) async fn send(self) -> Result<Arc<BatchJob>, ApiFailure> {
        let QueuedStatus { base, status } = self.queued;
        let is_first = base.status.uncounted.is_none();
        let is_sent = AtomicBool::new(false);
        let body = || {
            is_sent.store(true, Ordering::Relaxed);
            if is_first { with_ready_pods(status, &self.pods()) } else { status.clone() }
        };
        let is_bookkeeping = || self.is_bookkeeping();
        // No run starts while a leader stops, so it leaves the bookkeeping to the next one.
        let stands = || !(self.api.is_stopping() && self.is_bookkeeping());
        let ticket = self.api.ticket(self.call, None);
        let ticket = Ticket { check: Some(&stands), is_bookkeeping: Some(&is_bookkeeping), ..ticket };
        // A time-sensitive status waits this long only in an overload. Withdrawing it then makes the alerts of lost runs later.
        let may_be_replaced = status.active > 0 && self.api.group() == RequestGroup::Other;
        let received = tokio::select! {
            biased;
            written = self.api.write_status(ticket, base, body) => written?,
            () = self.outdated_before(&is_sent), if may_be_replaced => return Err(ApiFailure::withdrawn()),
        };
        received.decode(|text| {
            let job = decode_batch_job(text)?;
            // The cache holds only the fields that this controller implements (rule `unsupported-field-warns`).
            if is_first {
                self.shared.reporter.report_unsupported(&job, &BatchJobSpec::unsupported_fields(text.as_bytes()));
            }
            Ok(Arc::new(job))
        })
    }

    /// Returns once the status is out of date, unless the write `is_sent` by then.
    async fn outdated_before(&self, is_sent: &AtomicBool) {
        loop {
            sleep(BATCH_PERIOD).await;
            if !is_sent.load(Ordering::Relaxed) && self.queued.is_outdated(&self.pods()) {
                return;
            }
        }
    }

    /// Whether neither the Job nor any other run waits for this write.
    fn is_bookkeeping(&self) -> bool {
        let now = self.shared.clock.wall();
        let Some(job) = self.shared.jobs.cache.get(&self.queued.base.key) else { return false };
        (self.is_unchanged)()
            && self.queued.is_bookkeeping(&self.pods(), now)
            && self.shared.backlogs.end_can_wait(&job, now)
    }

    fn pods(&self) -> Vec<Arc<Pod>> {
        self.shared.pods.children(&self.queued.base.uid)
    }
}
