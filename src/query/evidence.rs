//! Events and Pods. They add detail about one CronJob, and no answer depends on their being there.

use std::cmp::Reverse;

use k8s_openapi::api::core::v1::{self as core, Pod};
use kube::api::ListParams;
use serde_json::Value;

use super::record::LONGEST_MESSAGE_BYTES;
use super::{JobRecord, Subject, pods};
use crate::client::{Client, collection};
use crate::model::{ApiFailure, Uid, WallTime, shortened};

/// The newest Jobs whose Pods are read.
const MOST_JOBS: usize = 20;

#[derive(Debug, Default)]
pub(crate) struct Evidence {
    /// Newest first.
    pub(super) events: Vec<Event>,
    /// Oldest first.
    pub(super) pods: Vec<Pod>,
    /// What could not be read.
    pub(super) failures: Vec<String>,
}

#[derive(Debug)]
pub(crate) struct Event {
    object: Uid,
    reason: String,
    pub(crate) message: String,
    first: WallTime,
    last: WallTime,
}

impl Event {
    pub(super) fn decode(event: &Value) -> Option<Self> {
        let time = |paths: &[&str]| paths.iter().find_map(|path| event.pointer(path)?.as_str()?.parse().ok());
        let first = time(&["/firstTimestamp", "/eventTime", "/metadata/creationTimestamp"])?;
        let message = event["message"].as_str()?.trim_start_matches("(combined from similar events): ");
        Some(Self {
            object: event["involvedObject"]["uid"].as_str()?.into(),
            reason: event["reason"].as_str()?.to_owned(),
            message: shortened(message.to_owned(), LONGEST_MESSAGE_BYTES),
            first,
            last: time(&["/series/lastObservedTime", "/lastTimestamp"]).unwrap_or(first),
        })
    }

    pub(super) fn overlaps(&self, from: WallTime, before: WallTime) -> bool {
        self.first < before && from <= self.last
    }
}

impl Evidence {
    pub(crate) async fn read(client: &Client, subject: &Subject) -> Self {
        let cronjob = &subject.cronjob;
        let mut jobs: Vec<_> = subject.jobs.iter().flatten().filter(|job| !job.succeeded).map(|job| &**job).collect();
        jobs.sort_by_key(|job| Reverse(job.creation_time));
        jobs.truncate(MOST_JOBS);
        let own = format!("involvedObject.uid={}", cronjob.uid);
        let selectors = [Some(&*own), (!jobs.is_empty()).then_some("involvedObject.kind=Job,type=Warning")];
        let events = read_events(client, &cronjob.key.namespace, selectors.into_iter().flatten().collect());
        let (events, pods) = futures::join!(events, pods::read(client, cronjob, &jobs));
        let failures = [("Events", events.as_ref().err()), ("Pods", pods.as_ref().err())].into_iter();
        let failures = failures.filter_map(|(what, failure)| Some(format!("{what} could not be read: {}", failure?)));
        Self { failures: failures.collect(), events: events.unwrap_or_default(), pods: pods.unwrap_or_default() }
    }

    pub(crate) fn events<'a>(&'a self, object: &'a Uid, reason: &'a str) -> impl Iterator<Item = &'a Event> {
        self.events.iter().filter(move |event| event.object == *object && event.reason == reason)
    }

    /// What is wrong with the Pods of `job`, or why it has none: a reason and a message.
    pub(super) fn problem_of(&self, job: &JobRecord) -> Option<(String, String)> {
        if let Some(event) = self.events(&job.uid, "FailedRemoveFinalizer").find(|_| job.finish.is_none()) {
            return Some((event.reason.clone(), event.message.clone()));
        }
        let mut pods = self.pods.iter().rev().filter(|pod| pods::belongs_to(pod, job)).peekable();
        if pods.peek().is_some() {
            return pods.find_map(pods::problem).map(|(reason, text)| (reason, shortened(text, LONGEST_MESSAGE_BYTES)));
        }
        let reasons = ["FailedCreate", "PodGroupPending"].into_iter().filter(|_| !job.succeeded);
        reasons
            .flat_map(|reason| self.events(&job.uid, reason))
            .next()
            .map(|it| (it.reason.clone(), it.message.clone()))
    }
}

async fn read_events(client: &Client, namespace: &str, selectors: Vec<&str>) -> Result<Vec<Event>, ApiFailure> {
    let (path, mut events) = (collection::<core::Event>(Some(namespace)), Vec::new());
    for selector in selectors {
        let visit = |text: &str| events.extend(serde_json::from_str(text).ok().as_ref().and_then(Event::decode));
        client.list_text(&path, &ListParams::default().fields(selector), visit).await?;
    }
    events.sort_by_key(|event| Reverse(event.last));
    Ok(events)
}
