//! [`IndexSet`], a set of completion indexes of an Indexed Job, and its text format in `status.completedIndexes` and
//! `status.failedIndexes`. That format is a comma-separated list of increasing numbers, in which three or more
//! consecutive ones are written as `first-last`.
//!
//! Invariants:
//! - The intervals are sorted and non-empty, and neither overlap nor touch. So equal sets have equal intervals and
//!   equal texts.
//! - Indexes are not negative.

use std::fmt;

/// A set of completion indexes, stored as intervals.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IndexSet {
    intervals: Vec<Interval>,
}

/// Consecutive indexes, including both ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Interval {
    first: i32,
    last: i32,
}

impl IndexSet {
    /// Parses the text format as leniently as Kubernetes' Job controller does. Malformed parts are skipped, parsing
    /// stops at the first part that begins at or beyond `limit`, and an interval that reaches `limit` is truncated.
    pub fn parse(text: &str, limit: i32) -> Self {
        let mut set = Self::default();
        for part in text.split(',').filter(|part| !part.is_empty()) {
            let (first, last) = part.split_once('-').unwrap_or((part, part));
            let Ok(first) = first.parse::<i32>() else { continue };
            if first >= limit {
                break;
            }
            // In a part such as `1-2-9`, upstream reads the first two numbers and ignores the rest.
            let Ok(last) = last.split('-').next().unwrap_or_default().parse::<i32>() else { continue };
            set.insert_interval(first.max(0), last.min(limit - 1));
        }
        set
    }

    /// Whether the index is in the set.
    pub fn contains(&self, index: i32) -> bool {
        let at = self.intervals.partition_point(|interval| interval.last < index);
        self.intervals.get(at).is_some_and(|interval| interval.first <= index)
    }

    /// The number of indexes.
    pub fn len(&self) -> i32 {
        self.intervals.iter().map(Interval::len).fold(0, i32::saturating_add)
    }

    /// Whether the set has no index.
    pub fn is_empty(&self) -> bool {
        self.intervals.is_empty()
    }

    /// The number of indexes that are in both sets.
    pub fn overlap(&self, other: &Self) -> i32 {
        let (mut at, mut there, mut shared) = (0, 0, 0_i32);
        while let (Some(ours), Some(theirs)) = (self.intervals.get(at), other.intervals.get(there)) {
            let (first, last) = (ours.first.max(theirs.first), ours.last.min(theirs.last));
            shared = shared.saturating_add(Interval { first, last }.len());
            if ours.last < theirs.last {
                at += 1;
            } else {
                there += 1;
            }
        }
        shared
    }

    /// The indexes that are in either set.
    #[must_use]
    pub fn union(&self, other: &Self) -> Self {
        Self::from_intervals(self.intervals.iter().chain(&other.intervals).copied().collect())
    }

    /// The indexes of this set that are not in `other`.
    #[must_use]
    pub fn without(&self, other: &Self) -> Self {
        let mut left = Self::default();
        let mut there = 0;
        for interval in &self.intervals {
            let mut first = interval.first;
            while let Some(theirs) = other.intervals.get(there).filter(|theirs| theirs.first <= interval.last) {
                left.insert_interval(first, theirs.first - 1);
                first = first.max(theirs.last.saturating_add(1));
                if theirs.last > interval.last {
                    break;
                }
                there += 1;
            }
            left.insert_interval(first, interval.last);
        }
        left
    }

    /// The indexes in order.
    #[cfg(feature = "sandbox")]
    pub fn iter(&self) -> impl Iterator<Item = i32> + '_ {
        self.intervals.iter().flat_map(|interval| interval.first..=interval.last)
    }

    /// The indexes below `limit` that are not in the set, in order.
    pub fn gaps(&self, limit: i32) -> impl Iterator<Item = i32> + '_ {
        let ends = self.intervals.iter().map(|interval| interval.first).chain([limit]);
        let starts = [0].into_iter().chain(self.intervals.iter().map(|interval| interval.last.saturating_add(1)));
        starts.zip(ends).flat_map(move |(from, to)| from..to.min(limit))
    }

    fn from_intervals(mut intervals: Vec<Interval>) -> Self {
        // Sort first, so that each insertion is at the end. Otherwise each could shift all existing intervals.
        intervals.sort_by_key(|interval| interval.first);
        let mut set = Self::default();
        for Interval { first, last } in intervals {
            set.insert_interval(first, last);
        }
        set
    }

    /// Adds the indexes from `first` to `last`, merging with neighboring intervals. Does nothing if `first > last`.
    fn insert_interval(&mut self, mut first: i32, mut last: i32) {
        if first > last {
            return;
        }
        let from = self.intervals.partition_point(|interval| interval.last < first.saturating_sub(1));
        let to = self.intervals.partition_point(|interval| interval.first <= last.saturating_add(1));
        if let (Some(left), Some(right)) =
            (self.intervals.get(from), to.checked_sub(1).and_then(|to| self.intervals.get(to)))
            && from < to
        {
            (first, last) = (first.min(left.first), last.max(right.last));
        }
        self.intervals.splice(from..to, [Interval { first, last }]);
    }
}

