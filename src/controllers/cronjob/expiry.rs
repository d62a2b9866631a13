//! Cancels a request once it is no longer useful: at a deadline, or when the watch delivers a newer version
//! of the CronJob.

use std::time::Duration;

use tokio::time::sleep;

use super::calls::SHORTEST_WAIT;
use super::shared::Shared;
use crate::model::{ApiFailure, CronJob};
use crate::reconcile::{Expiry, Priority, ReconcileRequest, ReconcileResponse};

/// Most responses arrive within this time, so the cache is rarely polled.
const CHECK_CACHE_EVERY: Duration = Duration::from_millis(250);

impl Shared {
    /// Sends `request`, and cancels it with a synthetic failure when `expiry` occurs. `cached` is the CronJob that the
    /// reconcile began with.
    pub(super) async fn perform_until(
        &self,
        expiry: Expiry,
        cached: &CronJob,
        priority: &Priority,
        request: &ReconcileRequest,
    ) -> ReconcileResponse {
        tokio::select! {
            biased;
            response = self.calls.perform(priority, request) => response,
            failure = self.expire(expiry, cached) => match request {
                ReconcileRequest::CreateJob(_) => ReconcileResponse::Job(Err(failure)),
                _ => ReconcileResponse::CronJob(Err(failure)),
            },
        }
    }

    async fn expire(&self, expiry: Expiry, cached: &CronJob) -> ApiFailure {
        match expiry {
            Expiry::At(time) => {
                sleep(self.clock.until(time).max(SHORTEST_WAIT)).await;
                ApiFailure::no_answer()
            }
            Expiry::NewVersion => {
                while self.is_cached(cached) {
                    sleep(CHECK_CACHE_EVERY).await;
                }
                let message = "the watch has delivered another version".into();
                ApiFailure { reason: "Conflict".into(), message, ..ApiFailure::default() }
            }
        }
    }

    fn is_cached(&self, cronjob: &CronJob) -> bool {
        self.cronjobs.get(&cronjob.key).is_some_and(|current| current.resource_version == cronjob.resource_version)
    }
}
