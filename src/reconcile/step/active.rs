//! `status.active` while a step edits it: in order, and found by uid without a search.
//!
//! Invariants
//! - Order is that of the status and of additions; of a uid that stands several times all entries go together, as in the peers.
//! - A lookup, an addition and a removal do not depend on the length once there are many, so that a step over thousands of Jobs is no
//!   square.

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use crate::model::{ObjectReference, Uid};

/// Up to here entries are searched one by one: mostly there is one, and thousands of steps may wait with it.
const FEW: usize = 16;

/// Indexes in [`ActiveList::entries`].
type Places = SmallVec<[usize; 1]>;

/// The list. Entries that were taken out leave a gap.
#[derive(Debug, Default)]
pub(super) struct ActiveList {
    entries: Vec<Option<ObjectReference>>,
    /// How many entries are not taken out.
    len: usize,
    /// Where the entries of each uid stand; nothing before there have been more than a few.
    places: FxHashMap<Uid, Places>,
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
        if self.is_indexed() { self.places.contains_key(uid) } else { self.iter().any(|entry| entry.uid == *uid) }
    }

    fn is_indexed(&self) -> bool {
        self.entries.len() > FEW
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &ObjectReference> {
        self.entries.iter().flatten()
    }

    pub(super) fn push(&mut self, entry: ObjectReference) {
        if self.entries.is_empty() {
            // Mostly it stays alone, and room for four is kept as long as a step waits for its turn.
            self.entries.reserve_exact(1);
        }
        self.entries.push(Some(entry));
        self.len += 1;
        if self.is_indexed() {
            let is_first = self.entries.len() == FEW + 1;
            self.index_from(if is_first { 0 } else { self.entries.len() - 1 });
        }
    }

    fn index_from(&mut self, first: usize) {
        for (place, entry) in self.entries.iter().enumerate().skip(first) {
            if let Some(entry) = entry {
                self.places.entry(entry.uid.clone()).or_default().push(place);
            }
        }
    }

    /// Takes out all entries of a uid.
    pub(super) fn remove(&mut self, uid: &Uid) {
        for place in self.take_places(uid) {
            let taken = self.entries.get_mut(place).and_then(Option::take);
            self.len -= usize::from(taken.is_some());
        }
    }

    fn take_places(&mut self, uid: &Uid) -> Places {
        if self.is_indexed() {
            return self.places.remove(uid).unwrap_or_default();
        }
        let is_of_uid = |entry: &Option<ObjectReference>| entry.as_ref().is_some_and(|entry| entry.uid == *uid);
        self.entries.iter().enumerate().filter(|(_, entry)| is_of_uid(entry)).map(|(place, _)| place).collect()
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
    fn many_entries_are_found_as_few_are() {
        for count in 1..=3 * FEW {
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
    fn all_entries_of_a_uid_go_and_the_others_keep_their_order() {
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
