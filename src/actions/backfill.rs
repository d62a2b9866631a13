//! The command `backfill`, for one CronJob.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use anyhow::{anyhow, bail, ensure};

use super::request::RunParameters;
use super::target::Target;
use super::trigger::blocker;
use crate::api::rfc3339;
use crate::client::FieldOwners;
use crate::model::{Outstanding, Policy, Reason, Uid, WallTime};
use crate::plan::{Budget, MAX_BACKFILL_RUNS, PREFIX, Plan, Prospect, Rejection, RequestKind, UserTime};
use crate::query::{CronJobRecord, CronJobSnapshot, text};

pub(super) const ONLY_ADOPTED: &str =
    "Outstanding times can be run or dismissed only while cronjob-controller runs the CronJob";

/// A range as the value of a request has it.
pub(super) fn range_text(first: WallTime, last: WallTime) -> String {
    format!("{}..{}", rfc3339(first, 0), rfc3339(last, 0))
}

pub(crate) struct BackfillOptions {
    pub(crate) parameters: RunParameters,
    /// The CronJobs of a command that backfills several. It is empty for a single one.
    pub(crate) together: BTreeSet<Uid>,
    /// The CronJobs for which the user has agreed that `--failed` reuses the variables of earlier backfills.
    pub(crate) may_reuse_variables: BTreeSet<Uid>,
}

impl BackfillOptions {
    pub(crate) fn new(parameters: RunParameters, together: BTreeSet<Uid>) -> Self {
        Self { parameters, together, may_reuse_variables: BTreeSet::new() }
    }
}

