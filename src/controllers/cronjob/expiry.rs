//! Cancels a request whose response is no longer wanted.

use std::time::Duration;

use tokio::time::sleep;

use super::calls::SHORTEST_WAIT;
use super::shared::Shared;
use crate::model::{ApiFailure, CronJob};
use crate::reconcile::{Expiry, Priority, Request, Response};

/// Most responses come sooner, so the cache is rarely looked at.
const CHECK_CACHE_EVERY: Duration = Duration::from_millis(250);

impl Shared {
    /// `cached` is the CronJob that the reconcile began with.
    pub(super) async fn perform_until(
        &self,
        expiry: Expiry,
        cached: &CronJob,
        priority: &Priority,
        request: &Request,
    ) -> Response {
        tokio::select! {
            biased;
            response = self.calls.perform(priority, request) => response,
            failure = self.expire(expiry, cached) => Response::CronJob(Err(failure)),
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
