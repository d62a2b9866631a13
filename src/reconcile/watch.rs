//! The CronJob controller's watch event handlers, as pure functions, for both Kubernetes and Volcano CronJobs. Those
//! for Jobs return the CronJobs to enqueue. Any change of a CronJob enqueues it.

use super::profile::profile;
use super::step::Settings;
use super::triggers::named_after;
use crate::model::{CronJob, EventContent, EventType, Flavor, Job, ObjectKey, OwnerReference, Uid};
use crate::plan::effective_schedule;
use crate::schedule::Schedule;

/// The event to emit if an update from `old` to `new` has made the schedule unparseable.
pub fn edit_warning(settings: Settings, old: &CronJob, new: &CronJob) -> Option<EventContent> {
    let is_ignored_resync = old.resource_version == new.resource_version && settings.flavor == Flavor::Volcano;
    let is_unchanged = old.spec.schedule == new.spec.schedule && old.spec.time_zone == new.spec.time_zone;
    if is_ignored_resync || is_unchanged || Schedule::parse(&effective_schedule(&new.spec, settings.local_zone)).is_ok()
    {
        return None;
    }
    let message = format!("unparseable schedule for cronjob: {}", new.spec.schedule);
    Some(EventContent {
        event_type: EventType::Warning,
        reason: "UnParseableCronJobSchedule",
        message,
        due_minutes: None,
    })
}

/// Looks up the uid of a CronJob in the cache.
type Owners<'a> = &'a dyn Fn(&ObjectKey) -> Option<Uid>;

/// The CronJob to enqueue for an added or a deleted Job: the cached one that its controller reference names. Volcano
/// compares the apiVersion as well.
pub fn owner_of(flavor: Flavor, job: &Job, owners: Owners<'_>) -> Option<ObjectKey> {
    let OwnerReference { api_version, kind, name, uid } = job.controller.as_ref()?;
    let api_fits = flavor == Flavor::Kubernetes || **api_version == *profile(flavor).api_version;
    if &**kind != "CronJob" || !api_fits {
        return None;
    }
    let key = ObjectKey::new(job.key.namespace.clone(), &**name);
    (owners(&key)? == *uid).then_some(key)
}

/// Handles a deleted Job that has the name of a run of a CronJob that does not own it. That CronJob is enqueued,
/// because its run may be waiting for the name (rule `freed-name-wakes`).
///
/// The exception is a Volcano Job that is annotated as that run but lacks the owner reference. The controller has
/// deleted it itself, and the run must wait for the backoff.
pub(crate) fn on_name_freed(flavor: Flavor, job: &Job, owners: Owners<'_>) -> Option<ObjectKey> {
    let cronjob = named_after(&job.key);
    let uid = cronjob.as_ref().and_then(owners);
    let is_its_own = uid.is_some() && uid.as_ref() == job.controller.as_ref().map(|owner| &owner.uid);
    let is_disowned = cronjob.as_ref().filter(|_| flavor == Flavor::Volcano).is_some_and(|key| {
        job.run_of(&key.name).is_some() && job.controller.as_ref().is_none_or(|owner| *owner.name != *key.name)
    });
    cronjob.filter(|_| uid.is_some() && !is_its_own && !is_disowned)
}

/// Handles an updated Job by enqueuing its CronJob, and also the previous one if the owner has changed.
pub fn on_job_updated(flavor: Flavor, old: &Job, new: &Job, owners: Owners<'_>) -> Vec<ObjectKey> {
    if old.resource_version == new.resource_version {
        return Vec::new();
    }
    let before = if old.controller == new.controller { None } else { owner_of(flavor, old, owners) };
    let after = owner_of(flavor, new, owners);
    match flavor {
        Flavor::Kubernetes => Vec::from_iter(before.into_iter().chain(after)),
        Flavor::Volcano => Vec::from_iter(after.into_iter().chain(before)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::CronJobObject;
    use crate::reconcile::Edit;
    use crate::reconcile::fixtures::{at, child_of, cronjob, run};
    use crate::schedule::Zone;

    const BOTH: [Flavor; 2] = [Flavor::Kubernetes, Flavor::Volcano];

    fn edited(change: impl FnOnce(&mut CronJob)) -> CronJob {
        let mut new = CronJob { resource_version: "10".into(), ..cronjob() };
        change(&mut new);
        new
    }

    fn is_edit(change: impl FnOnce(&mut CronJob)) -> bool {
        let [old, new] = [cronjob(), edited(change)].map(|cronjob| CronJobObject::plain(cronjob.into()));
        Edit::between(&old, &new, Zone::UTC, at(5)).is_some()
    }

    #[test]
    fn a_new_schedule_or_zone_is_an_edit_and_another_change_is_not() {
        assert!(is_edit(|new| new.spec.schedule = "30 * * * *".into()));
        assert!(is_edit(|new| new.spec.time_zone = Some("Europe/Berlin".into())));
        assert!(!is_edit(|new| new.spec.suspend = true));
    }

    #[test]
    fn another_spelling_of_the_same_scheduled_times_is_not_an_edit() {
        for zone in ["UTC", "Etc/UTC"] {
            assert!(!is_edit(|new| new.spec.time_zone = Some(zone.into())), "{zone}");
        }
        for schedule in ["@hourly", "00 0-23 * * *", "0 */1 * * ?", "0 * 1-31 1-12 0-6", "0 * 1-31 * 1-5"] {
            assert!(!is_edit(|new| new.spec.schedule = schedule.into()), "{schedule}");
        }
        // Days of the month and of the week: both count if one is a star, else one of them is enough.
        for schedule in ["0 * * * 1-5", "0 * 1-30 * *", "0 1-23 * * *", "0 * * 1-11 *", "@every 1h", "x"] {
            assert!(is_edit(|new| new.spec.schedule = schedule.into()), "{schedule}");
        }
    }

    #[test]
    fn an_unparseable_schedule_emits_an_event() {
        for flavor in BOTH {
            let new = edited(|new| new.spec.schedule = "x".into());
            let event = edit_warning(Settings { flavor, local_zone: Zone::UTC }, &cronjob(), &new);
            assert_eq!(event.unwrap().message, "unparseable schedule for cronjob: x");
        }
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
            let owned_by = |uid: &'static str| owner_of(flavor, &job, &|_| Some(uid.into()));
            assert_eq!((owned_by("cj-uid"), owned_by("recreated")), (Some(cronjob().key), None));
            assert_eq!(owner_of(flavor, &job, &|_| None), None);
        }
    }
}