impl Target<'_> {
    pub(super) fn time(&self, at: WallTime) -> String {
        text::time(at, self.snapshot.zone(self.as_of))
    }

    /// The plan, unless the schedule is invalid. The controller then leaves a request with a range open.
    pub(super) fn valid_plan(&self) -> anyhow::Result<Plan> {
        let plan = self.snapshot.plan(self.as_of);
        if let Err(invalid) = plan.pending_runs() {
            bail!(invalid.in_field());
        }
        Ok(plan)
    }

    /// As in "3 runs, FIRST to LAST". `noun` is the singular.
    pub(crate) fn describe_times(&self, times: &[WallTime], noun: &str) -> String {
        match *times {
            [] => format!("0 {noun}s"),
            [only] => format!("1 {noun}, {}", self.time(only)),
            [first, .., last] => format!("{} {noun}s, {} to {}", times.len(), self.time(first), self.time(last)),
        }
    }

    pub(super) fn list_times(&self, times: &[WallTime]) {
        let zone = self.snapshot.zone(self.as_of);
        times.iter().for_each(|at| self.report.info(format!("  {}", text::time(*at, zone))));
    }

    /// Sends the request `when` for the runs of `times`, if `is_needed` accepts the version of the CronJob that it
    /// changes. Returns whether it was sent.
    async fn request_backfill(
        &mut self,
        when: &str,
        times: &[WallTime],
        options: &BackfillOptions,
        is_needed: impl Fn(&CronJobRecord) -> bool,
    ) -> anyhow::Result<bool> {
        let BackfillOptions { parameters, together, .. } = options;
        if self.cronjob().spec.policy == Policy::Replace
            && let Some(at) = self.snapshot.starts(self.as_of).next()
        {
            self.warn(&format!(
                "concurrencyPolicy Replace: the scheduled run at {} deletes any Job of the backfill that is still active, \
                 and that time becomes outstanding. Pause the CronJob to prevent that",
                self.time(at)
            ));
        }
        self.warn_of_freeze();
        let object = self.refresh().await?;
        if !self.submit_if(&parameters.value(when)?, is_needed).await? {
            return Ok(false);
        }
        if FieldOwners(&object).is_replaced_on_sync() {
            self.warn("Argo CD seems to sync it with Replace=true, so the next sync stops the backfill, and leaves its other times outstanding");
        }
        self.announce(&format!("backfill requested: {}", self.describe_times(times, "run")));
        if self.is_dry_run() {
            self.list_times(times);
            return Ok(true);
        }
        if together.is_empty() {
            let (id, stop) = (self.request_id(), self.stop_backfill_command(&self.request_id()));
            self.report.info(format!("Its request is {PREFIX}run.{id}. To stop it: {stop}"));
        }
        if let Some(job) = blocker(self, true).filter(|_| !parameters.force) {
            self.warn(&format!("the backfill waits while Job {job} is active"));
        }
        Ok(true)
    }

    /// Says what the upstreams do to the runs that a request of this `kind` has for `times`.
    fn warn_of_upstreams(&self, kind: RequestKind, times: &[WallTime], options: &BackfillOptions) {
        if self.snapshot.after().is_empty() {
            return;
        }
        let upstreams = self.snapshot.after().join(" and ");
        if options.together.is_empty() {
            self.report.info(format!("Each run waits for the inputs that are still owed by {upstreams}."));
        }
        let mut repaired = self.snapshot.upstreams();
        repaired.retain(|upstream| options.together.contains(&upstream.cronjob.uid));
        let mut groups: BTreeMap<String, Vec<WallTime>> = BTreeMap::new();
        for (at, obstacle) in self.snapshot.backfill_obstacles(self.as_of, kind, times) {
            let upstream = obstacle.cause.upstream().map_or("", |name| name);
            let effect = match (obstacle.cause.reason, obstacle.is_final) {
                (Reason::UpstreamSkipped, _) => format!("left out, because {upstream} excludes an input"),
                _ if repaired.iter().any(|repaired| *repaired.cronjob.key.name == *upstream) => continue,
                (_, true) => format!("left out and outstanding, because an input is outstanding for {upstream}"),
                (_, false) => format!("held until {upstream} has succeeded for an input"),
            };
            groups.entry(effect).or_default().push(at);
        }
        for (effect, times) in groups {
            self.warn(&format!("{}, will be {effect}", self.describe_times(&times, "run")));
        }
    }

    /// Warns of the `times` that get another run besides that of this backfill.
    fn warn_of_second_runs(&self, times: &[WallTime]) {
        let is_held = self.snapshot.plan(self.as_of).hold().is_some();
        let mut groups: BTreeMap<String, Vec<WallTime>> = BTreeMap::new();
        for (at, prospect) in self.snapshot.times_with_other_run(self.as_of, times) {
            let other_run = match prospect {
                Prospect::Active => "another run is active".to_owned(),
                Prospect::Scheduled if is_held => "the schedule starts a run too if the CronJob is resumed".to_owned(),
                Prospect::Scheduled => "the scheduled run is still going to start".to_owned(),
                Prospect::Backfill(id) | Prospect::Repetition(id) => format!("the request run.{id} starts a run too"),
            };
            groups.entry(other_run).or_default().push(at);
        }
        for (other_run, times) in groups {
            self.warn(&format!("{}, will run twice: {other_run}", self.describe_times(&times, "time")));
        }
    }

    /// Warns of times in `range` that no command can name one by one. `advice` introduces the command that dismisses them.
    pub(super) fn warn_of_unlisted(&self, set: &Outstanding, range: &RangeInclusive<WallTime>, advice: &str) {
        if let Some(rest) = set.remainder().filter(|rest| rest.overlaps(range)) {
            let dismiss = self.command("dismiss", &self.range_flags(rest.first, rest.last));
            let rest = rest.describe(|at| text::timestamp(at, self.snapshot.zone(self.as_of)));
            self.warn(&format!("some outstanding times are not listed: {rest}. {advice}: {dismiss}"));
        }
    }
}

/// The scheduled times in `range`, which may be none. It fails if one backfill cannot run them.
pub(crate) fn times_to_backfill(
    target: &Target<'_>,
    range: &RangeInclusive<WallTime>,
) -> anyhow::Result<Vec<WallTime>> {
    let pending_runs =
        target.snapshot.plan(target.as_of).stored_pending_runs().map_err(|invalid| anyhow!(invalid.in_field()))?;
    let bounds = (UserTime::Exact(*range.start()), UserTime::Exact(*range.end()));
    match pending_runs.backfill_times(bounds, None, &mut Budget::full()) {
        Err(Rejection::Empty) => Ok(Vec::new()),
        times => times.map_err(|why| cannot_backfill(target, range, why)),
    }
}

fn cannot_backfill(target: &Target<'_>, range: &RangeInclusive<WallTime>, why: Rejection) -> anyhow::Error {
    anyhow!("cannot backfill from {} to {}: {why}", target.time(*range.start()), target.time(*range.end()))
}

