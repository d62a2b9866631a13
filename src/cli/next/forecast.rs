//! What the controllers will make of one schedule: a pure computation.

use std::sync::Arc;

use chrono::{DateTime, FixedOffset, TimeDelta};
use serde::Serialize;

use crate::model::{CronJob, CronJobSpec, Flavor, ObjectKey, Policy, WallTime};
use crate::plan::{CronJobObject, Exclusions, PREFIX, Times};
use crate::reconcile::Agenda;
use crate::schedule::clock_change::{self, ClockChange, Place};
use crate::schedule::{ParseError, Zone, ZoneError, describe};

/// A change may lie this far from a start and still be told with it.
const A_DAY: TimeDelta = TimeDelta::days(1);

/// A schedule to look at.
#[derive(Clone, Debug)]
pub(super) struct Asked {
    /// Where it stands: `CronJob ns/name (group/version)`; none for a schedule from the command line.
    object: Option<Object>,
    cronjob: CronJobObject,
    calendar: Option<Arc<Exclusions>>,
    /// The zone that applies without `spec.timeZone`.
    default_zone: Zone,
}

/// The CronJob that a schedule stands in.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Object {
    /// `apiVersion`.
    pub(super) api_version: &'static str,
    /// `metadata.namespace`; `default` when the manifest leaves it to kubectl.
    pub(super) namespace: String,
    /// `metadata.name`.
    pub(super) name: String,
}

/// Why there is no forecast.
#[derive(Debug, thiserror::Error)]
pub(super) enum Invalid {
    /// The schedule does not parse.
    #[error("schedule {text:?} is not valid")]
    Schedule {
        /// As written.
        text: String,
        /// The peers' text.
        source: ParseError,
    },
    /// The zone is none.
    #[error("time zone {name:?} is not valid")]
    Zone {
        /// As written.
        name: String,
        /// The peers' text.
        source: ZoneError,
    },
}

/// What the controllers will make of one schedule.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Forecast {
    /// Where the schedule stands.
    #[serde(flatten)]
    pub(super) object: Option<Object>,
    /// The schedule as written.
    pub(super) schedule: String,
    /// The zone that it is read in.
    pub(super) time_zone: &'static str,
    /// The schedule in English.
    pub(super) description: String,
    /// `spec.suspend`: the starts below will not happen.
    pub(super) suspended: bool,
    /// Whether nothing starts within the five years that the controllers look ahead.
    pub(super) never: bool,
    /// The starts, in order.
    pub(super) starts: Vec<Start>,
    /// What the user should know.
    pub(super) notes: Vec<String>,
}

/// One start.
#[derive(Debug, Serialize)]
pub(super) struct Start {
    /// In the zone of the schedule.
    pub(super) local: DateTime<FixedOffset>,
    /// The same instant in UTC.
    pub(super) utc: WallTime,
    /// What is odd about it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) note: Option<String>,
}

impl Invalid {
    /// The error with its cause and, for a common mistake, how to correct it.
    pub(super) fn explain(&self) -> String {
        match self {
            Self::Schedule { source, .. } => {
                format!("{self}: {source}{}", source.hint().map(|hint| format!("; {hint}")).unwrap_or_default())
            }
            Self::Zone { source, .. } => format!("{self}: {source}"),
        }
    }
}

/// The zone called `name`, or `default` without a name.
pub(super) fn load_zone(name: Option<&str>, default: Zone) -> Result<Zone, Invalid> {
    let Some(name) = name else { return Ok(default) };
    Zone::load(name, default).map_err(|source| Invalid::Zone { name: name.to_owned(), source })
}

impl Asked {
    /// A schedule from the command line.
    pub(super) fn bare(schedule: &str, time_zone: Option<&str>) -> Self {
        let spec = CronJobSpec {
            schedule: schedule.into(),
            time_zone: time_zone.map(Into::into),
            starting_deadline_s: None,
            policy: Policy::default(),
            suspend: false,
            successful_limit: None,
            failed_limit: None,
            template: Arc::default(),
        };
        let (uid, resource_version, creation_time, deleting, status) = Default::default();
        let cronjob =
            CronJob { key: ObjectKey::new("", ""), uid, resource_version, creation_time, deleting, spec, status };
        Self { object: None, cronjob: CronJobObject::plain(Arc::new(cronjob)), calendar: None, default_zone: Zone::UTC }
    }

    /// The schedule of a CronJob.
    pub(super) fn of(
        flavor: Flavor,
        cronjob: &CronJobObject,
        calendar: Option<Arc<Exclusions>>,
        default_zone: Zone,
    ) -> Self {
        let namespace = if cronjob.key.namespace.is_empty() { "default" } else { &*cronjob.key.namespace };
        Self {
            object: Some(Object {
                api_version: crate::api::wire(flavor).api_version,
                namespace: namespace.to_owned(),
                name: cronjob.key.name.to_string(),
            }),
            cronjob: cronjob.clone(),
            calendar,
            default_zone,
        }
    }

    /// The zone first, then the schedule in it, as the controllers do (`docs/schedules.md`, "Zones"): a `TZ=` inside the
    /// schedule wins over `timeZone`.
    fn compile(&self, now: WallTime) -> Result<Agenda, Invalid> {
        load_zone(self.cronjob.spec.time_zone.as_deref(), self.default_zone)?;
        let agenda = Agenda::of(&self.cronjob, self.default_zone, now)
            .map_err(|source| Invalid::Schedule { text: self.cronjob.spec.schedule.to_string(), source })?;
        Ok(agenda.with_calendar(self.calendar.clone()))
    }

