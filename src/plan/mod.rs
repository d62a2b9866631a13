//! Which runs a CronJob has, from its schedule, its policy annotations and its calendar. The controller, shadow mode,
//! the commands and the dashboard all ask a [`Plan`]. It does no I/O and reads no clock.

mod agenda;
mod annotations;
mod calendar;
pub(crate) mod duration;
mod exclusions;
mod list;
mod load;
pub(crate) mod moment;
mod object;
mod policy;
mod pool;
mod problem;
mod request;
mod run;
mod subscription;
mod times;
mod upstream;
mod zones;

use std::sync::Arc;

use chrono::Days;

pub(crate) use self::agenda::{Agenda, Budget, Rejection};
pub(crate) use self::annotations::{MOST_REQUESTS, PREFIX, is_policy_key, is_request_key};
pub(crate) use self::calendar::{CALENDAR_LABEL, Calendar};
pub(crate) use self::exclusions::{ExcludedDays, Exclusions};
use self::list::entries;
pub(crate) use self::load::starts_per_minute;
pub(crate) use self::moment::Moment;
use self::moment::offset;
pub(crate) use self::object::CronJobObject;
pub(crate) use self::policy::{Dst, Jitter, MissedRuns, RunPolicy};
pub(crate) use self::pool::{Place, Pool};
use self::problem::quoted;
pub(crate) use self::problem::{Mistake, Problem, ProblemKind};
pub(crate) use self::request::RunRequest;
pub(crate) use self::run::{RunId, needs_short_names};
pub(crate) use self::times::{Expressions, Times};
pub(crate) use self::upstream::{BrokenChain, Supply, cycle_through, upstream_apis};
pub(crate) use self::zones::{InvalidSchedule, are_due_alike, fingerprint, load_zone, schedule_fix, source, times_of};
pub use self::zones::{can_run, effective_schedule};
#[cfg(fuzzing)]
pub(crate) use self::{annotations::fuzz::run as fuzz_annotations, calendar::fuzz::run as fuzz_calendar};
use crate::model::{Cause, Cutoff, History, Policy, Reason, WallTime};
use crate::schedule::Zone;

/// The runs of one CronJob as of one time.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    cronjob: Arc<CronJobObject>,
    calendar: Option<Arc<Calendar>>,
    timetable: Result<Agenda, InvalidSchedule>,
    /// What is wrong with its upstreams, which only a caller that has the other CronJobs can tell.
    broken: Option<Arc<Problem>>,
}

