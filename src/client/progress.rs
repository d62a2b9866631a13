//! [`Progress`]: what a command is working on, for a line on the user's terminal.
//!
//! Invariants
//! - The line is on the screen only while a [`Step`] is open and nothing [hides](Progress::hide) it. Output between
//!   steps therefore needs no care. Output during a step must hide the line, as the `CommandReporter` does.
//! - Of several open steps the oldest is shown, because the others are its parts.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::{Stream, StreamExt};
use parking_lot::Mutex;
use tokio::time::sleep;
use tokio_util::task::TaskTracker;

/// A command that ends sooner shows no progress.
const SHOWN_AFTER: Duration = Duration::from_secs(1);
const DRAW_EVERY: Duration = Duration::from_millis(200);

/// Draws the line.
pub(crate) trait ProgressView: Send {
    /// Shows `count` in place of the previous one.
    fn show(&mut self, count: &StepCount);
    fn clear(&mut self);
}

/// How far one step has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StepCount {
    /// Such as `Listing Jobs`.
    pub(crate) what: String,
    pub(crate) done: usize,
    pub(crate) total: Option<usize>,
}

/// The progress of one command. The default shows nothing.
#[derive(Clone, Default)]
pub(crate) struct Progress(Option<Arc<Mutex<State>>>);

struct State {
    view: Box<dyn ProgressView>,
    /// The open steps by their number.
    steps: BTreeMap<u64, StepCount>,
    last_number: u64,
    shown: Option<StepCount>,
    /// How many [`Hidden`] exist.
    hiders: usize,
    /// Whether the line was hidden since the last attempt to draw it. It then waits for the next, so that it neither
    /// flickers between lines of output nor overtakes one that is still in a pipe.
    was_hidden: bool,
}

impl State {
    fn draw(&mut self) {
        let was_hidden = std::mem::replace(&mut self.was_hidden, self.hiders > 0);
        let Some(oldest) = self.steps.values().next() else { return };
        if !was_hidden && self.shown.as_ref() != Some(oldest) {
            self.view.show(oldest);
            self.shown = Some(oldest.clone());
        }
    }

    fn clear(&mut self) {
        if self.shown.take().is_some() {
            self.view.clear();
        }
    }
}

impl Progress {
    /// Starts to draw on `view`, until the last clone is dropped. It must be called on a tokio runtime.
    pub(crate) fn shown_on(view: impl ProgressView + 'static) -> Self {
        let (view, steps) = (Box::new(view), BTreeMap::new());
        let state = State { view, steps, last_number: 0, shown: None, hiders: 0, was_hidden: false };
        let state = Arc::new(Mutex::new(state));
        TaskTracker::new().spawn(keep_drawing(Arc::downgrade(&state)));
        Self(Some(state))
    }

    fn update(&self, change: impl FnOnce(&mut State)) {
        if let Some(state) = &self.0 {
            change(&mut state.lock());
        }
    }

    /// Opens a step that works on `total` objects, if their number is known.
    pub(crate) fn step(&self, what: &str, total: Option<usize>) -> Step {
        let mut number = 0;
        self.update(|state| {
            state.last_number += 1;
            number = state.last_number;
            state.steps.insert(number, StepCount { what: what.to_owned(), done: 0, total });
        });
        Step { progress: self.clone(), number }
    }

    /// Opens a step that counts `items`, and ends when the returned iterator is dropped.
    pub(crate) fn count<I: Iterator>(&self, what: &str, items: I) -> impl Iterator<Item = I::Item> + use<I> {
        let step = self.step(what, exact(items.size_hint()));
        items.inspect(move |_| step.advance(1))
    }

    /// Like [`Self::count`], for the results of concurrent requests.
    pub(crate) fn count_stream<S: Stream>(&self, what: &str, items: S) -> impl Stream<Item = S::Item> + use<S> {
        let step = self.step(what, exact(items.size_hint()));
        items.inspect(move |_| step.advance(1))
    }