/// Checks that the scheduled times in `range` can be backfilled, and returns them. It requests nothing.
pub(crate) async fn check_backfill(
    target: &mut Target<'_>,
    range: &RangeInclusive<WallTime>,
    parameters: &RunParameters,
) -> anyhow::Result<Vec<WallTime>> {
    target.require_controller("trigger starts a single run with any controller").await?;
    let times = times_to_backfill(target, range)?;
    let (Some(&first), Some(&last)) = (times.first(), times.last()) else {
        return Err(cannot_backfill(target, range, Rejection::Empty));
    };
    target.request_patch(&parameters.value(&range_text(first, last))?)?;
    Ok(times)
}

/// Requests a run for each of the `times` that [`check_backfill`] has returned.
pub(crate) async fn backfill(
    target: &mut Target<'_>,
    times: &[WallTime],
    options: &BackfillOptions,
) -> anyhow::Result<()> {
    let (Some(&first), Some(&last)) = (times.first(), times.last()) else { return Ok(()) };
    target.warn_of_second_runs(times);
    target.request_backfill(&range_text(first, last), times, options, |_| true).await?;
    target.warn_of_upstreams(RequestKind::Run, times, options);
    Ok(())
}

/// The outstanding times in `range` that nothing is going to start.
pub(super) fn times_to_repeat(plan: &Plan, range: &RangeInclusive<WallTime>) -> Vec<WallTime> {
    let prospects = plan.prospects(plan.cronjob().history.get());
    plan.outstanding().times_within(range.clone()).filter(|at| prospects.of(*at).is_none()).collect()
}

/// Requests a run for each outstanding time in `range` that nothing else is going to start, and returns those times.
pub(crate) async fn backfill_failed(
    target: &mut Target<'_>,
    range: RangeInclusive<WallTime>,
    options: &BackfillOptions,
) -> anyhow::Result<Vec<WallTime>> {
    target.require_controller(ONLY_ADOPTED).await?;
    let plan = target.valid_plan()?;
    target.warn_of_unlisted(
        &plan.outstanding(),
        &range,
        "Backfill those that you need with --from and --to. Then clear them all",
    );
    let times = times_to_repeat(&plan, &range);
    let (Some(&first), Some(&last)) = (times.first(), times.last()) else {
        target.announce(&why_nothing_is_requested(&plan, &range));
        return Ok(times);
    };
    if let Some(warning) = target.snapshot.warning_of_done_work(target.as_of, first..=last) {
        target.warn(&warning);
    }
    let reusing = target.check_variables(&plan, &times, &options.parameters.env)?;
    ensure!(
        reusing.is_empty() || options.may_reuse_variables.contains(&target.snapshot.cronjob.uid),
        "a backfill with variables has failed meanwhile, so nothing was started. Repeat the command to see them"
    );
    // The same command may be running a second time.
    let (snapshot, as_of) = (target.snapshot.clone(), target.as_of);
    let is_needed = |live: &CronJobRecord| {
        let live = CronJobSnapshot { cronjob: live.clone().into(), ..snapshot.clone() };
        !times_to_repeat(&live.plan(as_of), &(first..=last)).is_empty()
    };
    if !target.request_backfill(&format!("failed {}", range_text(first, last)), &times, options, is_needed).await? {
        target.announce(&why_nothing_is_requested(&target.snapshot.plan(as_of), &range));
        return Ok(Vec::new());
    }
    target.warn_of_upstreams(RequestKind::Failed, &times[..times.len().min(MAX_BACKFILL_RUNS)], options);
    Ok(times)
}

fn why_nothing_is_requested(plan: &Plan, range: &RangeInclusive<WallTime>) -> String {
    let set = plan.outstanding();
    let Some(oldest) = set.times_within(range.clone()).next() else {
        let scope = if set.is_empty() { "" } else { " to run in that range" };
        return format!("has no outstanding time{scope}");
    };
    let why = match plan.prospects(plan.cronjob().history.get()).of(oldest) {
        Some(Prospect::Backfill(id) | Prospect::Repetition(id)) => {
            format!("the request run.{id} will start the oldest")
        }
        Some(Prospect::Scheduled) if plan.hold().is_some() => {
            "the oldest starts once the CronJob is resumed".to_owned()
        }
        Some(Prospect::Scheduled) => "the schedule will start the oldest".to_owned(),
        Some(Prospect::Active) | None => "the oldest is running".to_owned(),
    };
    let has_other_times = set.times_within(range.clone()).count() < set.count() as usize;
    let time = if has_other_times { "listed time in that range" } else { "outstanding time" };
    format!("needs no further request: each {time} has a run, and {why}")
}
