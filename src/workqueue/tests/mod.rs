//! Tests of the work queue, and the helpers that they share. Most are scenarios from client-go's tests, and run on
//! tokio's paused time.

mod base;
mod delays;
mod limiters;
mod metrics;

use std::time::Duration;

use futures::FutureExt;

use super::*;
use crate::clock::Clock;

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn queue<K: QueueKey + Send + 'static>() -> Queue<K> {
    Queue::new(Options::new(Clock::system()))
}

/// Takes the next key if one is ready, without waiting.
fn poll<K: QueueKey>(queue: &Queue<K>) -> Option<Guard<K>> {
    queue.get().now_or_never().flatten()
}

/// Takes every key that is ready, and marks each as done.
fn drain<K: QueueKey>(queue: &Queue<K>) -> Vec<K> {
    std::iter::from_fn(|| poll(queue).map(|guard| (*guard).clone())).collect()
}
