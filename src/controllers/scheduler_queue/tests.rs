use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::rotation::Demand;
use super::state::{PodState, State};
use crate::api::scheduler_name;
use crate::clock::Clock;
use crate::model::{ObjectKey, RequestGroup, Uid, WallTime};

fn other(pods: usize) -> Demand {
    Demand { group: RequestGroup::Other, pods, is_first: true }
}

fn time_sensitive(pods: usize) -> Demand {
    Demand { group: RequestGroup::TimeSensitive, ..other(pods) }
}

/// The queue with Jobs that create their Pods at once, and one scheduler. It advances in steps of a millisecond.
struct Model {
    state: State,
    start: Instant,
    now_ms: u64,
    scheduler: Arc<str>,
    /// The scheduler handles one Pod in this time.
    period_ms: u64,
    watch_delay_ms: u64,
    missing: BTreeMap<ObjectKey, Demand>,
    at_scheduler: VecDeque<Uid>,
    longest_queue: usize,
    watch_events: VecDeque<(u64, Uid, PodState)>,
    /// The namespace and the group of each Pod, in the order of creation.
    created: Vec<(Arc<str>, RequestGroup)>,
}

impl Model {
    fn new(period_ms: u64, watch_delay_ms: u64) -> Self {
        Self {
            state: State::default(),
            start: Clock::system().mono(),
            now_ms: 0,
            scheduler: "default-scheduler".into(),
            period_ms,
            watch_delay_ms,
            missing: BTreeMap::new(),
            at_scheduler: VecDeque::new(),
            longest_queue: 0,
            watch_events: VecDeque::new(),
            created: Vec::new(),
        }
    }

    fn now(&self) -> Instant {
        self.start + Duration::from_millis(self.now_ms)
    }

    fn add_jobs(&mut self, namespace: &str, jobs: usize, pods: usize) {
        self.add_jobs_with(namespace, jobs, other(pods));
    }

    fn add_jobs_with(&mut self, namespace: &str, jobs: usize, demand: Demand) {
        for _ in 0..jobs {
            let key = ObjectKey::new(namespace, format!("job-{}", self.missing.len()));
            self.missing.insert(key.clone(), demand);
            self.reconcile(&key);
        }
    }

    fn reconcile(&mut self, key: &ObjectKey) {
        let (now, wanted) = (self.now(), self.missing[key]);
        let allowed = self.state.take_turn(key, &self.scheduler, wanted, now);
        for _ in 0..allowed {
            let uid = Uid::from(self.created.len().to_string().as_str());
            self.state.on_created(key, &uid, now);
            self.created.push((key.namespace.clone(), wanted.group));
            self.watch_events.push_back((self.now_ms + self.watch_delay_ms, uid.clone(), PodState::Unhandled));
            self.at_scheduler.push_back(uid);
        }
        if allowed > 0 {
            self.state.leave(key, now);
        }
        let left_over = Demand { pods: wanted.pods - allowed, is_first: wanted.is_first && allowed == 0, ..wanted };
        if left_over.pods > 0 {
            self.state.wait(key, &self.scheduler, left_over, WallTime::UNIX_EPOCH, now);
        }
        self.missing.insert(key.clone(), left_over);
    }

    /// Returns the number of Pods that were created meanwhile.
    fn pass(&mut self, seconds: u64) -> usize {
        let before = self.created.len();
        self.longest_queue = 0;
        for _ in 0..seconds * 1000 {
            self.now_ms += 1;
            if self.now_ms.is_multiple_of(self.period_ms)
                && let Some(uid) = self.at_scheduler.pop_front()
            {
                self.watch_events.push_back((self.now_ms + self.watch_delay_ms, uid, PodState::Handled));
            }
            while self.watch_events.front().is_some_and(|(at_ms, ..)| *at_ms <= self.now_ms) {
                let (_, uid, shown) = self.watch_events.pop_front().unwrap();
                self.state.on_pod(&uid, shown, self.now());
            }
            if self.now_ms.is_multiple_of(50) {
                self.state.advance(self.now());
            }
            for key in self.state.take_called() {
                self.reconcile(&key);
            }
            self.longest_queue = self.longest_queue.max(self.at_scheduler.len());
        }
        self.created.len() - before
    }
}

#[test]
fn a_scheduler_of_any_speed_is_kept_busy_with_a_short_queue_also_behind_a_slow_watch() {
    for (per_second, watch_delay_ms) in [(50, 5), (50, 1000), (500, 5), (500, 200), (500, 1000)] {
        let mut model = Model::new(1000 / per_second, watch_delay_ms);
        model.add_jobs("busy", 12_000, 1);
        model.pass(if watch_delay_ms < 1000 { 3 } else { 20 });
        let created = model.pass(4) as u64;
        let case = format!("{per_second} a second, {watch_delay_ms} ms: {created}, {}", model.longest_queue);
        assert!(created >= per_second * 4 * 95 / 100, "{case}");
        assert!(model.longest_queue as u64 <= per_second * 6 / 10, "{case}");
    }
}