    /// From where `@every` counts, if the object says.
    fn anchor(&self) -> Option<WallTime> {
        self.cronjob.status.last_schedule_time.or(self.cronjob.creation_time)
    }
}

impl Forecast {
    /// The next `count` starts after `from`.
    pub(super) fn of(asked: &Asked, from: WallTime, count: usize) -> Result<Self, Invalid> {
        let agenda = asked.compile(from)?;
        let (zone, policy) = (agenda.zone(), asked.cronjob.policy());
        // An `@every` has no runs before its anchor.
        let first = agenda.times().interval_s().map(|_| asked.anchor().unwrap_or(from));
        let base = first.into_iter().fold(agenda.scheduled_by(from), WallTime::max);
        let instants: Vec<WallTime> = agenda.runs_after(base).take(count).collect();
        let until = instants.last().copied().unwrap_or(from) + A_DAY;
        let changes = clock_change::between(zone, from - A_DAY, until);
        let starts: Vec<Start> = instants.iter().map(|at| start(*at, agenda.start_time(*at), zone, &changes)).collect();
        Ok(Self {
            object: asked.object.clone(),
            schedule: policy
                .schedules
                .as_ref()
                .map_or(&*asked.cronjob.spec.schedule, |expressions| expressions.text())
                .to_owned(),
            time_zone: zone.name(),
            description: description(agenda.times(), zone, from),
            suspended: asked.cronjob.spec.suspend,
            never: starts.is_empty(),
            starts,
            notes: blocked(asked, &agenda, zone, from)
                .into_iter()
                .chain(policy_notes(&asked.cronjob, &agenda, from))
                .chain(remarks(asked, agenda.times().interval_s()))
                .collect(),
        })
    }
}

fn description(times: &Times, zone: Zone, from: WallTime) -> String {
    match times {
        Times::Upstream(schedule) => describe(schedule, zone, from),
        Times::Matching { dst_once: false, .. } => format!("Whenever an expression matches ({}).", zone.name()),
        Times::Matching { .. } => format!(
            "Whenever an expression matches ({}). A time that a clock change skips or repeats runs once.",
            zone.name()
        ),
    }
}

fn start(scheduled: WallTime, at: WallTime, zone: Zone, changes: &[ClockChange]) -> Start {
    let note = changes.iter().find_map(|change| match change.place_of(at)? {
        Place::First => Some("this local time comes twice; first".to_owned()),
        Place::Second => Some("this local time comes twice; second".to_owned()),
        Place::SameDay => Some(format!("clocks change this day: {change}")),
    });
    let jittered = (at != scheduled).then(|| {
        format!(
            "jitter; scheduled for {}",
            scheduled.with_timezone(&clock_change::offset(zone, scheduled)).format("%H:%M:%S")
        )
    });
    let note = jittered.into_iter().chain(note).reduce(|one, other| format!("{one}; {other}"));
    Start { local: at.with_timezone(&clock_change::offset(zone, at)), utc: at, note }
}

/// A note if `concurrencyPolicy: Forbid` and an active Job have kept a run from starting by `from`.
fn blocked(asked: &Asked, agenda: &Agenda, zone: Zone, from: WallTime) -> Option<String> {
    let active: Vec<&str> = asked.cronjob.status.active.iter().map(|job| &*job.name).collect();
    if asked.cronjob.spec.policy != Policy::Forbid || asked.cronjob.spec.suspend || active.is_empty() {
        return None;
    }
    let since = asked.anchor()?;
    let first = agenda.runs_after(since).next().filter(|first| *first <= from)?;
    let local = |at: WallTime| at.with_timezone(&clock_change::offset(zone, at)).format("%Y-%m-%d %H:%M %:z");
    let (jobs, since, first) = (active.join(", "), local(since), local(first));
    Some(format!(
        "active Job {jobs} has blocked all runs since {since} (concurrencyPolicy: Forbid; the first was scheduled for \
         {first}); nothing starts until it finishes or is deleted"
    ))
}

/// Notes for a pause after failures and for each backfill that the controller would reject.
fn policy_notes(cronjob: &CronJobObject, agenda: &Agenda, now: WallTime) -> Vec<String> {
    let paused = format!("paused after failures; no scheduled run starts until {PREFIX}resume gets a new value");
    let rejected = cronjob.open_requests().filter_map(|request| {
        let through = cronjob.history.get().progress(&request.id).and_then(|progress| progress.through);
        let why = agenda.next_backfill(request.range?, through, now).err()?;
        Some(format!("{PREFIX}run.{} will be rejected: {why}", request.id))
    });
    cronjob.is_paused_after_failures().then_some(paused).into_iter().chain(rejected).collect()
}

/// What there is to know of a schedule apart from clock changes.
fn remarks(asked: &Asked, interval_s: Option<i64>) -> Vec<String> {
    let mut notes = Vec::new();
    if asked.cronjob.spec.schedule.contains("TZ") {
        notes.push("the API server rejects TZ= and CRON_TZ= in new CronJobs; use spec.timeZone".to_owned());
    } else if asked.object.is_some() && asked.cronjob.spec.time_zone.is_none() && interval_s.is_none() {
        notes.push(format!(
            "spec.timeZone is not set: read in the controller's zone, here {}",
            asked.default_zone.name()
        ));
    }
    if interval_s.is_some() && asked.anchor().is_none() {
        notes.push(
            "@every counts from the last run, or from the creation before the first; here it starts at --from"
                .to_owned(),
        );
    }
    if interval_s.is_some_and(|interval_s| interval_s < 60) {
        notes.push(
            "a Job is named after the minute of its run: of several in a minute only the first one starts".to_owned(),
        );
    }
    notes
}
