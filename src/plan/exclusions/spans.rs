//! [`Spans`]: a set of excluded periods that can be searched quickly. Times are seconds since 1970.

/// Sorted periods `(from, to)` that neither overlap nor touch. `to` is not included.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Spans(Box<[(i64, i64)]>);

impl Spans {
    /// Sorts the periods, drops the empty ones, and merges those that overlap or touch.
    pub(super) fn new(mut spans: Vec<(i64, i64)>) -> Self {
        spans.retain(|(from, to)| from < to);
        spans.sort_unstable();
        spans.dedup_by(|next, kept| {
            let joins = next.0 <= kept.1;
            if joins {
                kept.1 = kept.1.max(next.1);
            }
            joins
        });
        Self(spans.into())
    }

    /// The end of the period that contains `at`.
    pub(super) fn end_after(&self, at: i64) -> Option<i64> {
        self.first_after(at).filter(|(from, _)| *from <= at).map(|(_, to)| to)
    }

    /// The first start of a period that is later than `at`.
    pub(super) fn start_after(&self, at: i64) -> Option<i64> {
        self.0.get(self.0.partition_point(|(from, _)| *from <= at)).map(|(from, _)| *from)
    }

    pub(super) fn overlaps(&self, from: i64, to: i64) -> bool {
        self.first_after(from).is_some_and(|(start, _)| start < to)
    }

    /// The first and the last second in the set.
    pub(super) fn bounds(&self) -> Option<(i64, i64)> {
        Some((self.0.first()?.0, self.0.last()?.1 - 1))
    }

    /// The first period that ends after `at`.
    fn first_after(&self, at: i64) -> Option<(i64, i64)> {
        self.0.get(self.0.partition_point(|(_, to)| *to <= at)).copied()
    }
}
