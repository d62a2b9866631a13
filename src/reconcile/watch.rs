//! The CronJob controller's watch event handlers, as pure functions. Each returns the keys to enqueue and the events to
//! emit, for both Kubernetes and Volcano CronJobs.

use std::time::Duration;

use super::due::{Timetable, WAKE_DELAY};
use super::profile::profile;
use super::step::Settings;
use crate::model::{CronJob, EventContent, EventType, Flavor, Job, ObjectKey, OwnerReference, Uid, WallTime};
use crate::plan::are_due_alike;

/// An operation on the work queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Enqueue the CronJob now.
    Add(ObjectKey),
    /// Enqueue the CronJob after a delay. If it already has a delayed entry, the earlier one wins.
    AddAfter(ObjectKey, Duration),
}

/// What to do in response to a watch event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reaction {
    /// The work queue operations, in order.
    pub operations: Vec<Operation>,
    /// The events to emit on the CronJob.
    pub events: Vec<EventContent>,
    /// The time of the edit, if it changed the scheduled times. Pass it to [`super::Memory::set_floor`].
    pub edited: Option<WallTime>,
}

impl Reaction {
    fn add(key: &ObjectKey) -> Self {
        Self { operations: vec![Operation::Add(key.clone())], ..Self::default() }
    }
}

/// Handles an added CronJob by enqueuing it.
pub fn on_cronjob_added(cronjob: &CronJob) -> Reaction {
    Reaction::add(&cronjob.key)
}

/// Handles an update of a CronJob from `old` to `new`, or a resync. After a change of the schedule or time zone, the
/// CronJob is enqueued for its next scheduled time. After any other change it is enqueued at once.
pub fn on_cronjob_updated(settings: Settings, old: &CronJob, new: &CronJob, now: WallTime) -> Reaction {
    let resync = old.resource_version == new.resource_version;
    if resync && settings.flavor == Flavor::Volcano {
        return Reaction::default();
    }
    if old.spec.schedule == new.spec.schedule && old.spec.time_zone == new.spec.time_zone {
        return Reaction::add(&new.key);
    }
    // A different spelling of the same scheduled times is not an edit, so pending runs stay pending.
    let edited = (!are_due_alike(&old.spec, &new.spec, settings.local_zone)).then_some(now);
    let Ok(timetable) = Timetable::new(new, new.status.last_schedule_time, settings.local_zone, None, now) else {
        let message = format!("unparseable schedule for cronjob: {}", new.spec.schedule);
        let reason = "UnParseableCronJobSchedule";
        let event = EventContent { event_type: EventType::Warning, reason, message, due_minutes: None };
        return Reaction { events: vec![event], edited, ..Reaction::default() };
    };
    // A schedule that never fires is enqueued without a delay, so that the reconcile reports it at once.
    let timer = timetable.next_due().and_then(|due| due.checked_add_signed(WAKE_DELAY));
    let delay = timer.and_then(|timer| timer.signed_duration_since(now).to_std().ok()).unwrap_or_default();
    let operation = if delay.is_zero() && settings.flavor == Flavor::Volcano {
        Operation::Add(new.key.clone())
    } else {
        Operation::AddAfter(new.key.clone(), delay)
    };
    Reaction { operations: vec![operation], edited, ..Reaction::default() }
}

/// Looks up the uid of a CronJob in the cache.
pub type Owners<'a> = &'a dyn Fn(&ObjectKey) -> Option<Uid>;

/// Handles an added Job by enqueuing its CronJob.
pub fn on_job_added(flavor: Flavor, job: &Job, owners: Owners<'_>) -> Reaction {
    reaction(resolve(flavor, job, owners))
}

/// Handles a deleted Job by enqueuing its CronJob.
pub fn on_job_deleted(flavor: Flavor, job: &Job, owners: Owners<'_>) -> Reaction {
    on_job_added(flavor, job, owners)
}

/// Handles a deleted Job that has the name of a run of a CronJob that does not own it. That CronJob is enqueued,
/// because its run may be waiting for the name (rule `freed-name-wakes`).
///
/// The exception is a Volcano Job that is annotated as that run but lacks the owner reference. The controller has
/// deleted it itself, and the run must wait for the backoff.
pub fn on_name_freed(flavor: Flavor, job: &Job, owners: Owners<'_>) -> Reaction {
    let cronjob = job.key.name.rsplit_once('-').map(|(name, _)| ObjectKey::new(job.key.namespace.clone(), name));
    let uid = cronjob.as_ref().and_then(owners);
    let is_its_own = uid.is_some() && uid.as_ref() == job.controller.as_ref().map(|owner| &owner.uid);
    let is_disowned = cronjob.as_ref().filter(|_| flavor == Flavor::Volcano).is_some_and(|key| {
        job.run_of(&key.name).is_some() && job.controller.as_ref().is_none_or(|owner| *owner.name != *key.name)
    });
    reaction(cronjob.filter(|_| uid.is_some() && !is_its_own && !is_disowned))
}

