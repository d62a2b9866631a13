//! The fuzz target `decision`: it decodes stored objects of either API, reconciles the CronJob twice, applies the
//! patches, and asserts invariants on every request.
//!
//! The input has one item on each line:
//! - A header: `k` or `v` for the API, the Unix time, and digits that choose the response to each request, starting
//!   with the last digit.
//! - The CronJob as JSON.
//! - The CronJob before an edit.
//! - Any number of Jobs and calendar ConfigMaps.

use std::sync::Arc;

use chrono::{DateTime, Datelike, Utc};
use serde_json::Value;

use super::monitored::FixedSources;
use super::{failed, failure, patch};
use crate::api::{
    DecodeError, decode_calendar, decode_cronjob_object, decode_job, decode_job_object, history_size, new_job_body,
    wire,
};
use crate::model::{
    Adoption, ApiFailure, CronJob, CronJobSelector, Flavor, Job, JobObject, NewJob, ObjectKey, Policy, StoredHistory,
    Uid,
};
use crate::monitor::{Monitor, MonitorState};
use crate::plan::{CronJobObject, Plan, RunId};
use crate::reconcile::{
    Context, Edit, JobCache, Memory, Reconcile, ReconcileRequest, ReconcileResponse, Settings, edit_warning,
    on_job_updated, owner_of,
};
use crate::schedule::Zone;

/// Runs the fuzz target on one input, and panics if an invariant is violated.
pub fn run(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else { return };
    let mut lines = text.split('\n');
    let Some((settings, now, response_digits)) = lines.next().and_then(parse_header) else { return };
    let (flavor, line) = (settings.flavor, lines.next().unwrap_or_default());
    let Some(cronjob) = check_decoded(decode_cronjob_object(line)) else { return };
    // serde also decodes a struct from an array, and skips values that it could not parse. Such input cannot be patched
    // as JSON.
    let Ok(json @ Value::Object(_)) = serde_json::from_str(line) else { return };
    if ["metadata", "status"].iter().any(|field| json[field].is_array()) {
        return;
    }
    let before = lines.next().and_then(|line| check_decoded(decode_cronjob_object(line)));
    let (calendars, jobs): (Vec<_>, Vec<_>) = lines.partition(|line| line.contains("ConfigMap"));
    let objects: Vec<_> =
        jobs.into_iter().filter_map(|line| check_decoded(decode_job_object(flavor, line))).map(Arc::new).collect();
    let jobs = objects.iter().map(|object| object.job.clone()).collect();
    let beside_built_in = cronjob.adoption == Adoption::Marked || cronjob.observed.is_some();
    let edit = before.as_ref().and_then(|old| Edit::between(old, &cronjob, Zone::UTC, now)).map(Arc::new);
    let context = || Context {
        edit: edit.clone(),
        calendar: calendars.iter().find_map(|line| check_decoded(decode_calendar(line))).map(Arc::new),
        selector: if beside_built_in { CronJobSelector::MANAGED } else { CronJobSelector::default() },
        history_size: Some(history_size),
        reads_history: true,
        writes_history: true,
        ..Context::default()
    };
    let mut case = FuzzCase {
        flavor,
        cronjob: Arc::new(cronjob),
        json,
        jobs,
        objects,
        response_digits: response_digits.bytes().collect(),
    };
    case.run_watch_handlers(settings, before.as_deref());
    let (mut memory, mut monitor) = (Memory::default(), MonitorState::default());
    for _ in 0..2 {
        case.reconcile(settings, context(), &mut memory, &mut monitor, now);
    }
}

fn parse_header(line: &str) -> Option<(Settings, DateTime<Utc>, &str)> {
    let mut words = line.split(' ');
    let flavor = match words.next()? {
        "k" => Flavor::Kubernetes,
        "v" => Flavor::Volcano,
        _ => return None,
    };
    // Later scheduled times could fall beyond the year 9999, which RFC 3339 cannot express.
    let now = DateTime::from_timestamp(words.next()?.parse().ok()?, 0).filter(|now| now.year() < 9990)?;
    Some((Settings { flavor, local_zone: Zone::UTC }, now, words.next().unwrap_or_default()))
}

/// Returns the decoded value, if any. Asserts that a decoding error names the offending field.
fn check_decoded<T>(decoded: Result<T, DecodeError>) -> Option<T> {
    decoded.map_err(|error| assert!(error.to_string().contains(": field ") && !error.field.is_empty(), "{error}")).ok()
}

