//! Shares the CPU between tests that use a real control plane.
//!
//! The harness runs one test per core, but most of `live` waits for the clock, so `.ci/run` gives it a thread for each
//! test. A test then waits here for its turn and keeps it until its thread ends. Other binaries are not affected.

use std::cell::OnceCell;
use std::num::NonZeroUsize;
use std::process::Command;
use std::sync::{Condvar, LazyLock, Mutex};

use tokio::sync::{Semaphore, SemaphorePermit};

/// How a test uses the CPU.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Load {
    /// The default. These run in order of arrival, [`SLOTS`] at a time, at a lower priority.
    Busy,
    /// Mostly waits, but must be on time when it acts. Needs no slot.
    Timed,
    /// Asserts on delays of a second, so it runs when no other test does.
    Alone,
}

static SLOTS: LazyLock<usize> = LazyLock::new(|| {
    let cores = || std::thread::available_parallelism().unwrap();
    let parse = |text: String| text.parse().expect("CRONJOB_TEST_SLOTS is a positive number");
    NonZeroUsize::get(std::env::var("CRONJOB_TEST_SLOTS").map_or_else(|_| cores(), parse))
});

struct State {
    running: Vec<Load>,
    /// How many busy tests have arrived, and how many of them were let in.
    arrived: usize,
    admitted: usize,
}

static STATE: Mutex<State> = Mutex::new(State { running: Vec::new(), arrived: 0, admitted: 0 });
static CHANGED: Condvar = Condvar::new();

thread_local! {
    static TURN: OnceCell<Turn> = const { OnceCell::new() };
}

/// Blocks until the current test may run. Only a test's first call counts, so it may start several control planes.
pub(crate) fn take(load: Load) {
    if env!("CARGO_CRATE_NAME") == "live" {
        TURN.with(|turn| _ = turn.get_or_init(|| Turn::wait(load)));
    }
}

/// Held while a kube-apiserver starts, which keeps a core busy for seconds.
pub(crate) async fn starting() -> SemaphorePermit<'static> {
    static STARTING: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(*SLOTS));
    STARTING.acquire().await.unwrap()
}

struct Turn(Load);

impl Turn {
    fn wait(load: Load) -> Self {
        let (slots, is_busy) = (*SLOTS, load == Load::Busy);
        let mut state = STATE.lock().unwrap();
        let ticket = state.arrived;
        state.arrived += usize::from(is_busy);
        let must_wait = |state: &mut State| {
            let count = |load| state.running.iter().filter(|other| **other == load).count();
            match load {
                Load::Busy => count(Load::Alone) > 0 || count(Load::Busy) >= slots || state.admitted < ticket,
                Load::Timed => count(Load::Alone) > 0,
                Load::Alone => !state.running.is_empty(),
            }
        };
        let mut state = CHANGED.wait_while(state, must_wait).unwrap();
        state.admitted += usize::from(is_busy);
        state.running.push(load);
        drop(state);
        CHANGED.notify_all();
        if is_busy {
            lower_priority();
        }
        Self(load)
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut state = STATE.lock().unwrap();
        let index = state.running.iter().position(|load| *load == self.0).unwrap();
        state.running.swap_remove(index);
        CHANGED.notify_all();
    }
}

/// On Linux, each thread has its own priority, and the processes that it starts inherit it.
fn lower_priority() {
    if let Ok(thread) = std::fs::read_link("/proc/thread-self") {
        let _ = Command::new("renice").args(["-n", "5", "-p"]).arg(thread.file_name().unwrap()).output();
    }
}