#[test]
fn a_scheduler_that_handles_nothing_gets_twenty_pods_or_ten_jobs_a_second() {
    // In the first three seconds, it gets twenty Jobs.
    for (jobs, pods, expected) in [(2000, 1, 630..=635), (1, 5000, 1200..=1225)] {
        let mut model = Model::new(u64::MAX, 5);
        model.add_jobs("busy", jobs, pods);
        assert_eq!(model.created.len(), 50);
        let created = model.pass(60);
        assert!(expected.contains(&created), "{jobs} Jobs: {created}");
    }
}

#[test]
fn a_scheduler_that_slows_down_to_half_the_floor_keeps_a_short_queue() {
    let mut model = Model::new(20, 5);
    model.add_jobs("busy", 3000, 1);
    model.pass(10);
    model.period_ms = 100;
    assert!(model.pass(60) >= 600);
    assert!(model.longest_queue <= 70, "{}", model.longest_queue);

    model.period_ms = 20;
    model.pass(3);
    assert!(model.pass(4) >= 195);
}

/// As behind a saturated API server. In every other second, it is faster than the floor.
#[test]
fn a_scheduler_that_is_slower_than_the_floor_only_on_average_keeps_a_short_queue() {
    let mut model = Model::new(20, 5);
    model.add_jobs("busy", 3000, 1);
    for period_ms in [40, 200].repeat(60) {
        model.period_ms = period_ms;
        model.pass(1);
        assert!(model.longest_queue <= 70, "{} after {} ms", model.longest_queue, model.now_ms);
    }
    assert!(model.created.len() >= 15 * 120);
}

#[test]
fn a_late_watch_does_not_lower_the_floor_at_the_start_of_a_burst() {
    let mut model = Model::new(20, 2000);
    for _ in 0..2 {
        model.add_jobs("busy", 200, 1);
        assert_eq!(model.pass(2), 40);
        model.pass(60);
    }
}

/// As under a quota, which rejects the create.
#[test]
fn first_turns_that_create_no_pod_leave_the_floor_to_the_others() {
    let mut model = Model::new(u64::MAX, 5);
    model.add_jobs("busy", 150, 1);
    model.pass(8);
    let (key, now) = (ObjectKey::new("rejected", "job"), model.now());
    for _ in 0..100 {
        assert_eq!(model.state.take_turn(&key, &model.scheduler, other(1), now), 1);
        model.state.leave(&key, now);
    }
    model.add_jobs("later", 100, 1);
    assert_eq!(model.created.len(), 160);
}

#[test]
fn namespaces_get_equally_many_pods_however_wide_their_jobs_are() {
    let mut model = Model::new(20, 5);
    model.add_jobs("narrow", 1000, 1);
    model.add_jobs("wide", 1, 1000);
    model.add_jobs("several", 200, 5);
    model.pass(18);
    for namespace in ["narrow", "wide", "several"] {
        let pods = model.created[50..].iter().filter(|(name, _)| **name == *namespace).count();
        assert!((270..=330).contains(&pods), "{namespace}: {pods}");
    }
}

#[test]
fn a_single_run_goes_before_hundreds_of_busy_namespaces() {
    let mut model = Model::new(20, 5);
    (0..400).for_each(|number| model.add_jobs(&format!("busy-{number}"), 10, 1));
    model.pass(10);
    model.add_jobs("single", 1, 1);
    model.pass(1);
    assert!(model.created.iter().any(|(namespace, _)| &**namespace == "single"));
}

fn time_sensitive_among(pods: &[(Arc<str>, RequestGroup)]) -> usize {
    pods.iter().filter(|(_, group)| *group == RequestGroup::TimeSensitive).count()
}

#[test]
fn the_groups_get_equally_many_pods_however_many_namespaces_and_pods_their_jobs_have() {
    for (few, many) in [(time_sensitive(1), other(1)), (time_sensitive(500), other(1)), (other(1), time_sensitive(5))] {
        let mut model = Model::new(20, 5);
        (0..40).for_each(|number| model.add_jobs_with(&format!("busy-{number}"), 50, many));
        // The other group has been alone for a while, which gives neither a claim.
        model.pass(10);
        model.add_jobs_with("busy-0", 500 / few.pods, few);
        let before = model.created.len();
        assert!(model.pass(12) >= 575);
        let share = time_sensitive_among(&model.created[before..][..575]);
        assert!((260..=315).contains(&share), "{} and {} Pods: {share}", few.pods, many.pods);
    }
}