/// The objects of one fuzz input, which serve as both the cache and the API server.
struct FuzzCase {
    flavor: Flavor,
    cronjob: Arc<CronJobObject>,
    json: Value,
    jobs: Vec<Arc<Job>>,
    /// The same Jobs, as the monitor reads them.
    objects: Vec<Arc<JobObject>>,
    /// One digit for each request, taken from the end. Up to `4` the request succeeds, and [`Self::respond`] has the
    /// errors.
    response_digits: Vec<u8>,
}

impl JobCache for FuzzCase {
    fn children(&self, owner: &Uid) -> Vec<Arc<Job>> {
        let owned = |job: &&Arc<Job>| job.controller.as_ref().is_some_and(|controller| controller.uid == *owner);
        self.jobs.iter().filter(owned).cloned().collect()
    }

    fn get(&self, key: &ObjectKey) -> Option<Arc<Job>> {
        self.jobs.iter().find(|job| job.key == *key).cloned()
    }
}

impl FuzzCase {
    /// Runs the watch event handlers on all objects, to check that they do not panic.
    fn run_watch_handlers(&self, settings: Settings, before: Option<&CronJob>) {
        if let Some(before) = before {
            let _updated = edit_warning(settings, before, &self.cronjob);
        }
        let owners = |key: &ObjectKey| (*key == self.cronjob.key).then(|| self.cronjob.uid.clone());
        for pair in self.jobs.windows(2) {
            if let [old, new] = pair {
                let _job = (owner_of(self.flavor, old, &owners), on_job_updated(self.flavor, old, new, &owners));
            }
        }
    }

    fn reconcile(
        &mut self,
        settings: Settings,
        context: Context,
        memory: &mut Memory,
        monitor: &mut MonitorState,
        now: DateTime<Utc>,
    ) {
        let calendar = context.calendar.clone();
        let (mut response_digits, mut json) = (std::mem::take(&mut self.response_digits), self.json.clone());
        let (mut live, mut response, mut requests) = (self.cronjob.clone(), None, 0);
        let (selector, jobs) = (context.selector, self.objects.clone());
        let sources = FixedSources { flavor: self.flavor, selector, jobs, delivered: Default::default(), now };
        let mut monitor = Monitor::begin(&sources, monitor, &live);
        let mut reconcile = Reconcile::begin(settings, context, live.clone(), &*self, memory, now);
        while let Some(request) = sources.next_request(&mut reconcile, &mut monitor, response.take()) {
            requests += 1;
            assert!(requests <= self.most_requests(), "{requests} requests");
            if let ReconcileRequest::CreateJob(job) = &request {
                let plan = Plan::of(reconcile.base().clone().into(), calendar.clone(), Zone::UTC, now);
                self.check_creation(job, &plan, now);
            }
            let digit = response_digits.pop().unwrap_or(b'0');
            if digit <= b'4' {
                patch(&mut json, &request);
                live = stored(&json, &request).unwrap_or(live);
            }
            response = Some(self.respond(&request, digit, &live));
        }
        sources.finish(&mut reconcile, &monitor);
        drop(reconcile);
        (self.response_digits, self.json, self.cronjob) = (response_digits, json, live);
    }

    /// An upper bound for one reconcile: three requests for each Job and each entry of `status.active`, one for each
    /// manually requested run, and a few more.
    fn most_requests(&self) -> usize {
        3 * (self.jobs.len() + self.cronjob.status.active.len() + 1) + self.cronjob.policy().requests.len() + 12
    }

    /// Asserts that creating `job` is allowed by the CronJob's spec and policies, and that the Job gets its owner
    /// reference.
    fn check_creation(&self, job: &NewJob, plan: &Plan, now: DateTime<Utc>) {
        let base = plan.cronjob();
        let request = base.policy().requests.iter().find(|request| Some(&request.id) == job.request.as_ref());
        let overlaps = base.spec.policy == Policy::Forbid && self.runs_as_recorded(base);
        assert!(!overlaps || request.is_some_and(|request| request.force), "Forbid, and a run starts beside another");
        assert!(!base.deleting && plan.errors().next().is_none() && job.at <= now, "nothing starts here");
        if request.is_none() {
            let is_allowed = plan
                .pending_runs()
                .is_ok_and(|runs| runs.exclusion(job.at).is_none() && runs.start_time(job.at) <= now);
            assert!(is_allowed && !base.spec.suspend && *job.name == RunId::Scheduled(job.at).job_name(base));
        }
        assert!(self.created(job).is_some_and(|job| self.is_own(&job)), "a Job without its owner");
    }

