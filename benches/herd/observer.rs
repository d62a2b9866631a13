//! Who watches Jobs arrive, from outside: a watch of their metadata over a connection of its own. Frames are stamped when they
//! come and read when all is over, so that watching costs little while it counts.
#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "real time and real connections: nothing here repeats from a seed"
)]

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use cronjob_controller::clock::Clock;
use cronjob_controller::model::WallTime;
use indicatif::ProgressBar;
use kube::Client;
use serde::Deserialize;
use tokio::sync::watch;
use tokio_util::sync::DropGuard;

use super::watch::{METADATA, WHOLE, watch as listen};

const JOBS: &str = "/apis/batch/v1/jobs";
const ADDED: &[u8] = b"{\"type\":\"ADDED\"";
const COMPLETE: &[u8] = b"\"type\":\"Complete\"";
const SCHEDULED: &str = "batch.kubernetes.io/cronjob-scheduled-timestamp";

/// A Job as it was seen first.
#[derive(Clone, Debug)]
pub(crate) struct Arrival {
    /// The due instant that it says it is for.
    pub(crate) due: WallTime,
    pub(crate) seen: WallTime,
}

impl Arrival {
    /// Seconds from `since` until it was seen.
    pub(crate) fn after(&self, since: WallTime) -> f64 {
        self.seen.signed_duration_since(since).as_seconds_f64()
    }
}

/// Listens until it is dropped.
pub(crate) struct Observer {
    clock: Clock,
    frames: Arc<Mutex<Vec<(WallTime, Bytes)>>>,
    count: watch::Receiver<usize>,
    _stop: DropGuard,
}

impl Observer {
    /// Watches Jobs that come after now in namespaces whose names begin with one of `own`.
    pub(crate) async fn start(client: &Client, own: &[String]) -> anyhow::Result<Self> {
        Self::of_new(client, JOBS, own).await
    }

    /// The same for the collection at `path`.
    pub(crate) async fn of_new(client: &Client, path: &str, own: &[String]) -> anyhow::Result<Self> {
        let own: Vec<_> = own.iter().map(|name| format!("\"namespace\":\"{name}").into_bytes()).collect();
        let is_own = move |line: &[u8]| own.iter().any(|name| line.windows(name.len()).any(|part| part == name));
        Self::counting(client, path, METADATA, move |line| line.starts_with(ADDED) && is_own(line)).await
    }

    /// Watches Jobs that are complete after now.
    pub(crate) async fn of_ends(client: &Client) -> anyhow::Result<Self> {
        let mut ended = BTreeSet::new();
        let is_new = move |line: &[u8]| {
            line.windows(COMPLETE.len()).any(|part| part == COMPLETE)
                && serde_json::from_slice::<Frame>(line).is_ok_and(|frame| ended.insert(frame.object.metadata.name))
        };
        Self::counting(client, JOBS, WHOLE, is_new).await
    }

    /// Watches CronJobs that are written after now and have a history, each once.
    pub(crate) async fn of_histories(client: &Client) -> anyhow::Result<Self> {
        let mut stored = BTreeSet::new();
        let is_new = move |line: &[u8]| {
            let Ok(Frame { object: Object { metadata } }) = serde_json::from_slice(line) else { return false };
            metadata.annotations.contains_key("cronjob-controller.dev/history") && stored.insert(metadata.name)
        };
        Self::counting(client, "/apis/batch/v1/cronjobs", METADATA, is_new).await
    }

    async fn counting(
        client: &Client,
        path: &str,
        accept: &'static str,
        mut counts: impl FnMut(&[u8]) -> bool + Send + 'static,
    ) -> anyhow::Result<Self> {
        let (clock, frames) = (Clock::system(), Arc::<Mutex<Vec<_>>>::default());
        let (told, count) = watch::channel(0);
        let (into, stamp) = (frames.clone(), clock.clone());
        let take = move |whole: Bytes| {
            let now = stamp.wall();
            let lines = whole.split(|byte| *byte == b'\n').filter(|line| counts(line));
            let lines: Vec<_> = lines.map(|line| (now, whole.slice_ref(line))).collect();
            let mut frames = into.lock().unwrap_or_else(PoisonError::into_inner);
            frames.extend(lines);
            told.send_replace(frames.len());
        };
        let stop = listen(client, path, accept, take).await?;
        Ok(Self { clock, frames, count, _stop: stop })
    }

    /// Waits for `wanted` Jobs, at most `patience` from one to the next.
    pub(crate) async fn wait_for(
        &mut self,
        wanted: usize,
        patience: Duration,
        bar: &ProgressBar,
    ) -> anyhow::Result<()> {
        loop {
            let seen = *self.count.borrow_and_update();
            bar.set_position(seen as u64);
            if seen >= wanted {
                return Ok(());
            }
            let more = tokio::time::timeout(patience, self.count.changed()).await;
            let more = more.with_context(|| format!("{seen} of {wanted} objects came, then none for {patience:?}"))?;
            ensure!(more.is_ok(), "the watch ended after {seen} objects");
        }
    }

    /// All that were seen, in order.
    pub(crate) fn arrivals(&self) -> anyhow::Result<Vec<Arrival>> {
        let frames = self.frames.lock().unwrap_or_else(PoisonError::into_inner);
        frames.iter().map(|(seen, line)| read(*seen, line)).collect()
    }

    /// When each was seen, in order.
    pub(crate) fn seen(&self) -> Vec<WallTime> {
        let frames = self.frames.lock().unwrap_or_else(PoisonError::into_inner);
        frames.iter().map(|(seen, _)| *seen).collect()
    }

    pub(crate) fn clock(&self) -> &Clock {
        &self.clock
    }
}

#[derive(Deserialize)]
struct Frame {
    object: Object,
}

#[derive(Deserialize)]
struct Object {
    metadata: Metadata,
}

#[derive(Deserialize)]
struct Metadata {
    name: String,
    #[serde(default)]
    annotations: std::collections::BTreeMap<String, String>,
}

fn read(seen: WallTime, line: &[u8]) -> anyhow::Result<Arrival> {
    let Frame { object: Object { metadata } } = serde_json::from_slice(line)?;
    let due = metadata.annotations.get(SCHEDULED).context("a Job without the instant it is for")?;
    let due = chrono::DateTime::parse_from_rfc3339(due)?.to_utc();
    Ok(Arrival { due, seen })
}