/// Why no scheduled run starts until a user changes something.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Hold<'a> {
    Deleting,
    Suspended,
    Problem(&'a Problem),
    Schedule(&'a InvalidSchedule),
    /// `pause-after-failures`, as the stored history shows it.
    Failures,
}

impl Plan {
    /// Without its `calendar`, the calendar of a CronJob excludes nothing. `local` applies if it names no time zone.
    pub(crate) fn of(cronjob: Arc<CronJobObject>, calendar: Option<Arc<Calendar>>, local: Zone, now: WallTime) -> Self {
        let calendar = calendar.filter(|calendar| cronjob.policy().calendar.as_ref() == Some(&calendar.key.name));
        let days = calendar.as_ref().and_then(|calendar| calendar.exclusions.clone().ok());
        let timetable = times_of(&cronjob, local).map(|times| Agenda::of(times, &cronjob, days, local, now));
        Self { cronjob, calendar, timetable, broken: None }
    }

    pub(crate) fn set_broken(&mut self, chain: &BrokenChain) {
        self.broken = Some(chain.problem().into());
    }

    pub(crate) fn cronjob(&self) -> &CronJobObject {
        &self.cronjob
    }

    pub(crate) fn calendar(&self) -> Option<&Arc<Calendar>> {
        self.calendar.as_ref()
    }

    /// See [`Agenda::keep_jitter`].
    pub(crate) fn keep_jitter(&mut self, former: Jitter, until: WallTime) {
        self.timetable.iter_mut().for_each(|agenda| agenda.keep_jitter(former, until));
    }

    /// The agenda that the spec, the annotations and the status give, without the run history.
    pub(crate) fn timetable(&self) -> Result<&Agenda, &InvalidSchedule> {
        self.timetable.as_ref()
    }

    /// The agenda as the API server's copy shows it.
    pub(crate) fn agenda(&self) -> Result<Agenda, &InvalidSchedule> {
        let (cronjob, history) = (self.cronjob(), self.cronjob.history.get());
        let cutoff = history.cutoff.filter(|(_, schedule)| *schedule == fingerprint(cronjob));
        self.agenda_after(cronjob.status.last_schedule_time, cutoff.map(|(cutoff, _)| cutoff), history)
    }

    /// The agenda for the leader, which may know more than it has stored.
    pub(crate) fn agenda_after(
        &self,
        last_run: Option<WallTime>,
        cutoff: Option<Cutoff>,
        history: &History,
    ) -> Result<Agenda, &InvalidSchedule> {
        let agenda = self.timetable()?.clone();
        // Catching up must not revive runs that already have an outcome.
        let catches_up = matches!(self.cronjob.policy().missed_runs, MissedRuns::All { .. });
        let skipped = catches_up.then(|| history.skipped_through(agenda.now())).flatten();
        Ok(agenda.after_run(last_run).with_cutoff(cutoff).closed(history.closed_through.max(skipped)))
    }

    /// The agenda, unless the runs are held.
    pub(crate) fn running(&self) -> Option<Agenda> {
        self.agenda().ok().filter(|_| self.hold().is_none())
    }

    /// The first of the holds, in the order in which the controller checks them.
    pub(crate) fn hold(&self) -> Option<Hold<'_>> {
        (self.cronjob.deleting.then_some(Hold::Deleting))
            .or(self.cronjob.spec.suspend.then_some(Hold::Suspended))
            .or(self.errors().next().map(Hold::Problem))
            .or(self.timetable().err().map(Hold::Schedule))
            .or(self.cronjob.is_paused_after_failures().then_some(Hold::Failures))
    }

    /// The problems that hold all runs, requested ones included.
    pub(crate) fn errors(&self) -> impl Iterator<Item = &Problem> {
        let calendar = self.calendar.as_ref().and_then(|calendar| calendar.exclusions.as_ref().err());
        self.cronjob.policy().errors.iter().chain(calendar).chain(self.broken.as_deref())
    }

    /// The problems that hold no run.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = Problem> {
        let calendar = self.calendar.iter().flat_map(|calendar| &calendar.warnings);
        let ending = self.calendar.as_ref().zip(self.timetable().ok());
        let ending = ending.and_then(|(calendar, agenda)| calendar.ending(agenda.now(), agenda.zone()));
        ending.into_iter().chain(self.cronjob.policy().warnings.iter().chain(calendar).cloned())
    }

    /// What `exclude` and the calendar take out of the 365 days from today on, if there is either.
    pub(crate) fn excluded_days(&self) -> Option<ExcludedDays> {
        let (agenda, own) = (self.timetable().ok()?, &self.cronjob.policy().exclude);
        let calendar = self.calendar.as_ref().and_then(|calendar| calendar.exclusions.as_deref().ok());
        let lists: Vec<_> = calendar.into_iter().chain((*own != Exclusions::default()).then_some(own)).collect();
        let today = agenda.now().checked_add_signed(offset(agenda.zone(), agenda.now()))?.date_naive();
        let last = today.checked_add_days(Days::new(364))?;
        (!lists.is_empty()).then(|| Exclusions::days_within(&lists, today, last, agenda.zone()))
    }

    /// Why a further run has to wait for the `active` Jobs, if it does. The cause names the first of them.
    pub(crate) fn blocker<'a>(&self, mut active: impl Iterator<Item = &'a str>) -> Option<Cause> {
        let (limit, reason) = match self.cronjob.spec.policy {
            Policy::Forbid => (1, Reason::Forbid),
            _ => (self.cronjob.policy().max_active? as usize, Reason::MaxActive),
        };
        let first = active.next()?;
        (1 + active.take(limit - 1).count() == limit).then(|| Cause::with_job(reason, Some(first.into())))
    }
}

/// 32-bit FNV-1a. Start times, Job names and stored records depend on it, so it must never change.
pub(crate) fn stable_hash<'a>(parts: impl IntoIterator<Item = &'a str>) -> u32 {
    let bytes = parts.into_iter().flat_map(str::bytes);
    bytes.fold(0x811c_9dc5, |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}