/// Handles an updated Job by enqueuing its CronJob, and also the previous one if the owner has changed.
pub fn on_job_updated(flavor: Flavor, old: &Job, new: &Job, owners: Owners<'_>) -> Reaction {
    if old.resource_version == new.resource_version {
        return Reaction::default();
    }
    let before = if old.controller == new.controller { None } else { resolve(flavor, old, owners) };
    let after = resolve(flavor, new, owners);
    match flavor {
        Flavor::Kubernetes => reaction(before.into_iter().chain(after)),
        Flavor::Volcano => reaction(after.into_iter().chain(before)),
    }
}

fn reaction(keys: impl IntoIterator<Item = ObjectKey>) -> Reaction {
    Reaction { operations: keys.into_iter().map(Operation::Add).collect(), ..Reaction::default() }
}

/// The cached CronJob that a Job's controller reference names. Volcano compares the apiVersion as well.
fn resolve(flavor: Flavor, job: &Job, owners: Owners<'_>) -> Option<ObjectKey> {
    let OwnerReference { api_version, kind, name, uid } = job.controller.as_ref()?;
    let api_fits = flavor == Flavor::Kubernetes || **api_version == *profile(flavor).api_version;
    if &**kind != "CronJob" || !api_fits {
        return None;
    }
    let key = ObjectKey::new(job.key.namespace.clone(), &**name);
    (owners(&key)? == *uid).then_some(key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::CronJob;
    use crate::reconcile::fixtures::{at, child_of, cronjob, run};
    use crate::schedule::Zone;

    const BOTH: [Flavor; 2] = [Flavor::Kubernetes, Flavor::Volcano];

    fn update(flavor: Flavor, change: impl FnOnce(&mut CronJob)) -> Reaction {
        let mut new = CronJob { resource_version: "10".into(), ..cronjob() };
        change(&mut new);
        on_cronjob_updated(Settings { flavor, local_zone: Zone::UTC }, &cronjob(), &new, at(5))
    }

    fn key() -> ObjectKey {
        cronjob().key
    }

    #[test]
    fn a_new_schedule_or_zone_is_an_edit_and_enqueues_for_the_next_run() {
        for flavor in BOTH {
            let reaction = update(flavor, |new| new.spec.schedule = "30 * * * *".into());
            let delay = Duration::from_millis(25 * 60_000 + 100);
            assert_eq!((reaction.operations, reaction.edited), (vec![Operation::AddAfter(key(), delay)], Some(at(5))));
            assert_eq!(update(flavor, |new| new.spec.time_zone = Some("Europe/Berlin".into())).edited, Some(at(5)));
        }
    }

    #[test]
    fn another_spelling_of_the_same_scheduled_times_is_not_an_edit() {
        for flavor in BOTH {
            for zone in ["UTC", "Etc/UTC"] {
                assert_eq!(update(flavor, |new| new.spec.time_zone = Some(zone.into())).edited, None, "{zone}");
            }
            for schedule in ["@hourly", "00 0-23 * * *", "0 */1 * * ?", "0 * 1-31 1-12 0-6", "0 * 1-31 * 1-5"] {
                assert_eq!(update(flavor, |new| new.spec.schedule = schedule.into()).edited, None, "{schedule}");
            }
            // Days of the month and of the week: both count if one is a star, else one of them is enough.
            for schedule in ["0 * * * 1-5", "0 * 1-30 * *", "0 1-23 * * *", "0 * * 1-11 *", "@every 1h"] {
                assert_eq!(update(flavor, |new| new.spec.schedule = schedule.into()).edited, Some(at(5)), "{schedule}");
            }
        }
    }

    #[test]
    fn an_unparseable_schedule_emits_an_event_and_enqueues_nothing() {
        for flavor in BOTH {
            let reaction = update(flavor, |new| new.spec.schedule = "x".into());
            assert_eq!(reaction.events[0].message, "unparseable schedule for cronjob: x");
            assert_eq!((reaction.operations, reaction.edited), (vec![], Some(at(5))));
        }
    }

    #[test]
    fn any_other_change_enqueues_at_once_and_is_not_an_edit() {
        for flavor in BOTH {
            let reaction = update(flavor, |new| new.spec.suspend = true);
            assert_eq!((reaction.operations, reaction.edited), (vec![Operation::Add(key())], None));
        }
        let resync = |new: &mut CronJob| new.resource_version = cronjob().resource_version;
        assert_eq!(update(Flavor::Kubernetes, resync).operations, [Operation::Add(key())]);
        assert_eq!(update(Flavor::Volcano, resync).operations, []);
    }

    #[test]
    fn a_manually_created_job_is_not_a_scheduled_run() {
        let job = run(Flavor::Kubernetes, 10);
        assert_eq!((job.run_of("cj"), job.run_of("other")), (Some(at(10)), None));
        assert_eq!(Job { key: ObjectKey::new("ns", "by-hand"), ..job.clone() }.run_of("cj"), None);
        assert_eq!(Job { scheduled_time: None, ..job }.run_of("cj"), None);
    }

    #[test]
    fn a_job_enqueues_only_the_cached_cronjob_with_its_owner_uid() {
        for flavor in BOTH {
            let job = child_of(flavor, "job", 0);
            let owned_by = |uid: &'static str| on_job_added(flavor, &job, &|_| Some(uid.into())).operations;
            assert_eq!(owned_by("cj-uid"), [Operation::Add(key())]);
            assert_eq!(owned_by("recreated"), []);
            assert_eq!(on_job_deleted(flavor, &job, &|_| None).operations, []);
        }
    }
}
