//! Tests of [`Memory`]: how a CronJob actor's own writes override stale caches and expire, and how it tracks edits of
//! the schedule. `at(n)` is `n` minutes after 10:00.

use chrono::TimeDelta;

use super::*;
use crate::model::{CronJobStatus, Job, ObjectKey};
use crate::reconcile::JobCache;
use crate::reconcile::fixtures::{at, child, cronjob};
use crate::schedule::Zone;

/// A Job cache: its Jobs, and the resource version up to which it is complete.
struct Cache(Vec<Arc<Job>>, Option<&'static str>);

impl JobCache for Cache {
    fn children(&self, _: &Uid) -> Vec<Arc<Job>> {
        self.0.clone()
    }
    fn get(&self, key: &ObjectKey) -> Option<Arc<Job>> {
        self.0.iter().find(|job| job.key == *key).cloned()
    }
    fn version(&self) -> Option<Box<str>> {
        self.1.map(Into::into)
    }
}

fn object(cronjob: CronJob) -> Arc<CronJobObject> {
    Arc::new(CronJobObject::plain(Arc::new(cronjob)))
}

fn versioned(version: &str) -> Arc<CronJobObject> {
    object(CronJob { resource_version: version.into(), ..cronjob() })
}

fn memory() -> Memory {
    Memory { uid: cronjob().uid, ..Memory::default() }
}

#[test]
fn a_written_status_overrides_the_cache_until_it_catches_up() {
    let mut memory = memory();
    memory.on_written(&versioned("9"), versioned("10"), at(0));
    assert_eq!(&*memory.newest(&versioned("9"), at(1)).unwrap().resource_version, "10");
    assert_eq!(&*memory.newest(&versioned("11"), at(1)).unwrap().resource_version, "11");
    assert_eq!(memory.writes, PendingWrites::default());
}

#[test]
fn a_written_status_overrides_the_cache_for_at_most_ten_minutes() {
    // After etcd is restored from a backup, resource versions restart below those that were seen.
    let mut memory = memory();
    memory.on_written(&versioned("1000"), versioned("1001"), at(0));
    assert_eq!(&*memory.newest(&versioned("500"), at(9)).unwrap().resource_version, "1001");
    assert_eq!(&*memory.newest(&versioned("500"), at(10)).unwrap().resource_version, "500");
}

#[test]
fn a_success_is_remembered_until_a_status_records_it() {
    let of = |success| CronJobStatus { last_successful_time: success, ..Default::default() };
    let written = |success| object(CronJob { status: of(success), ..cronjob() });
    let unwritten = |memory: &Memory| memory.writes.unwritten_success();
    let mut memory = memory();
    memory.writes.on_unwritten_success(Some(at(5)));
    memory.on_written(&cronjob(), written(Some(at(0))), at(6));
    assert_eq!(unwritten(&memory), Some(at(5)));
    memory.on_written(&cronjob(), written(Some(at(5))), at(7));
    assert_eq!(unwritten(&memory), None);
}

#[test]
fn a_user_can_reset_a_last_schedule_time_that_is_in_the_future() {
    let recorded = |last| {
        let status = CronJobStatus { last_schedule_time: Some(last), ..Default::default() };
        object(CronJob { status, ..cronjob() })
    };
    let mut memory = memory();
    memory.runs.apply(at(60), Observation::Started { running: false });
    memory.accept_reset(Some(at(0)), at(1));
    assert_eq!(memory.started(), Some(at(60)), "no status has recorded the run yet");
    memory.on_written(&cronjob(), recorded(at(60)), at(1));
    memory.accept_reset(Some(at(0)), at(61));
    assert_eq!(memory.started(), Some(at(60)), "a run in the past never starts again");
    memory.accept_reset(Some(at(0)), at(1));
    assert_eq!(memory.started(), None);
}

#[test]
fn with_opaque_versions_a_write_overrides_only_the_version_it_was_based_on() {
    let mut memory = memory();
    memory.on_written(&versioned("x"), versioned("y"), at(0));
    assert_eq!(&*memory.newest(&versioned("x"), at(1)).unwrap().resource_version, "y");
    assert_eq!(&*memory.newest(&versioned("z"), at(1)).unwrap().resource_version, "z");
}

#[test]
fn a_created_job_is_a_child_until_the_cache_shows_it_or_must_have_seen_it() {
    let job = Arc::new(Job { resource_version: "50".into(), ..child("a", 1) });
    let later = |minutes| at(0) + TimeDelta::minutes(minutes);
    let mut memory = memory();
    memory.writes.on_created(job.clone(), at(0));
    assert_eq!(memory.writes.children(&Cache(vec![], None), &cronjob(), later(9)).0.len(), 1);
    assert_eq!(memory.writes.children(&Cache(vec![], Some("49")), &cronjob(), later(9)).0.len(), 1);
    assert_eq!(memory.clone().writes.children(&Cache(vec![], Some("50")), &cronjob(), later(0)).0.len(), 0);
    assert_eq!(memory.clone().writes.children(&Cache(vec![], None), &cronjob(), later(11)).0.len(), 0);
    assert_eq!(memory.writes.children(&Cache(vec![job], None), &cronjob(), later(0)).0.len(), 1);
    assert_eq!(memory.writes, PendingWrites::default());
}

#[test]
fn a_created_job_is_looked_up_if_the_cache_lacks_it_for_ten_minutes() {
    for version in [None, Some("49")] {
        let job = Job { resource_version: "50".into(), scheduled_time: Some(at(0)), ..child("a", 1) };
        let mut memory = memory();
        memory.writes.on_created(Arc::new(job), at(0));
        assert_eq!(memory.writes.children(&Cache(vec![], version), &cronjob(), at(9)).0.len(), 1);
        assert_eq!(memory.writes.children(&Cache(vec![], version), &cronjob(), at(10)), (vec![], Some(at(0))));
    }
}

#[test]
fn a_created_job_that_the_watch_shows_while_the_cache_is_read_is_a_child_all_the_same() {
    /// A cache that is empty when its Jobs are listed, and then advances to the version of the created Job.
    struct Moving(std::sync::atomic::AtomicBool);
    impl JobCache for Moving {
        fn children(&self, _: &Uid) -> Vec<Arc<Job>> {
            self.0.store(true, std::sync::atomic::Ordering::Relaxed);
            Vec::new()
        }
        fn get(&self, _: &ObjectKey) -> Option<Arc<Job>> {
            None
        }
        fn version(&self) -> Option<Box<str>> {
            let moved = self.0.load(std::sync::atomic::Ordering::Relaxed);
            Some(if moved { "50" } else { "49" }.into())
        }
    }
    let mut memory = memory();
    memory.writes.on_created(Arc::new(Job { resource_version: "50".into(), ..child("a", 1) }), at(0));
    assert_eq!(memory.writes.children(&Moving(false.into()), &cronjob(), at(0)).0.len(), 1);
}

#[test]
fn a_deleted_cronjob_hides_all_cached_versions_from_before_its_deletion() {
    let mut memory = memory();
    memory.on_written(&versioned("9"), versioned("10"), at(0));
    memory.on_gone(&versioned("9"), at(1));
    assert_eq!(memory.newest(&versioned("9"), at(1)), None);
    memory.on_gone(&versioned("10"), at(1));
    assert!(memory.newest(&versioned("9"), at(1)).is_none() && memory.newest(&versioned("11"), at(1)).is_some());
}

#[test]
fn a_deleted_job_is_no_child_and_forgotten_when_the_cache_has_dropped_it() {
    let job = Arc::new(child("a", 1));
    let mut memory = memory();
    memory.writes.on_deleted(&job.uid);
    let cache = Cache(vec![job.clone()], None);
    assert_eq!(memory.writes.children(&cache, &cronjob(), at(0)).0, vec![]);
    assert_eq!(memory.writes.job(&cache, &job.key), None);
    assert_eq!(memory.writes.children(&Cache(vec![], None), &cronjob(), at(0)).0, vec![]);
    assert_eq!(memory.writes, PendingWrites::default());
}

#[test]
fn a_job_that_is_deleted_before_the_cache_shows_it_stays_deleted_when_it_does() {
    let job = Arc::new(Job { resource_version: "50".into(), ..child("a", 1) });
    let mut memory = memory();
    memory.writes.on_created(job.clone(), at(0));
    memory.writes.on_deleted(&job.uid);
    assert_eq!(memory.writes.children(&Cache(vec![], Some("49")), &cronjob(), at(0)).0, vec![]);
    let late = Cache(vec![job.clone()], Some("50"));
    assert_eq!(
        (memory.writes.job(&late, &job.key), memory.writes.children(&late, &cronjob(), at(0)).0),
        (None, vec![])
    );
    assert_eq!(
        (memory.writes.children(&late, &cronjob(), at(0)).0, memory.writes.job(&late, &job.key)),
        (vec![], None)
    );
    memory.writes.children(&Cache(vec![], Some("51")), &cronjob(), at(0));
    assert_eq!(memory, Memory { uid: memory.uid.clone(), ..Memory::default() });
    // A Job that the cache never shows is forgotten too, without a lookup on the API server.
    memory.writes.on_created(job.clone(), at(0));
    memory.writes.on_deleted(&job.uid);
    memory.writes.children(&Cache(vec![], None), &cronjob(), at(10));
    assert_eq!(memory, Memory { uid: memory.uid.clone(), ..Memory::default() });
}

#[test]
fn a_run_that_a_read_showed_has_started_however_late_the_cache_is() {
    let status = CronJobStatus { last_schedule_time: Some(at(0)), ..CronJobStatus::default() };
    let mut memory = memory();
    memory.on_live(&versioned("9"), object(CronJob { status, resource_version: "10".into(), ..cronjob() }), at(1));
    assert_eq!(
        (&*memory.newest(&versioned("9"), at(11)).unwrap().resource_version, memory.started()),
        ("9", Some(at(0)))
    );
}

#[test]
fn a_miss_reported_under_a_clock_that_was_ahead_hides_no_later_miss() {
    let mut runs = RunLedger::default();
    assert!(runs.apply(at(60), Observation::Expired).is_some() && runs.apply(at(60), Observation::Expired).is_none());
    runs.forget_future(at(5), None);
    assert!(runs.apply(at(4), Observation::Expired).is_some());
}

/// The cutoff after a reconcile with `schedule` at `minute`.
fn follow(memory: &mut Memory, schedule: &str, minute: i64) -> Option<WallTime> {
    let mut cronjob = cronjob();
    cronjob.spec.schedule = schedule.into();
    memory.schedule.follow(&object(cronjob), None, Zone::UTC, at(minute));
    memory.schedule.cutoff().map(|cutoff| cutoff.at)
}

#[test]
fn an_edit_counts_from_when_it_is_first_seen() {
    let mut memory = memory();
    assert_eq!((follow(&mut memory, "@daily", 1), follow(&mut memory, "0 0 * * *", 2)), (None, None));
    assert_eq!(follow(&mut memory, "@hourly", 3), Some(at(3)));
    memory.set_cutoff(Some(Cutoff { at: at(4), pending: None }));
    assert_eq!(follow(&mut memory, "@hourly", 6), Some(at(4)));
    assert_eq!(follow(&mut memory, "invalid", 7), Some(at(7)));
}

#[test]
fn another_uid_resets_everything_but_the_cutoff() {
    let mut memory = memory();
    memory.set_cutoff(Some(Cutoff { at: at(5), pending: None }));
    let expected = Memory { uid: "other".into(), ..memory.clone() };
    memory.runs.apply(at(4), Observation::Started { running: false });
    memory.runs.apply(at(4), Observation::Unconfirmed);
    memory.writes.on_deleted(&"j".into());
    memory.ensure_uid(&"other".into());
    assert_eq!(memory, expected);
}

#[test]
fn a_cutoff_from_a_clock_that_was_ahead_does_not_come_back() {
    let mut memory = Memory::default();
    memory.set_cutoff(Some(Cutoff { at: at(60), pending: None }));
    assert_eq!((follow(&mut memory, "@daily", 0), follow(&mut memory, "@daily", 61)), (None, None));
}

#[test]
fn memory_is_at_most_288_bytes() {
    assert!(size_of::<Memory>() <= 288, "{}", size_of::<Memory>());
}
