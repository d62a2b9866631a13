//! Sends one request of a reconcile, and withdraws it if its decision no longer stands or it has expired.

use std::future::pending;
use std::time::Duration;

use tokio::time::sleep;

use super::shared::Shared;
use crate::cluster::{Check, Handover, SHORTEST_WAIT};
use crate::engine::StepContext;
use crate::model::{ApiFailure, ClusterText, CronJob, WallTime};
use crate::reconcile::{Expiry, Present, Priority, Reconcile, ReconcileRequest, ReconcileResponse};

/// Most responses arrive within this time, so the cache is rarely polled.
const CHECK_CACHE_EVERY: Duration = Duration::from_millis(250);
/// How long a request may still take after a message. The watch event of a write often precedes its response.
const AFTER_MESSAGE: Duration = Duration::from_secs(1);

impl Shared {
    /// Sends `request`, which `reconcile` has returned last.
    pub(super) async fn send(
        &self,
        reconcile: &Reconcile<'_>,
        request: &ReconcileRequest,
        handover: &Handover,
        engine: &StepContext,
    ) -> ReconcileResponse {
        let stands = || reconcile.stands(&self.present(reconcile));
        let priority = reconcile.priority();
        if !priority.is_urgent {
            // No run waits for this request, so another reconcile may take the worker.
            engine.give_way();
        } else if priority.frees_worker {
            engine.wait_without_worker();
        } else {
            engine.step_aside();
        }
        match priority.expiry {
            None => self.calls.perform(request, &priority, Some(&stands), handover).await,
            // Boxed, so that the timer does not enlarge the future of every reconcile.
            Some(expiry) => {
                let expired = self.expire(expiry, reconcile.cached(), engine);
                Box::pin(self.send_until(expired, request, &priority, &stands, handover)).await
            }
        }
    }

    async fn send_until(
        &self,
        expired: impl Future<Output = ApiFailure>,
        request: &ReconcileRequest,
        priority: &Priority,
        check: Check<'_>,
        handover: &Handover,
    ) -> ReconcileResponse {
        tokio::select! {
            biased;
            response = self.calls.perform(request, priority, Some(check), handover) => response,
            failure = expired => match request {
                ReconcileRequest::DeleteJob { .. } => ReconcileResponse::Deleted(Err(failure)),
                _ => ReconcileResponse::CronJob(Err(failure)),
            },
        }
    }

    fn present(&self, reconcile: &Reconcile<'_>) -> Present {
        Present {
            time: self.clock.wall(),
            cronjob: self.cronjobs.get(&reconcile.base().key),
            calendar: self.calendars.cached(reconcile.base()),
            is_stopping: self.calls.is_stopping(),
        }
    }

    /// Waits for `expiry`. `cached` is the CronJob that the reconcile began with.
    async fn expire(&self, expiry: Expiry, cached: &CronJob, engine: &StepContext) -> ApiFailure {
        match expiry {
            Expiry::At(time) => self.sleep_until(Some(time)).await,
            Expiry::NextMessage(latest) => {
                let after_message = async {
                    engine.next_message().await;
                    sleep(AFTER_MESSAGE).await;
                };
                tokio::select! {
                    biased;
                    () = self.sleep_until(latest) => {}
                    () = after_message => {}
                }
            }
            Expiry::NewVersion => {
                while self.is_cached(cached) {
                    sleep(CHECK_CACHE_EVERY).await;
                }
                let message = ClusterText::own_words("the watch has delivered another version");
                return ApiFailure { reason: "Conflict".into(), message, ..ApiFailure::default() };
            }
        }
        ApiFailure::withdrawn()
    }

    async fn sleep_until(&self, time: Option<WallTime>) {
        match time {
            Some(time) => sleep(self.clock.until(time).max(SHORTEST_WAIT)).await,
            None => pending().await,
        }
    }

    fn is_cached(&self, cronjob: &CronJob) -> bool {
        self.cronjobs.get(&cronjob.key).is_some_and(|current| current.resource_version == cronjob.resource_version)
    }
}