    fn created(&self, job: &NewJob) -> Option<Arc<Job>> {
        let body = new_job_body(self.flavor, job, None);
        let created = check_decoded(decode_job(self.flavor, str::from_utf8(&body).ok()?))?;
        Some(Arc::new(Job { key: ObjectKey::new(job.cronjob.key.namespace.clone(), created.key.name), ..created }))
    }

    /// Whether a running Job has a complete controller reference to `base` and is listed in its `status.active`. It is
    /// false if the input has duplicate uids.
    fn runs_as_recorded(&self, base: &CronJob) -> bool {
        let group = wire(self.flavor).group;
        let is_child = |job: &Job| {
            let owner = job.controller.clone().unwrap_or_default();
            job.key.namespace == base.key.namespace
                && owner.uid == base.uid
                && *owner.name == *base.key.name
                && &*owner.kind == "CronJob"
                && owner.api_version.rsplit_once('/').is_some_and(|(owning, _)| owning == group)
        };
        let named = |job: &Job| base.status.active.iter().any(|reference| reference.uid == job.uid);
        let mut uids = std::collections::BTreeSet::new();
        let uids_are_unique = self.jobs.iter().all(|job| uids.insert(&job.uid));
        uids_are_unique && self.jobs.iter().any(|job| job.finish.is_none() && is_child(job) && named(job))
    }

    fn is_own(&self, job: &Job) -> bool {
        job.controller.as_ref().is_some_and(|owner| owner.uid == self.cronjob.uid)
    }

    fn respond(&self, request: &ReconcileRequest, digit: u8, live: &Arc<CronJobObject>) -> ReconcileResponse {
        let (code, reason) = match digit {
            ..=b'4' => {
                let job =
                    |found: Option<Arc<Job>>| ReconcileResponse::Job(found.ok_or_else(|| failure(404, "NotFound")));
                return match request {
                    ReconcileRequest::DeleteJob { .. } => ReconcileResponse::Deleted(Ok(())),
                    ReconcileRequest::GetJob { key } => job(self.get(key)),
                    // A webhook may return anything.
                    ReconcileRequest::CreateJob(_) if digit == b'4' => job(self.jobs.first().cloned()),
                    ReconcileRequest::CreateJob(new) => job(self.created(new)),
                    _ => ReconcileResponse::CronJob(Ok(live.clone())),
                };
            }
            b'5' => (0, ""),
            b'6' => (404, "NotFound"),
            b'7' => (409, "AlreadyExists"),
            b'8' => (409, "Conflict"),
            _ => (500, "InternalError"),
        };
        failed(request, ApiFailure { namespace_terminating: digit == b'9', ..failure(code, reason) })
    }
}

/// Decodes the CronJob after a patch, and asserts that it has the written status, with times compared in whole seconds.
fn stored(json: &Value, request: &ReconcileRequest) -> Option<Arc<CronJobObject>> {
    let (base, status, has_history) = match request {
        ReconcileRequest::PatchStatus { base, status, history } => (base, status, history.is_some()),
        ReconcileRequest::PatchHistory { base, .. } => (base, &base.status, true),
        _ => return None,
    };
    assert!(status.last_schedule_time >= base.status.last_schedule_time, "lastScheduleTime moved back");
    let read = decode_cronjob_object(&json.to_string()).unwrap_or_else(|error| panic!("after our own patch: {error}"));
    if status.active != base.status.active {
        assert_eq!(read.status.active, status.active);
    }
    let seconds = |at: Option<DateTime<Utc>>| at.map(|at| at.timestamp());
    for (old, new, read) in [
        (base.status.last_schedule_time, status.last_schedule_time, read.status.last_schedule_time),
        (base.status.last_successful_time, status.last_successful_time, read.status.last_successful_time),
    ] {
        assert!(old == new || seconds(read) == seconds(new), "{new:?} was stored as {read:?}");
    }
    assert!(!has_history || matches!(read.history, StoredHistory::Valid(_)), "{:?}", read.history);
    Some(Arc::new(read))
}

#[test]
fn the_seeds_pass() {
    let seeds = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/fuzz/seeds/decision")).unwrap();
    let mut seeds: Vec<_> = seeds.map(|seed| seed.unwrap().path()).collect();
    assert!(seeds.len() >= 10);
    seeds.retain(|seed| std::panic::catch_unwind(|| run(&std::fs::read(seed).unwrap())).is_err());
    assert!(seeds.is_empty(), "{seeds:#?}");
}
