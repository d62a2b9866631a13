//! Reads the output of many failed containers with the user's own permissions, and remembers it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use rustc_hash::{FxHashMap, FxHashSet};
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use super::evidence::{CONCURRENT_LISTS, JOBS_PER_LIST};
use crate::client::{Client, Step};
use crate::diagnosis::FailedContainer;
use crate::mask::Mask;
use crate::model::{Flavor, JobObject, Uid, UnreadLog, WallTime};
use crate::query::{Evidence, Problem, read_log_end};

const CONCURRENT_LOGS: usize = 16;
/// A kubelet that hangs must leave time for the others.
const READ_TIMEOUT: Duration = Duration::from_secs(4);
/// How often a log is requested whose read fails for a passing reason.
const MOST_READS: u8 = 3;

#[derive(Clone)]
struct JobOutput {
    /// The attempt whose log was requested.
    container: Option<FailedContainer>,
    text: Result<Box<str>, UnreadLog>,
    reads: u8,
    /// Whether the Job had finished, and so gets no further attempt.
    is_last_attempt: bool,
}

impl JobOutput {
    fn needs_retry(&self) -> bool {
        matches!(self.text, Err(UnreadLog::Late | UnreadLog::Failed)) && self.reads < MOST_READS
    }
}

/// The outputs by the uid of their Job.
#[derive(Default)]
pub(crate) struct Outputs(Mutex<FxHashMap<Uid, JobOutput>>);

/// How far the reads have come.
#[derive(Default)]
pub(crate) struct ReadCounts {
    pub(crate) wanted: usize,
    pub(crate) found: usize,
    pub(crate) forbidden: usize,
    /// Those without a response, or with an error that may pass.
    pub(crate) open: usize,
}

/// What the reads of one call share.
struct Round<'a> {
    client: &'a Client,
    now: WallTime,
    step: Step,
    permits: Semaphore,
    /// The namespaces in which a read was forbidden. Further requests would only fill the audit log.
    forbidden: Mutex<FxHashSet<Arc<str>>>,
}

impl Outputs {
    /// Reads what is missing for `problems`, and forgets all else. If it is cancelled, what was read stays.
    pub(crate) async fn read(&self, client: &Client, problems: &[Problem], now: WallTime) {
        let missing = self.missing(problems);
        let step = client.progress.step("Reading logs", Some(missing.values().map(Vec::len).sum()));
        let round = Round { client, now, step, permits: Semaphore::new(CONCURRENT_LOGS), forbidden: Mutex::default() };
        let mut batches = Vec::new();
        for ((flavor, _), jobs) in &missing {
            batches.extend(jobs.chunks(JOBS_PER_LIST).map(|jobs| self.read_batch(&round, *flavor, jobs)));
        }
        stream::iter(batches).buffer_unordered(CONCURRENT_LISTS).collect().await
    }

    /// How many lists of Pods [`Self::read`] would request.
    pub(crate) fn lists_needed(&self, problems: &[Problem]) -> usize {
        self.missing(problems).values().map(|jobs| jobs.len().div_ceil(JOBS_PER_LIST)).sum()
    }

    fn missing<'a>(&self, problems: &'a [Problem]) -> BTreeMap<(Flavor, &'a str), Vec<&'a JobObject>> {
        let wanted: FxHashSet<&Uid> = problems.iter().filter_map(|it| it.job.as_ref()).map(|job| &job.uid).collect();
        let mut known = self.0.lock();
        known.retain(|uid, _| wanted.contains(uid));
        let mut missing: BTreeMap<_, Vec<&JobObject>> = BTreeMap::new();
        for problem in problems {
            let Some(job) = &problem.job else { continue };
            if known.get(&job.uid).is_none_or(|output| !output.is_last_attempt || output.needs_retry()) {
                missing.entry((problem.cronjob.flavor, &*job.key.namespace)).or_default().push(job);
            }
        }
        missing
    }

    async fn read_batch(&self, round: &Round<'_>, flavor: Flavor, jobs: &[&JobObject]) {
        let failure = match Evidence::of_pods(round.client, flavor, jobs).await {
            Ok(evidence) => {
                join_all(jobs.iter().map(|job| self.read_job(round, &evidence, job))).await;
                return;
            }
            Err(failure) => failure,
        };
        if failure.code == 403 {
            let output =
                JobOutput { container: None, text: Err(UnreadLog::Forbidden), reads: 0, is_last_attempt: true };
            self.0.lock().extend(jobs.iter().map(|job| (job.uid.clone(), output.clone())));
        }
        round.step.advance(jobs.len());
    }

    async fn read_job(&self, round: &Round<'_>, evidence: &Evidence, job: &JobObject) {
        let findings = evidence.findings(job, round.now);
        let container = findings.failed_container(job);
        let message = findings.cause.and_then(|cause| cause.termination_message);
        let known = self.0.lock().get(&job.uid).cloned();
        let mut output =
            JobOutput { container, text: Err(UnreadLog::Gone), reads: 0, is_last_attempt: job.finish.is_some() };
        if let Some(container) = &output.container {
            match known.filter(|known| known.container.as_ref().is_some_and(|read| read.is_same(container))) {
                Some(same) if !same.needs_retry() => (output.text, output.reads) = (same.text, same.reads),
                same => {
                    (output.text, output.reads) =
                        (round.read_log(container).await, same.map_or(1, |same| same.reads + 1))
                }
            }
        }
        if let (Err(UnreadLog::Gone | UnreadLog::Empty), Some(message)) = (&output.text, message) {
            output.text = Ok(message);
        }
        self.0.lock().insert(job.uid.clone(), output);
        round.step.advance(1);
    }

    /// Gives `problem` the output that was read for it. `mask` may be newer than that.
    pub(crate) fn fill(&self, problem: &mut Problem, mask: &Mask) {
        let Some(job) = &problem.job else { return };
        if let Some(JobOutput { text: Ok(text), .. }) = self.0.lock().get(&job.uid) {
            problem.output = Some(mask.update(text).map_or_else(|| text.clone(), Into::into));
        }
    }

    pub(crate) fn counts(&self, problems: &[Problem]) -> ReadCounts {
        let (known, mut counts) = (self.0.lock(), ReadCounts::default());
        for job in problems.iter().filter_map(|problem| problem.job.as_ref()) {
            counts.wanted += 1;
            match known.get(&job.uid).map(|output| &output.text) {
                Some(Ok(_)) => counts.found += 1,
                Some(Err(UnreadLog::Forbidden)) => counts.forbidden += 1,
                None | Some(Err(UnreadLog::Late | UnreadLog::Failed)) => counts.open += 1,
                Some(Err(_)) => {}
            }
        }
        counts
    }
}

impl Round<'_> {
    async fn read_log(&self, container: &FailedContainer) -> Result<Box<str>, UnreadLog> {
        let _permit = self.permits.acquire().await;
        if self.forbidden.lock().contains(&container.pod.namespace) {
            return Err(UnreadLog::Forbidden);
        }
        let body = read_log_end(&self.client.streams, container, READ_TIMEOUT).await;
        if body == Err(UnreadLog::Forbidden) {
            self.forbidden.lock().insert(container.pod.namespace.clone());
        }
        let (body, container, mask) = (body?, container.clone(), self.client.mask.clone());
        spawn_blocking(move || container.output_of(&body, &mask)).await.unwrap_or(Err(UnreadLog::Failed))
    }
}
