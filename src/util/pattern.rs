//! A regular expression of this crate's own, which is compiled when it is first used.
//!
//! Classes, word boundaries and case folding are ASCII only, which keeps the search fast on any text. `^` and `$` match
//! at each line, and white space in the expression is ignored, so a space is written `\x20` or `\s`.

use std::ops::Range;
use std::sync::OnceLock;

use regex::bytes::{Regex, RegexBuilder};

pub(crate) struct Pattern {
    source: &'static str,
    compiled: OnceLock<Regex>,
}

impl Pattern {
    pub(crate) const fn new(source: &'static str) -> Self {
        Self { source, compiled: OnceLock::new() }
    }

    #[allow(clippy::expect_used, reason = "the source is a constant, and the tests use every pattern")]
    fn regex(&self) -> &Regex {
        self.compiled.get_or_init(|| {
            let mut builder = RegexBuilder::new(self.source);
            builder.unicode(false).multi_line(true).ignore_whitespace(true).build().expect("a valid pattern")
        })
    }

    pub(crate) fn is_match(&self, text: &str) -> bool {
        self.regex().is_match(text.as_bytes())
    }

    pub(crate) fn find(&self, text: &str) -> Option<Range<usize>> {
        self.find_all(text).next()
    }

    /// The matches that do not overlap. Each range can be used to slice `text`.
    pub(crate) fn find_all<'a>(&'a self, text: &'a str) -> impl Iterator<Item = Range<usize>> + 'a {
        self.regex().find_iter(text.as_bytes()).map(|found| whole_characters(text, found.range()))
    }

    /// For each match, the range of the first capture group that took part in it.
    pub(crate) fn groups<'a>(&'a self, text: &'a str) -> impl Iterator<Item = Range<usize>> + 'a {
        self.regex().captures_iter(text.as_bytes()).filter_map(|groups| {
            let group = groups.iter().skip(1).flatten().next()?;
            Some(whole_characters(text, group.range()))
        })
    }
}

/// Widens `range` so that it splits no character.
pub(crate) fn whole_characters(text: &str, range: Range<usize>) -> Range<usize> {
    text.floor_char_boundary(range.start.min(range.end))..text.ceil_char_boundary(range.end)
}
