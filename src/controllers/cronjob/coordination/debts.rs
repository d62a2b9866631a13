//! [`Debts`]: what this process remembers of the times that CronJobs owe, beyond the annotations that store them.
//!
//! A deploy can erase the run history of a CronJob, or delete the CronJob and create it again. Its dependents then go by
//! the history in the leader's memory, and its successor inherits the debts.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use tokio::time::Instant;

use crate::model::{History, ObjectKey, StoredHistory, Uid};
use crate::plan::CronJobObject;

/// For how long after a deletion a new CronJob with the same name inherits the debts.
const INHERITED_WITHIN: Duration = Duration::from_mins(5);

/// The memory for the CronJobs of one API.
#[derive(Default)]
pub(in crate::controllers::cronjob) struct Debts(Mutex<State>);

#[derive(Default)]
struct State {
    /// The history that the last reconcile of each CronJob has left, if it may have debts.
    histories: FxHashMap<ObjectKey, (Uid, Arc<History>)>,
    /// The recently deleted CronJobs with their last histories, and until when each is kept.
    deleted: FxHashMap<ObjectKey, (Arc<CronJobObject>, Instant)>,
    /// The same keys and times, oldest first.
    expiries: VecDeque<(ObjectKey, Instant)>,
}

/// Whether `stored` may lack debts that `known` has.
fn is_outdated(stored: &StoredHistory, known: &History) -> bool {
    match stored {
        StoredHistory::Valid(stored) => stored.lacks_debts_of(known),
        _ => true,
    }
}

impl State {
    /// `cronjob`, with the leader's history in place of a stored one that is missing, older or damaged.
    fn completed(&self, mut cronjob: Arc<CronJobObject>) -> Arc<CronJobObject> {
        if let Some((uid, known)) = self.histories.get(&cronjob.key)
            && *uid == cronjob.uid
            && is_outdated(&cronjob.history, known)
        {
            Arc::make_mut(&mut cronjob).history = StoredHistory::Valid(known.clone());
        }
        cronjob
    }

    fn predecessor(&self, cronjob: &CronJobObject) -> Option<&Arc<CronJobObject>> {
        let (deleted, _) = self.deleted.get(&cronjob.key)?;
        (deleted.uid != cronjob.uid).then_some(deleted)
    }
}

impl Debts {
    /// Takes in the `history` with which a reconcile of `cronjob` has ended, or `None` if that has no debts. Returns whether
    /// its dependents can learn of a change only from here.
    pub(super) fn on_reconciled(&self, cronjob: &CronJobObject, history: Option<Arc<History>>) -> bool {
        let mut state = self.0.lock();
        let Some(history) = history else {
            return state.histories.remove(&cronjob.key).is_some()
                && !matches!(cronjob.history, StoredHistory::Valid(_));
        };
        if let Some((deleted, _)) =
            state.deleted.get_mut(&cronjob.key).filter(|(deleted, _)| deleted.uid == cronjob.uid)
        {
            Arc::make_mut(deleted).history = StoredHistory::Valid(history.clone());
        }
        let before = state.histories.insert(cronjob.key.clone(), (cronjob.uid.clone(), history.clone()));
        is_outdated(&cronjob.history, &history) && before.is_none_or(|(_, before)| before != history)
    }

    /// Takes in the deletion of `last`. If it has dependents, its successor also needs to know that it owed nothing.
    pub(super) fn on_deleted(&self, last: &Arc<CronJobObject>, has_dependents: bool, now: Instant) {
        let (mut state, mut last) = (self.0.lock(), last.clone());
        if let Some((_, known)) = state.histories.get(&last.key).filter(|(uid, _)| *uid == last.uid) {
            Arc::make_mut(&mut last).history = StoredHistory::Valid(known.clone());
        }
        // One without a history has not inherited yet, so that of its own predecessor stays.
        let StoredHistory::Valid(history) = &last.history else { return };
        if !history.may_have_debts() && !has_dependents {
            state.deleted.remove(&last.key);
            return;
        }
        let expiry = now + INHERITED_WITHIN;
        state.expiries.push_back((last.key.clone(), expiry));
        state.deleted.insert(last.key.clone(), (last, expiry));
    }

    /// Forgets the CronJobs that were deleted too long ago. One is kept while it `has_ignored_successor`, which cannot
    /// inherit until it is adopted.
    pub(super) fn expire(&self, now: Instant, has_ignored_successor: impl Fn(&ObjectKey) -> bool) {
        let state = &mut *self.0.lock();
        while let Some((key, expiry)) = state.expiries.pop_front_if(|(_, expiry)| *expiry < now) {
            let Some((_, last_expiry)) = state.deleted.get_mut(&key).filter(|(_, last)| *last == expiry) else {
                continue;
            };
            if has_ignored_successor(&key) {
                *last_expiry = now + INHERITED_WITHIN;
                state.expiries.push_back((key, *last_expiry));
            } else {
                state.deleted.remove(&key);
            }
        }
    }

    /// Takes in that the actor of a deleted CronJob has ended.
    pub(in crate::controllers::cronjob) fn on_gone(&self, key: &ObjectKey) {
        self.0.lock().histories.remove(key);
    }

    pub(super) fn end_term(&self) {
        self.0.lock().histories = FxHashMap::default();
    }

    /// The CronJob that last had this key, if it was deleted recently.
    pub(in crate::controllers::cronjob) fn deleted(&self, key: &ObjectKey) -> Option<Arc<CronJobObject>> {
        self.0.lock().deleted.get(key).map(|(deleted, _)| deleted.clone())
    }

    /// The CronJob whose debts `cronjob` inherits.
    pub(in crate::controllers::cronjob) fn predecessor(&self, cronjob: &CronJobObject) -> Option<Arc<CronJobObject>> {
        self.0.lock().predecessor(cronjob).cloned()
    }

    /// The cached `upstream` as its dependents have to see it. `None` while it has yet to inherit.
    pub(super) fn for_dependents(&self, upstream: Arc<CronJobObject>) -> Option<Arc<CronJobObject>> {
        let state = self.0.lock();
        let upstream = state.completed(upstream);
        // The cache can have the new CronJob before its watch event has reported the deletion of the old one.
        let has_predecessor = state.predecessor(&upstream).is_some()
            || state.histories.get(&upstream.key).is_some_and(|(uid, _)| *uid != upstream.uid);
        let has_history = matches!(upstream.history, StoredHistory::Valid(_) | StoredHistory::Newer);
        (has_history || !has_predecessor).then_some(upstream)
    }
}
