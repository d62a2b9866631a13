//! Lets the rules search a copy of a text without what may stand between a secret and its name, such as a color code.

use std::ops::Range;

use crate::util::pattern::Pattern;

/// A terminal's control sequence, as it is or as a quoted string writes it.
static COLOR: Pattern = Pattern::new(r"(?: \x1B | \\+ (?: x1[bB] | u001[bB] | 033 | e ) ) \[ [\d;:]* [A-Za-z]");
/// A line break before an indented line, with the white space around it.
static FOLD: Pattern = Pattern::new(r"[\x20\t]* \r?\n [\x20\t]+");

/// The parts that a copy of a text leaves out, in order.
pub(super) struct Omissions {
    parts: Vec<Omission>,
    /// What the copy has in place of each. It is no longer than any of them.
    replacement: &'static str,
}

struct Omission {
    /// Where it is in the text.
    range: Range<usize>,
    /// Where the text after it begins in the copy.
    end_in_copy: usize,
}

impl Omissions {
    /// The color codes in `text`, if it has any.
    pub(super) fn colors(text: &str) -> Option<Self> {
        Self::of(text, &COLOR, "")
    }

    /// The places at which the lines of `text` are folded, if there are any.
    pub(super) fn folds(text: &str) -> Option<Self> {
        Self::of(text, &FOLD, " ")
    }

    fn of(text: &str, pattern: &Pattern, replacement: &'static str) -> Option<Self> {
        let (mut parts, mut removed_bytes) = (Vec::new(), 0);
        for range in pattern.find_all(text) {
            removed_bytes += range.len() - replacement.len();
            parts.push(Omission { end_in_copy: range.end - removed_bytes, range });
        }
        (!parts.is_empty()).then_some(Self { parts, replacement })
    }

    /// Calls `find` with the copy of `text`, and returns where its results are in `text`.
    pub(super) fn search(&self, text: &str, find: impl FnOnce(&str) -> Vec<Range<usize>>) -> Vec<Range<usize>> {
        let (mut copy, mut start) = (String::with_capacity(text.len()), 0);
        for part in &self.parts {
            copy.push_str(&text[start..part.range.start]);
            copy.push_str(self.replacement);
            start = part.range.end;
        }
        copy.push_str(&text[start..]);
        let found = find(&copy).into_iter().filter(|range| !range.is_empty());
        found.map(|range| self.restore(range.start)..self.restore(range.end - 1) + 1).collect()
    }

    /// The position in the text of the byte at `position` in the copy.
    fn restore(&self, position: usize) -> usize {
        let earlier = &self.parts[..self.parts.partition_point(|part| part.end_in_copy <= position)];
        earlier.last().map_or(position, |part| part.range.end + position - part.end_in_copy)
    }
}
