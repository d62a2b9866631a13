//! Tests of the engine, and the helpers that they share.
//!
//! A `Fixture` has a supervisor whose `ScriptedReconciler` records every reconcile and returns what the test has
//! scripted. Most tests run on tokio's paused time, with a wall clock that starts at noon.

mod failover;
mod lifecycle;
mod messages;
mod requeues;

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use chrono::{TimeDelta, TimeZone};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::permits::{Permit, Permits};
use super::*;
use crate::clock::Clock;
use crate::model::WallTime;

/// How long reconciles may take to finish during shutdown.
const BUDGET: Duration = Duration::from_secs(30);

/// A generation for which `Reconciler::due` panics.
const PANICS_IN_DUE: u32 = u32::MAX;

/// A key like that of the real controllers, which the engine may not import.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct ObjectKey {
    namespace: Arc<str>,
    name: Arc<str>,
}

impl std::fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        std::fmt::Debug::fmt(self, f)
    }
}

impl ObjectKey {
    fn new(namespace: impl Into<Arc<str>>, name: impl Into<Arc<str>>) -> Self {
        Self { namespace: namespace.into(), name: name.into() }
    }
}

/// What the next reconcile, of any key, does. Without a script, it succeeds or reports that the object was deleted.
#[derive(Clone)]
enum Script {
    Return(Next),
    Panic,
    /// Yields this many times, then returns.
    Yield(u32, Next),
    /// Waits until the test notifies it, then returns.
    Wait(Arc<Notify>, Next),
    /// Like `Wait`, but calls `give_way` first.
    GiveWay(Arc<Notify>, Next),
}

/// A message to an actor. The mailbox holds the object's latest generation, or `None` once it is deleted.
#[derive(Clone, Copy)]
enum TestMessage {
    Generation(u32),
    Deleted,
    /// Leaves the mailbox unchanged, and makes `fold` return this value.
    Requests(Wake),
    /// Makes `fold` panic.
    Panic,
}

/// The record of one reconcile.
#[derive(Clone, Debug, PartialEq)]
struct Reconciled {
    key: ObjectKey,
    generation: Option<u32>,
    /// How many reconciles have used the actor's current state, including this one.
    count: u32,
    at: WallTime,
}

#[derive(Default)]
struct ScriptedReconciler {
    script: Mutex<VecDeque<Script>>,
    reconciles: Mutex<Vec<Reconciled>>,
    /// The states that were discarded after panics.
    discarded: Mutex<Vec<u32>>,
}

impl Reconciler for ScriptedReconciler {
    type Key = ObjectKey;
    type Message = TestMessage;
    type Mailbox = Option<u32>;
    type Mail = Option<u32>;
    type State = u32;

    fn tenant(key: &ObjectKey) -> u64 {
        stable_hash(&key.namespace)
    }

    fn fold(&self, _key: &ObjectKey, mailbox: &mut Option<u32>, message: TestMessage, _now: WallTime) -> Wake {
        match message {
            TestMessage::Generation(generation) => *mailbox = Some(generation),
            TestMessage::Deleted => *mailbox = None,
            TestMessage::Requests(wake) => return wake,
            TestMessage::Panic => panic!("on purpose"),
        }
        Wake::Now
    }

    fn discard(&self, count: u32) {
        self.discarded.lock().unwrap().push(count);
    }

    fn collect(&self, _key: &ObjectKey, mailbox: &Option<u32>) -> Option<u32> {
        *mailbox
    }

    /// An object with generation `n` is due `n` seconds after noon. With generation 0 it is never due.
    fn due(&self, _key: &ObjectKey, generation: &Option<u32>, _now: WallTime) -> Option<WallTime> {
        assert_ne!(*generation, Some(PANICS_IN_DUE), "on purpose");
        generation.filter(|generation| *generation > 0).and_then(|generation| Fixture::at_s(generation.into()))
    }

    fn new_state(&self, _key: &ObjectKey) -> u32 {
        0
    }

    async fn step(&self, key: &ObjectKey, count: &mut u32, generation: Option<u32>, context: &StepContext) -> Next {
        *count += 1;
        let (count, at) = (*count, context.now);
        self.reconciles.lock().unwrap().push(Reconciled { key: key.clone(), generation, count, at });
        let script = self.script.lock().unwrap().pop_front();
        match script {
            Some(Script::Return(next)) => next,
            Some(Script::Panic) => panic!("on purpose"),
            Some(Script::Yield(times, next)) => {
                for _ in 0..times {
                    tokio::task::yield_now().await;
                }
                next
            }
            Some(Script::Wait(resume, next)) => {
                resume.notified().await;
                next
            }
            Some(Script::GiveWay(resume, next)) => {
                context.give_way();
                resume.notified().await;
                next
            }
            None if generation.is_some() => Next::done(None),
            None => Next::gone(),
        }
    }
}

/// A supervisor of scripted actors.
struct Fixture {
    clock: Clock,
    supervisor: Supervisor<ScriptedReconciler>,
    stop: CancellationToken,
    tasks: TaskTracker,
}

impl Fixture {
    fn new() -> Self {
        Self::on(Clock::starting_at(noon()))
    }

    fn on(clock: Clock) -> Self {
        let options = Options { shards: 2, concurrent_steps: 8, ..Options::new(clock.clone()) };
        let supervisor = Supervisor::new(ScriptedReconciler::default(), options);
        Self { clock, supervisor, stop: CancellationToken::new(), tasks: TaskTracker::new() }
    }

    /// A fixture whose supervisor is running and open.
    fn opened() -> Self {
        let fixture = Self::new();
        fixture.supervisor.open();
        fixture.run();
        fixture
    }

    fn run(&self) -> JoinHandle<usize> {
        let (supervisor, stop) = (self.supervisor.clone(), self.stop.clone());
        self.tasks.spawn(async move { supervisor.run(stop, BUDGET).await })
    }

    fn script(&self, script: impl IntoIterator<Item = Script>) {
        self.supervisor.reconciler().script.lock().unwrap().extend(script);
    }

    fn send(&self, name: &str, message: TestMessage) {
        self.supervisor.send(key(name), message);
    }

    fn reconciles(&self) -> Vec<Reconciled> {
        self.supervisor.reconciler().reconciles.lock().unwrap().clone()
    }

    /// The start of each reconcile so far, in whole seconds after noon.
    fn reconcile_times_s(&self) -> Vec<i64> {
        self.reconciles().iter().map(|reconcile| (reconcile.at - noon()).num_seconds()).collect()
    }

    /// A permit for a reconcile that the test runs directly, without a worker.
    fn permit(&self) -> Permit {
        Permits::for_one_of(1, 1, 0).acquire(0)
    }

    /// A due time this many seconds after noon.
    fn at_s(seconds: i64) -> Option<WallTime> {
        Some(noon() + TimeDelta::seconds(seconds))
    }
}

fn noon() -> WallTime {
    chrono::Utc.with_ymd_and_hms(2026, 3, 8, 12, 0, 0).unwrap()
}

fn key(name: &str) -> ObjectKey {
    ObjectKey::new("default", name)
}

/// Advances the paused time. Everything that becomes due in the meantime runs.
async fn sleep_ms(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}