impl Interval {
    fn len(&self) -> i32 {
        self.last.saturating_sub(self.first).saturating_add(1).max(0)
    }
}

/// Negative numbers are ignored.
impl FromIterator<i32> for IndexSet {
    fn from_iter<T: IntoIterator<Item = i32>>(indexes: T) -> Self {
        let indexes = indexes.into_iter().filter(|index| *index >= 0);
        Self::from_intervals(indexes.map(|index| Interval { first: index, last: index }).collect())
    }
}

impl fmt::Display for IndexSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, Interval { first, last }) in self.intervals.iter().enumerate() {
            let comma = if at == 0 { "" } else { "," };
            match last - first {
                0 => write!(f, "{comma}{first}")?,
                1 => write!(f, "{comma}{first},{last}")?,
                _ => write!(f, "{comma}{first}-{last}")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_text_format_matches_upstream() {
        for text in ["", "1,3-5,7", "2,4,5,7-9", "0", "0,1", "0-2", "0-599"] {
            assert_eq!(IndexSet::parse(text, 1000).to_string(), text);
        }
    }

    #[test]
    fn reading_is_lenient() {
        for (text, limit, expected) in [
            ("0,1,2", 10, "0-2"),
            ("0-1,2", 10, "0-2"),
            ("x,1", 10, "1"),
            ("1-x,3", 10, "3"),
            ("1-2-9,5", 10, "1,2,5"),
            ("3-1", 10, ""),
            ("-1,2", 10, "2"),
            ("1,3-9", 5, "1,3,4"),
            ("7,1", 5, ""),
            ("1,7,2", 5, "1"),
            ("0-2147483647", i32::MAX, "0-2147483646"),
            ("4", 0, ""),
            (",,1,", 5, "1"),
        ] {
            assert_eq!(IndexSet::parse(text, limit).to_string(), expected, "{text}");
        }
    }

    #[test]
    fn the_widest_set_has_the_widest_length() {
        let all = IndexSet::parse("0-2147483646", i32::MAX);
        assert_eq!(all.len(), i32::MAX);
        assert!(all.contains(2_147_483_646) && !all.contains(i32::MAX));
    }

    fn sets() -> impl Strategy<Value = BTreeSet<i32>> {
        prop::collection::btree_set(0..60, 0..40)
    }

    proptest! {
        #[test]
        fn operations_agree_with_btree_set(left in sets(), right in sets(), limit in 0..70_i32) {
            let set: IndexSet = left.iter().rev().copied().collect();
            let other: IndexSet = right.iter().copied().collect();
            prop_assert_eq!(set.iter().collect::<Vec<_>>(), left.iter().copied().collect::<Vec<_>>());
            prop_assert_eq!(set.len() as usize, left.len());
            prop_assert_eq!(set.is_empty(), left.is_empty());
            prop_assert!((-1..70).all(|index| set.contains(index) == left.contains(&index)));
            prop_assert_eq!(set.overlap(&other) as usize, left.intersection(&right).count());
            let union: IndexSet = left.union(&right).copied().collect();
            prop_assert_eq!(set.union(&other), union);
            let without: IndexSet = left.difference(&right).copied().collect();
            prop_assert_eq!(set.without(&other), without);
            let gaps: Vec<i32> = (0..limit).filter(|index| !left.contains(index)).collect();
            prop_assert_eq!(set.gaps(limit).collect::<Vec<_>>(), gaps);
            let below: IndexSet = left.iter().copied().filter(|index| *index < limit).collect();
            prop_assert_eq!(IndexSet::parse(&set.to_string(), limit), below);
        }

        #[test]
        fn insertion_in_any_order_gives_one_text(left in sets(), seed in any::<u64>()) {
            let mut shuffled: Vec<i32> = left.iter().copied().collect();
            shuffled.sort_by_key(|index| (*index as u64).wrapping_mul(seed | 1).rotate_left(17));
            let forward: IndexSet = left.iter().copied().collect();
            prop_assert_eq!(shuffled.into_iter().collect::<IndexSet>().to_string(), forward.to_string());
        }

        #[test]
        fn any_text_parses_to_indexes_in_range(text in "[0-9,x-]{0,30}", limit in 0..100_i32) {
            let set = IndexSet::parse(&text, limit);
            prop_assert!(set.iter().all(|index| (0..limit).contains(&index)));
            prop_assert_eq!(IndexSet::parse(&set.to_string(), limit), set);
        }
    }
}
