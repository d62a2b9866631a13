//! [`ReadLimit`], which keeps reads that no run needs from taking many request slots.

use std::sync::Arc;

use bytes::Bytes;
use dashmap::DashMap;
use tokio::sync::Semaphore;

use super::ApiRequest;
use super::api_client::Pending;
use crate::model::{ApiFailure, Class};
use crate::waits::Stage;

/// The limit for the whole process. It is low, so that hanging reads leave request slots for the runs even when the
/// client's concurrency is at its minimum.
const MOST_IN_FLIGHT: usize = 4;
/// The reads of one namespace that may be queued in the client or in flight. They leave a permit for the others.
const MOST_PER_NAMESPACE: usize = MOST_IN_FLIGHT - 1;

/// Limits some reads of all namespaces together. A read takes a shared permit only when its turn has come, so that the
/// backlog of one namespace does not hold up the reads of another.
pub(crate) struct ReadLimit {
    in_flight: Semaphore,
    namespaces: DashMap<Arc<str>, Arc<Semaphore>>,
}

impl Default for ReadLimit {
    fn default() -> Self {
        Self { in_flight: Semaphore::new(MOST_IN_FLIGHT), namespaces: DashMap::new() }
    }
}

impl ReadLimit {
    /// Once it is needed, the read competes with the creates. That includes its wait for the namespace's permit, or
    /// an overloaded namespace would get only a few reads a minute.
    pub(super) async fn send(&self, pending: Box<Pending<'_>>, read: ApiRequest) -> Result<Bytes, ApiFailure> {
        let name = pending.ticket.namespace.clone();
        pending.trace.enter(Stage::ReadLimit);
        let new = || Arc::new(Semaphore::new(MOST_PER_NAMESPACE));
        let namespace = self.namespaces.entry(name.clone()).or_insert_with(new).clone();
        let own_permit = namespace.acquire_owned().await;
        let response = self.send_in_turn(pending, read).await;
        drop(own_permit);
        self.namespaces.remove_if(&name, |_, namespace| Arc::strong_count(namespace) == 1);
        response
    }

    async fn send_in_turn(&self, pending: Box<Pending<'_>>, read: ApiRequest) -> Result<Bytes, ApiFailure> {
        let turn = pending.queue(false).await?;
        if let Ok(_permit) = self.in_flight.try_acquire() {
            return turn.send(read).await;
        }
        // The read has had its turn, so it does not queue again behind its namespace while it holds the permit.
        let mut pending = turn.give_up();
        pending.ticket = pending.ticket.promoted(Class::First);
        pending.trace.enter(Stage::ReadLimit);
        let _permit = self.in_flight.acquire().await;
        pending.queue(false).await?.send(read).await
    }
}
