//! The versions of one object, as far back as a stale cache may still hold them.

use super::plan::Ms;

/// Each version with the time until which it was the present one; the last is.
pub(crate) struct Versions<T>(Vec<(Ms, T)>);

impl<T> Versions<T> {
    pub(crate) fn new(at: Ms, first: T) -> Self {
        Self(vec![(at, first)])
    }

    pub(crate) fn present(&self) -> &T {
        &self.0.last().unwrap().1
    }

    /// Another one takes the place of the present one. What nobody has seen since `window` is forgotten.
    pub(crate) fn push(&mut self, at: Ms, version: T, window: Ms) {
        self.0.last_mut().unwrap().0 = at;
        self.0.retain(|(until, _)| *until >= window);
        self.0.push((at, version));
    }

    /// The versions that were the present one at `from` or later.
    pub(crate) fn since(&self, from: Ms) -> impl DoubleEndedIterator<Item = &T> {
        let last = self.0.len() - 1;
        let recent = self.0.iter().enumerate().filter(move |(n, (until, _))| *n == last || *until >= from);
        recent.map(|(_, (_, version))| version)
    }
}