    /// Removes the line from the screen until the result is dropped.
    pub(crate) fn hide(&self) -> Hidden {
        self.update(|state| {
            state.hiders += 1;
            state.was_hidden = true;
            state.clear();
        });
        Hidden(self.clone())
    }
}

fn exact((at_least, at_most): (usize, Option<usize>)) -> Option<usize> {
    at_most.filter(|at_most| *at_most == at_least)
}

async fn keep_drawing(state: Weak<Mutex<State>>) {
    sleep(SHOWN_AFTER).await;
    while let Some(state) = state.upgrade() {
        state.lock().draw();
        sleep(DRAW_EVERY).await;
    }
}

/// A part of a command's work. It ends when it is dropped.
#[must_use]
pub(crate) struct Step {
    progress: Progress,
    number: u64,
}

impl Step {
    pub(crate) fn advance(&self, objects: usize) {
        self.progress.update(|state| {
            if let Some(count) = state.steps.get_mut(&self.number) {
                count.done += objects;
            }
        });
    }
}

impl Drop for Step {
    fn drop(&mut self) {
        self.progress.update(|state| {
            state.steps.remove(&self.number);
            if state.steps.is_empty() {
                state.clear();
            }
        });
    }
}

/// Keeps the line off the screen.
#[must_use]
pub(crate) struct Hidden(Progress);

impl Drop for Hidden {
    fn drop(&mut self) {
        self.0.update(|state| state.hiders -= 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The line that is on the screen.
    #[derive(Clone, Default)]
    struct Screen(Arc<Mutex<String>>);

    impl ProgressView for Screen {
        fn show(&mut self, StepCount { what, done, total }: &StepCount) {
            *self.0.lock() = format!("{what} {done} {total:?}");
        }

        fn clear(&mut self) {
            self.0.lock().clear();
        }
    }

    impl Screen {
        fn now(&self) -> String {
            self.0.lock().clone()
        }

        async fn after_ms(&self, ms: u64) -> String {
            sleep(Duration::from_millis(ms)).await;
            self.now()
        }
    }

    fn start() -> (Progress, Screen) {
        let screen = Screen::default();
        (Progress::shown_on(screen.clone()), screen)
    }

    #[tokio::test(start_paused = true)]
    async fn a_step_shows_once_the_command_has_run_for_a_second_and_leaves_nothing_behind() {
        let (progress, screen) = start();
        let step = progress.step("Listing", None);
        step.advance(500);
        assert_eq!(screen.after_ms(990).await, "");
        assert_eq!(screen.after_ms(20).await, "Listing 500 None");
        drop(step);
        assert_eq!((screen.now(), screen.after_ms(1000).await), Default::default());

        let mut items = progress.count("Checking", 0..3);
        items.next();
        assert_eq!(screen.after_ms(200).await, "Checking 1 Some(3)");
    }

    #[tokio::test(start_paused = true)]
    async fn the_parts_of_a_step_do_not_replace_it() {
        let (progress, screen) = start();
        let _whole = progress.step("Reading", Some(200));
        let part = progress.step("Listing", None);
        assert_eq!(screen.after_ms(1010).await, "Reading 0 Some(200)");
        drop(part);
        assert_eq!(screen.now(), "Reading 0 Some(200)");
    }

    #[tokio::test(start_paused = true)]
    async fn the_line_returns_only_after_the_last_prompt_has_ended() {
        let (progress, screen) = start();
        let step = progress.step("Listing", None);
        assert_ne!(screen.after_ms(1010).await, "");
        let prompt = progress.hide();
        assert_eq!(screen.now(), "");
        drop(progress.hide());
        step.advance(1);
        assert_eq!(screen.after_ms(60_000).await, "");
        drop(prompt);
        assert_eq!(screen.after_ms(200).await, "");
        assert_eq!(screen.after_ms(200).await, "Listing 1 None");
    }
}
