//! The actor of one Job: its memory between steps, and the loop that drives a step.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use chrono::{SubsecRound, TimeDelta};
use futures::StreamExt;
use futures::stream::FuturesUnordered;

use super::calls::Calls;
use super::shared::Shared;
use crate::api::decode_batch_job;
use crate::controllers::backlogs::Pending;
use crate::controllers::term::Renewable;
use crate::engine::{Next, Reconciler, Retry, StepContext, Supervisor, Wake, stable_hash};
use crate::jobs::{self, Answer, BATCH_PERIOD, Call, Memory, Outcome, Step, StepError, deadline, with_ready_pods};
use crate::model::{BatchJob, BatchJobSpec, ObjectKey, WallTime};

/// All Jobs that are ours, as the engine sees them.
pub(super) struct BatchJobs {
    pub(super) shared: Arc<Shared>,
    /// When these actors took over from another leader, if they did.
    pub(super) taken_over: OnceLock<WallTime>,
}

/// Asks for a reconcile of a Job.
pub(super) struct Message {
    pub(super) wake: Wake,
    /// Its entry in the backlog of the Job's CronJob, while it waits for a worker.
    pub(super) pending: Option<Box<Pending>>,
}

impl From<Wake> for Message {
    fn from(wake: Wake) -> Self {
        Self { wake, pending: None }
    }
}

impl BatchJobs {
    /// Drives one step of `job` to its end, saying what there is to say as it comes.
    async fn drive(&self, job: &Arc<BatchJob>, memory: &mut Memory, api: &Calls, context: &StepContext) -> Outcome {
        let mut step = Step::begin(&self.shared.mandate, job.clone(), &self.shared.pods, memory, context.now);
        loop {
            match step.advance() {
                jobs::Next::Calls(calls) => {
                    self.shared.reporter.report_events(job, step.take_events());
                    // A status write queues behind every create. If it kept its worker, other Jobs could not even
                    // queue their Pods.
                    if matches!(calls[..], [Call::PatchStatus { .. }]) {
                        context.give_way();
                    }
                    self.perform_all(api, &calls, &mut step).await;
                }
                jobs::Next::Done(mut outcome) => {
                    self.shared.reporter.report_events(job, std::mem::take(&mut outcome.events));
                    return *outcome;
                }
            }
        }
    }

    /// Sends all calls of a batch at once. The step learns of each answer as it comes, so that one cut off here knows what was done.
    async fn perform_all(&self, api: &Calls, calls: &[Call], step: &mut Step<'_>) {
        let sent = |(place, call)| async move { (place, self.perform(api, call).await) };
        let mut answers: FuturesUnordered<_> = calls.iter().enumerate().map(sent).collect();
        while let Some((place, answer)) = answers.next().await {
            step.answer(place, answer);
        }
    }

    /// Sends one call. The cache holds only the fields we implement, so the response to a Job's first status write is
    /// checked for others (rule `unsupported-field-warns`).
    async fn perform(&self, api: &Calls, call: &Call) -> Answer {
        match call {
            Call::PatchStatus { base, status } if base.status.uncounted.is_none() => {
                let status = || with_ready_pods(status, &self.shared.pods.children(&base.uid));
                let decode = |text: &str| {
                    let job = decode_batch_job(text)?;
                    self.shared.reporter.report_unsupported(&job, &BatchJobSpec::unsupported_fields(text.as_bytes()));
                    Ok(Arc::new(job))
                };
                Answer::Job(api.write_status(base, status).await.and_then(|it| it.decode(decode)))
            }
            _ => api.perform(call).await,
        }
    }
}

impl Renewable for BatchJobs {
    fn renewed(&self) -> Self {
        Self { shared: self.shared.clone(), taken_over: OnceLock::new() }
    }