#[test]
fn a_single_run_of_either_group_goes_before_the_busy_namespaces_of_both() {
    for single in [time_sensitive(1), other(1)] {
        let mut model = Model::new(20, 5);
        (0..400).for_each(|number| model.add_jobs(&format!("busy-{number}"), 10, 1));
        model.pass(12);
        // The Jobs of the first five have not waited, so those count as having had no turn.
        (5..400).for_each(|number| model.add_jobs_with(&format!("busy-{number}"), 1, time_sensitive(1)));
        let before = model.created.len();
        model.add_jobs_with("single", 1, single);
        model.pass(1);
        assert_eq!(&*model.created[before].0, "single");
    }
}

#[test]
fn a_job_whose_group_changes_while_it_waits_keeps_its_place_and_leaves_nothing_behind() {
    let mut model = Model::new(20, 5);
    model.add_jobs("busy", 100, 1);
    let [edited, deleted] = ["job-60", "job-99"].map(|name| ObjectKey::new("busy", name));
    for key in [&edited, &deleted] {
        model.missing.insert(key.clone(), time_sensitive(1));
        model.reconcile(key);
    }
    model.state.leave(&deleted, model.now());
    model.pass(5);
    assert_eq!((model.created.len(), model.created[60].1), (99, RequestGroup::TimeSensitive));
    assert_eq!(model.state.waiting(), 0);
}

#[test]
fn hundreds_of_stalled_namespaces_get_one_turn_each_and_keep_no_other_from_its_own() {
    let (mut state, start) = (State::default(), Clock::system().mono());
    let scheduler: Arc<str> = "default-scheduler".into();
    for number in 0..4000 {
        let key = ObjectKey::new((number % 400).to_string(), number.to_string());
        state.wait(&key, &scheduler, other(1), WallTime::UNIX_EPOCH + Duration::from_secs(number), start);
    }
    let after = |seconds| start + Duration::from_secs(seconds);
    (0..100).for_each(|second| state.advance(after(second)));
    let turns = state.take_called().len();
    assert!((400..500).contains(&turns), "those of the first two seconds come on top: {turns}");
    assert_eq!(state.take_turn(&ObjectKey::new("healthy", "job"), &scheduler, other(1), after(100)), 1);
}

#[test]
fn the_other_group_of_a_stalled_namespace_is_served_until_a_turn_of_its_own_stalls() {
    for (stalled, later) in [(other(1), time_sensitive(1)), (time_sensitive(1), other(1))] {
        let (mut state, start) = (State::default(), Clock::system().mono());
        let scheduler: Arc<str> = "default-scheduler".into();
        let key = |number: usize| ObjectKey::new("mixed", number.to_string());
        let after = |seconds| start + Duration::from_secs(seconds);
        for number in 0..4 {
            assert_eq!(state.take_turn(&key(number), &scheduler, stalled, start), 1);
        }
        state.wait(&key(4), &scheduler, stalled, WallTime::UNIX_EPOCH, after(3));
        state.wait(&key(5), &scheduler, later, WallTime::UNIX_EPOCH, after(3));
        assert_eq!(state.take_called(), [key(5)]);

        // That turn stalls too, as behind a webhook that hangs.
        assert_eq!(state.take_turn(&key(6), &scheduler, later, after(6)), 0);
        state.leave(&key(5), after(6));
        assert_eq!(state.take_turn(&key(6), &scheduler, later, after(6)), 1);
    }
}

#[test]
fn pods_that_the_scheduler_never_handles_slow_the_others_for_ten_seconds() {
    let mut model = Model::new(20, 5);
    model.add_jobs("gang", 40, 1);
    model.at_scheduler.clear();
    model.add_jobs("busy", 2000, 1);
    assert!((115..=125).contains(&model.pass(9)));
    model.pass(2);
    assert!(model.pass(4) >= 195);
}

#[test]
fn nothing_is_remembered_after_a_burst() {
    let mut model = Model::new(20, 5);
    model.add_jobs("busy", 200, 2);
    assert!(model.state.waiting() > 100);
    model.pass(30);
    assert_eq!((model.created.len(), model.state.waiting()), (400, 0));
    let key = ObjectKey::new("later", "job");
    assert_eq!(model.state.take_turn(&key, &"other".into(), other(1), model.now()), 1);
    model.state.leave(&key, model.now());
    assert_eq!(model.state.remembered(), 1, "only the scheduler of the last Job");
}

#[test]
fn only_a_pod_without_a_node_or_a_gate_waits_for_a_scheduler() {
    for (spec, expected) in [
        ("{}", Some("default-scheduler")),
        (r#"{"schedulerName":"volcano","nodeName":"","schedulingGates":[]}"#, Some("volcano")),
        (r#"{"nodeName":"n"}"#, None),
        (r#"{"schedulingGates":[{"name":"kueue"}]}"#, None),
        ("7", None),
    ] {
        assert_eq!(scheduler_name(&format!(r#"{{"spec":{spec}}}"#)).as_deref(), expected, "{spec}");
    }
}
