//! Decides when the last post about an outbreak is so far from the truth that its news should not wait.
//!
//! Such a change is a *swing*: the number of broken CronJobs has doubled or halved, or a large outage has ended. The
//! posts that are early only because of a swing have a budget, or an outage that flaps would fill the channel.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

use super::outbreak::LARGE_FROM;

/// How many posts may be early within [`BUDGET_PERIOD`].
const BUDGET: usize = 12;
const BUDGET_PERIOD: Duration = Duration::from_secs(3600);

#[derive(Default)]
pub(super) struct Swings {
    broken_at_last_post: usize,
    /// Whether [`LARGE_FROM`] were broken at once since the last end that was posted.
    was_large: bool,
    /// The times of the last [`BUDGET`] early posts, oldest first.
    early_posts: VecDeque<Instant>,
}

impl Swings {
    /// Takes in that [`LARGE_FROM`] or more CronJobs are broken.
    pub(super) fn on_large_outage(&mut self) {
        self.was_large = true;
    }

    pub(super) fn on_post(&mut self, broken: usize, is_end: bool) {
        self.broken_at_last_post = broken;
        if is_end {
            self.was_large = false;
        }
    }

    pub(super) fn on_early_post(&mut self, now: Instant) {
        if self.early_posts.len() == BUDGET {
            self.early_posts.pop_front();
        }
        self.early_posts.push_back(now);
    }

    /// Whether a post that counts `broken` CronJobs would report a swing.
    pub(super) fn is_swing(&self, broken: usize, is_end: bool) -> bool {
        let smaller = broken.min(self.broken_at_last_post);
        let larger = broken.max(self.broken_at_last_post);
        let has_doubled_or_halved = larger >= LARGE_FROM && larger >= 2 * smaller;
        has_doubled_or_halved || is_end && self.was_large
    }

    /// When the budget allows the next early post.
    pub(super) fn next_early_post(&self, now: Instant) -> Instant {
        match self.early_posts.front() {
            Some(oldest) if self.early_posts.len() == BUDGET => *oldest + BUDGET_PERIOD,
            _ => now,
        }
    }
}
