//! The working copy of the run history, and whether it needs a write.

use std::sync::Arc;

use chrono::{SubsecRound, TimeDelta};

use crate::model::{
    Blocked, CreateError, Cutoff, Day, FinishedRun, History, Reason, RunRecord, StoredHistory, WallTime, shortened,
};

/// While status writes fail, more entries are kept, so that Jobs that stay in `status.active` are reported only once.
const UNWRITTEN_LIMIT: usize = 100;
const LONGEST_ERROR_BYTES: usize = 300;
const RETRY_AFTER: TimeDelta = TimeDelta::seconds(5);
const RETRY_REJECTED_AFTER: TimeDelta = TimeDelta::minutes(10);
/// Until an incident is stored, the commands may contradict the receivers.
const RETRY_INCIDENT_AFTER: TimeDelta = TimeDelta::minutes(1);
/// Another client that overwrites the annotation this soon, this many times in a row, is assumed to do so always.
const OVERWRITTEN_WITHIN: TimeDelta = TimeDelta::minutes(1);
const MOST_OVERWRITES: u8 = 3;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Journal {
    /// Shares its memory with the cached CronJob while the two are equal.
    working: Option<Arc<History>>,
    /// The annotation as last seen on the API server.
    stored: Option<Arc<History>>,
    /// The working copy has a change that is worth a request of its own.
    dirty: bool,
    /// The API server rejected the annotation, so status writes leave it out until the retry.
    rejected: bool,
    /// When the last write failed, until it is time to retry.
    failed_at: Option<WallTime>,
    /// Since when the annotation has held only what this actor wrote.
    intact_since: Option<WallTime>,
    /// How often in a row another client has overwritten it within [`OVERWRITTEN_WITHIN`].
    overwrites: u8,
}

impl Journal {
    pub(super) fn history(&self) -> &History {
        self.working.as_deref().unwrap_or(History::empty())
    }

    pub(super) fn shared(&self) -> Option<Arc<History>> {
        self.working.clone()
    }

    pub(super) fn is_stored(&self) -> bool {
        self.stored.is_some()
    }

    /// Whether it has neither loaded nor recorded anything.
    pub(super) fn is_blank(&self) -> bool {
        self.working.is_none()
    }

    pub(super) fn is_rejected(&self) -> bool {
        self.rejected
    }

    /// Drops the oldest finished request whose annotation was removed, once there are too many of them.
    pub(super) fn forget_requests(&mut self, is_present: impl Fn(&str) -> bool) {
        let requests = self.history().requests.iter().enumerate();
        let mut removed = requests.filter(|(_, progress)| progress.active.is_empty() && !is_present(&progress.id));
        if let Some((oldest, _)) = removed.next().filter(|_| removed.count() >= History::KEPT) {
            self.edit().requests.remove(oldest);
        }
    }

    /// Whether another client keeps removing or replacing the annotation. Call it before [`Self::load`].
    pub(super) fn is_contested(&mut self, current: &StoredHistory, now: WallTime) -> bool {
        let is_intact = matches!(current, StoredHistory::Valid(current) if self.stored.as_ref() == Some(current));
        let Some(since) = self.intact_since.take_if(|_| !is_intact) else { return false };
        let is_soon = now.signed_duration_since(since) < OVERWRITTEN_WITHIN;
        self.overwrites = if is_soon { self.overwrites.saturating_add(1) } else { 0 };
        self.overwrites >= MOST_OVERWRITES
    }

    /// A write without a clear result may have changed the annotation, which must not count as another client's doing.
    pub(super) fn on_write_unconfirmed(&mut self) {
        (self.intact_since, self.overwrites) = (None, 0);
    }

    /// Takes in the annotation. Returns whether it differs from the one seen before.
    pub(super) fn load(&mut self, stored: &StoredHistory) -> bool {
        let StoredHistory::Valid(stored) = stored else { return false };
        let is_new = self.stored.replace(stored.clone()).as_ref() != Some(stored);
        if is_new {
            let local = self.working.replace(stored.clone());
            if let Some(local) = local.filter(|local| local != stored) {
                self.edit().merge(&local);
            }
        }
        if self.history() == &**stored {
            (self.working, self.dirty) = (Some(stored.clone()), false);
        }
        is_new
    }

    /// For changes that can wait for the next write.
    pub(super) fn edit(&mut self) -> &mut History {
        Arc::make_mut(self.working.get_or_insert_default())
    }

    /// For changes that need a write.
    pub(super) fn change(&mut self) -> &mut History {
        self.trim(UNWRITTEN_LIMIT);
        self.dirty = true;
        self.edit()
    }

    /// Returns false if the outcome is known already.
    pub(super) fn add_finished(&mut self, run: &FinishedRun, needs_write: bool) -> bool {
        let is_new = self.history().lacks(run);
        if is_new {
            self.trim(UNWRITTEN_LIMIT);
            self.dirty |= needs_write;
            self.edit().add_finished(run.clone());
        }
        is_new
    }

