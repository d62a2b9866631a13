//! [`ActiveList`], a CronJob's `status.active` while a reconcile edits it.
//!
//! Invariants:
//! - The entries keep the order of the status, followed by the additions. If a uid occurs several times, all its
//!   entries are removed together, as in the upstream controllers.
//! - In a long list, a lookup, an addition and a removal take constant time, so that a reconcile with thousands of Jobs
//!   is not quadratic.

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use crate::model::{ObjectReference, Uid};

/// Lists up to this length are searched linearly and have no index. Most lists have one entry, and thousands of waiting
/// reconciles may each hold one.
const MAX_UNINDEXED: usize = 16;

/// Indexes in [`ActiveList::entries`].
type Indexes = SmallVec<usize, 1>;

/// An ordered list of Job references with lookup by uid. A removed entry leaves a `None`, so that indexes stay valid.
#[derive(Debug, Default)]
pub(super) struct ActiveList {
    entries: Vec<Option<ObjectReference>>,
    /// The number of entries that have not been removed.
    len: usize,
    /// The indexes of the entries of each uid. Empty until the list is longer than [`MAX_UNINDEXED`].
    indexes: FxHashMap<Uid, Indexes>,
}

impl ActiveList {
    pub(super) fn new(entries: Vec<ObjectReference>) -> Self {
        let mut list = Self::default();
        list.entries.reserve(entries.len());
        for entry in entries {
            list.push(entry);
        }
        list
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(super) fn holds(&self, uid: &Uid) -> bool {
        if self.is_indexed() { self.indexes.contains_key(uid) } else { self.iter().any(|entry| entry.uid == *uid) }
    }

    fn is_indexed(&self) -> bool {
        self.entries.len() > MAX_UNINDEXED
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &ObjectReference> {
        self.entries.iter().flatten()
    }

    pub(super) fn push(&mut self, entry: ObjectReference) {
        if self.entries.is_empty() {
            // Most lists keep one entry. `push` would allocate for four, and hold that while the reconcile waits.
            self.entries.reserve_exact(1);
        }
        self.entries.push(Some(entry));
        self.len += 1;
        if self.is_indexed() {
            let is_first = self.entries.len() == MAX_UNINDEXED + 1;
            self.index_from(if is_first { 0 } else { self.entries.len() - 1 });
        }
    }

    fn index_from(&mut self, first: usize) {
        for (index, entry) in self.entries.iter().enumerate().skip(first) {
            if let Some(entry) = entry {
                self.indexes.entry(entry.uid.clone()).or_default().push(index);
            }
        }
    }

    /// Removes all entries with this uid.
    pub(super) fn remove(&mut self, uid: &Uid) {
        for index in self.take_indexes(uid) {
            let taken = self.entries.get_mut(index).and_then(Option::take);
            self.len -= usize::from(taken.is_some());
        }
    }

    fn take_indexes(&mut self, uid: &Uid) -> Indexes {
        if self.is_indexed() {
            return self.indexes.remove(uid).unwrap_or_default();
        }
        let is_of_uid = |entry: &Option<ObjectReference>| entry.as_ref().is_some_and(|entry| entry.uid == *uid);
        self.entries.iter().enumerate().filter(|(_, entry)| is_of_uid(entry)).map(|(index, _)| index).collect()
    }

    pub(super) fn to_vec(&self) -> Vec<ObjectReference> {
        let mut entries = Vec::with_capacity(self.len);
        entries.extend(self.iter().cloned());
        entries
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(uid: &str, name: &str) -> ObjectReference {
        ObjectReference { uid: uid.into(), name: name.into(), ..ObjectReference::default() }
    }

    fn names(list: &ActiveList) -> String {
        list.iter().map(|entry| &*entry.name).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn long_and_short_lists_behave_alike() {
        for count in 1..=3 * MAX_UNINDEXED {
            let mut list = ActiveList::default();
            for number in 0..count {
                list.push(entry(&(number % 5).to_string(), &number.to_string()));
            }
            list.remove(&"1".into());
            let left: Vec<_> = (0..count).filter(|number| number % 5 != 1).map(|number| number.to_string()).collect();
            assert_eq!((names(&list), list.len), (left.join(" "), left.len()));
            assert_eq!((list.holds(&"0".into()), list.holds(&"1".into())), (true, false));
            list.push(entry("1", "again"));
            assert!(list.holds(&"1".into()));
            (0..5).for_each(|uid| list.remove(&uid.to_string().into()));
            assert!(list.is_empty() && !list.holds(&"0".into()));
        }
    }

    #[test]
    fn remove_drops_all_entries_of_a_uid_and_keeps_the_order() {
        let mut list = ActiveList::new(vec![entry("1", "a"), entry("2", "b"), entry("1", "c"), entry("3", "d")]);
        list.remove(&"1".into());
        list.remove(&"unknown".into());
        assert_eq!((names(&list).as_str(), list.holds(&"1".into()), list.holds(&"2".into())), ("b d", false, true));
        list.push(entry("1", "e"));
        assert_eq!((names(&list).as_str(), list.holds(&"1".into())), ("b d e", true));
        assert_eq!(list.to_vec(), [entry("2", "b"), entry("3", "d"), entry("1", "e")]);
    }

    #[test]
    fn it_is_empty_when_the_last_entry_has_gone() {
        let mut list = ActiveList::new(vec![entry("", "a")]);
        assert!(!list.is_empty() && list.holds(&Uid::default()));
        list.remove(&Uid::default());
        assert!(list.is_empty() && list.to_vec().is_empty());
    }
}