    fn refill(&self, _last: &Supervisor<Self>, next: &Supervisor<Self>) {
        let Shared { jobs, mandate, .. } = &*self.shared;
        for job in jobs.list().into_iter().filter(|job| mandate.covers(job) && !job.finished()) {
            next.send_existing(job.key.clone(), Wake::Listed.into(), |key| jobs.get(key).is_some());
        }
    }

    /// If our clock is behind the server's, its newest Job shows that it is later.
    fn on_take_over(&self) {
        let created = self.shared.jobs.list().into_iter().filter_map(|job| job.creation_time);
        self.taken_over.get_or_init(|| created.fold(self.shared.clock.wall(), WallTime::max));
    }
}

impl Reconciler for BatchJobs {
    type Key = ObjectKey;
    type Message = Message;
    /// The entry of the next reconcile, which takes it out.
    type Mailbox = Mutex<Option<Box<Pending>>>;
    type Mail = Option<Box<Pending>>;
    type State = Memory;

    fn tenant(key: &ObjectKey) -> u64 {
        stable_hash(&*key.namespace)
    }

    fn fold(&self, _key: &ObjectKey, mailbox: &mut Self::Mailbox, message: Message, _now: WallTime) -> Wake {
        let pending = mailbox.get_mut().unwrap_or_else(PoisonError::into_inner);
        if pending.is_none() {
            *pending = message.pending;
        }
        message.wake
    }

    fn collect(&self, _key: &ObjectKey, mailbox: &Self::Mailbox) -> Self::Mail {
        mailbox.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    fn due(&self, key: &ObjectKey, _mail: &Self::Mail, _now: WallTime) -> Option<WallTime> {
        self.shared.jobs.get(key).filter(|job| !job.finished()).and_then(|job| deadline(&job))
    }

    fn new_state(&self, _key: &ObjectKey) -> Memory {
        Memory::default()
    }

    async fn step(&self, key: &ObjectKey, memory: &mut Memory, pending: Self::Mail, context: &StepContext) -> Next {
        // Its name may belong to a Job of somebody else by now.
        let Some(job) = self.shared.jobs.get(key).filter(|job| self.shared.mandate.covers(job)) else {
            return Next::gone();
        };
        if job.finished() {
            return Next::gone();
        }
        if !self.shared.pods.cache.has_synced() {
            // Somebody answered that there are no Pods at all, server or not: what runs is not known, and would be made again.
            return Next::failed(Retry::Backoff, None);
        }
        // The first status write settles the trust in a Job of this term. If it fails, the next reconcile reads.
        if let Some(at) = self.taken_over.get().filter(|_| !self.shared.created.take(&job.uid)) {
            memory.on_taken_over(*at);
        }
        let begun = self.shared.clock.mono();
        let pending = pending.or_else(|| self.shared.add_to_backlog(key));
        let api = self.shared.calls.needed_at(pending.as_ref().and_then(|pending| pending.needed_at()));
        let outcome = self.drive(&job, memory, &api, context).await;
        self.shared.reporter.report(&job, &outcome, self.shared.clock.mono().saturating_duration_since(begun));
        next_of(&outcome, context.now)
    }
}

/// What the engine is told: when to look again though nothing is heard, and how to go on after an error.
fn next_of(outcome: &Outcome, now: WallTime) -> Next {
    let later = outcome.requeue.and_then(|wait| TimeDelta::from_std(wait).ok());
    // A step counts in whole seconds, and waits from the beginning of its second; changes within a batch period are looked at together.
    let due = later.and_then(|wait| {
        let least = wait.min(TimeDelta::from_std(BATCH_PERIOD).unwrap_or_default());
        now.trunc_subsecs(0).checked_add_signed(wait).max(now.checked_add_signed(least))
    });
    outcome.error.as_ref().map_or(Next::done(due), |error| Next::failed(retry_of(error), due))
}

/// How to go on after an error.
pub(super) fn retry_of(error: &StepError) -> Retry {
    if error.conflict { Retry::Conflict } else { Retry::after_or_backoff(error.retry_after) }
}