    /// A cause needs a write if the CronJob and its own Jobs may not show it later.
    pub(super) fn set_blocked(&mut self, blocked: Option<Blocked>) {
        let old = &self.history().blocked;
        if *old != blocked {
            let mut reasons = old.iter().chain(&blocked).map(|blocked| blocked.cause.reason);
            self.dirty |= reasons.any(|reason| reason.is_hold() || reason.is_wait() || reason == Reason::NameTaken);
            self.edit().blocked = blocked;
        }
    }

    pub(super) fn set_queued(&mut self, since: Option<WallTime>) {
        if self.history().queued != since {
            self.change().queued = since;
        }
    }

    /// Keeps the first message for each run, so that retries cause no writes.
    pub(super) fn set_create_error(&mut self, at: WallTime, message: &str) {
        if self.history().create_error.as_ref().is_none_or(|error| error.at != at) {
            let message = shortened(message.to_owned(), LONGEST_ERROR_BYTES);
            self.change().create_error = Some(Box::new(CreateError { at, message }));
        }
    }

    pub(super) fn confirm_ping(&mut self, ping: Option<u32>) {
        if ping.is_some() && ping != self.history().ping {
            self.change().ping = ping;
        }
    }

    pub(super) fn set_cutoff(&mut self, cutoff: Option<(Cutoff, u32)>) {
        let cutoff = cutoff.map(|(cutoff, schedule)| (Cutoff { at: cutoff.at.trunc_subsecs(0), ..cutoff }, schedule));
        if self.history().cutoff != cutoff {
            self.change().cutoff = cutoff;
        }
    }

    pub(super) fn trim(&mut self, kept: usize) {
        if self.history().runs.len() > kept {
            self.edit().trim(kept);
        }
    }

    /// Drops the skips that were recorded under a clock that was ahead, unless `last_run` keeps them from starting.
    /// Also ends a retry delay that is over.
    pub(super) fn forget_future(&mut self, now: WallTime, last_run: Option<WallTime>) {
        let is_ahead = |at: WallTime| Some(at) > last_run && at.signed_duration_since(now) > TimeDelta::minutes(1);
        if self.history().skipped().any(|runs| is_ahead(runs.last)) {
            self.change().runs.retain(|record| !matches!(record, RunRecord::Skipped(runs) if is_ahead(runs.last)));
        }
        if self.history().closed_through.is_some_and(is_ahead) {
            self.change().closed_through = None;
        }
        let ends = self.history().trimmed_ends;
        if [ends.scheduled, ends.requested].into_iter().flatten().any(|end| end - now > TimeDelta::hours(1)) {
            self.edit().trimmed_ends = ends.until(now.trunc_subsecs(0));
        }
        if let Some(days) = self.history().days.until(Day(Day::of(now).0 + 1)) {
            self.edit().days = days;
        }
        if self.failed_at.is_some_and(|at| (now - at).abs() >= self.retry_delay()) {
            (self.failed_at, self.rejected) = (None, false);
        }
    }

    /// The record to write, unless the API server has recently rejected one.
    pub(super) fn snapshot(
        &mut self,
        next: Option<WallTime>,
        marked: bool,
        observed_schedule: Option<u32>,
        fit: impl Fn(&mut History),
    ) -> Option<Arc<History>> {
        if self.rejected {
            return None;
        }
        let history = self.edit();
        (history.next, history.marked, history.observed_schedule) = (next, marked, observed_schedule);
        history.observed.take_if(|_| observed_schedule.is_none());
        let mut snapshot = self.working.clone()?;
        if snapshot.runs.len() > History::KEPT {
            Arc::make_mut(&mut snapshot).trim(History::KEPT);
        }
        if snapshot.may_need_fitting() {
            fit(Arc::make_mut(&mut snapshot));
        }
        Some(snapshot)
    }

    pub(super) fn needs_write(&self) -> bool {
        self.dirty && self.failed_at.is_none()
    }

    pub(super) fn retry_at(&self) -> Option<WallTime> {
        self.failed_at.filter(|_| self.dirty)?.checked_add_signed(self.retry_delay())
    }

    fn retry_delay(&self) -> TimeDelta {
        match self.stored.as_deref().unwrap_or(History::empty()) {
            _ if !self.rejected => RETRY_AFTER,
            stored if stored.incident == self.history().incident => RETRY_REJECTED_AFTER,
            _ => RETRY_INCIDENT_AFTER,
        }
    }

    /// A write with the [snapshot](Self::snapshot) succeeded. Returns false if the response lacks the record.
    pub(super) fn on_written(&mut self, response: &StoredHistory, now: WallTime, fit: impl Fn(&mut History)) -> bool {
        self.trim(History::KEPT);
        if self.history().may_need_fitting() {
            fit(self.edit());
        }
        let is_stored = matches!(response, StoredHistory::Valid(stored) if **stored == *self.history());
        if is_stored {
            self.load(response);
            self.intact_since.get_or_insert(now);
        }
        is_stored
    }

    pub(super) fn on_write_failed(&mut self, rejected: bool, now: WallTime) {
        (self.rejected, self.failed_at) = (rejected, Some(now));
    }
}
