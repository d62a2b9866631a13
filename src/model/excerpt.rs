//! Chooses the part of a container's output that shows what went wrong.
//!
//! The end of a log is often a stack trace or shutdown messages. So [`excerpt`] first takes the exception, the last
//! error and the last message, and then fills the remaining bytes with their context. An excerpt can be cut again to a
//! smaller size.

use std::borrow::Cow;
use std::collections::BTreeMap;

/// Stands for omitted lines, or for the middle of a long line.
const GAP: &str = "...";
/// A line is omitted rather than shortened to less than this.
const SHORTEST_LINE_BYTES: usize = 24;
const FRAMES_BESIDE_EXCEPTION: usize = 3;

const EXCEPTION_STARTS: [&str; 4] = ["panic: ", "fatal error: ", "Caused by: ", "Exception in thread "];
/// How those lines of a stack trace begin that are not indented.
const FRAME_STARTS: [&str; 8] = [
    GAP,
    "}",
    "goroutine ",
    "exit status ",
    "Node.js v",
    "Traceback (most recent call last)",
    "The above exception was the direct cause",
    "During handling of the above exception",
];
const ERROR_WORDS: [&str; 14] = [
    "error",
    "fatal",
    "fail",
    "panic",
    "cannot",
    "can't",
    "unable",
    "denied",
    "refused",
    "not found",
    "no such",
    "no space",
    "timed out",
    "timeout",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// The line of a trace that names the exception.
    Exception,
    /// A line that contains one of [`ERROR_WORDS`].
    Error,
    Plain,
    /// Any other line of a stack trace.
    Frame,
}

/// Returns at most `bytes` bytes of `text`, with the lines in their original order. Returns `None` if nothing fits.
pub(crate) fn excerpt(text: &str, bytes: usize) -> Option<Box<str>> {
    if text.len() <= bytes {
        return (!text.is_empty()).then(|| text.into());
    }
    let mut selection = Selection::new(text, bytes);
    let key_lines = selection.key_lines();
    let first = *key_lines.first()?;
    selection.add_shortened(&key_lines);
    if selection.chosen.is_empty() {
        return None;
    }
    if selection.kinds[first] == Kind::Exception {
        selection.add_while_they_fit(selection.outer_exceptions(first));
        selection.add_while_they_fit(selection.frames_beside(first));
    }
    selection.add_while_they_fit(selection.last_messages());
    selection.add_while_they_fit(selection.nearest_to(first));
    Some(selection.text().into())
}

/// The non-empty lines of a text, and those of them that have been chosen so far.
struct Selection<'a> {
    lines: Vec<&'a str>,
    kinds: Vec<Kind>,
    chosen: BTreeMap<usize, Cow<'a, str>>,
    bytes: usize,
}

impl<'a> Selection<'a> {
    fn new(text: &'a str, bytes: usize) -> Self {
        let lines: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
        let mut kinds = Vec::with_capacity(lines.len());
        for (index, line) in lines.iter().enumerate() {
            kinds.push(kind_of(line, lines.get(index + 1).unwrap_or(&"")));
        }
        Self { lines, kinds, chosen: BTreeMap::new(), bytes }
    }

    /// The indexes of the last exception, of a later line that looks like an error, and of the last line that is not a
    /// stack frame.
    fn key_lines(&self) -> Vec<usize> {
        let exception = self.kinds.iter().rposition(|kind| *kind == Kind::Exception);
        let error = self.kinds.iter().rposition(|kind| matches!(kind, Kind::Exception | Kind::Error));
        let message = self.kinds.iter().rposition(|kind| *kind != Kind::Frame);
        let last = message.or(self.lines.len().checked_sub(1));
        let mut indexes: Vec<usize> = [exception, error, last].into_iter().flatten().collect();
        indexes.dedup();
        indexes
    }

    /// The earlier exceptions of the same trace, the nearest first.
    fn outer_exceptions(&self, exception: usize) -> Vec<usize> {
        let trace =
            (0..exception).rev().take_while(|index| matches!(self.kinds[*index], Kind::Exception | Kind::Frame));
        trace.filter(|index| self.kinds[*index] == Kind::Exception).collect()
    }

    /// The innermost stack frames. Python prints them before the exception, and other languages after it.
    fn frames_beside(&self, exception: usize) -> Vec<usize> {
        let is_frame = |index: &usize| self.kinds.get(*index) == Some(&Kind::Frame);
        if is_frame(&(exception + 1)) {
            return (exception + 1..).take_while(is_frame).take(FRAMES_BESIDE_EXCEPTION).collect();
        }
        (0..exception).rev().take_while(is_frame).take(FRAMES_BESIDE_EXCEPTION).collect()
    }

    /// The lines that are not stack frames, the last one first.
    fn last_messages(&self) -> Vec<usize> {
        (0..self.lines.len()).rev().filter(|index| self.kinds[*index] != Kind::Frame).collect()
    }

    fn nearest_to(&self, line: usize) -> Vec<usize> {
        let mut indexes: Vec<usize> = (0..self.lines.len()).collect();
        indexes.sort_by_key(|index| index.abs_diff(line));
        indexes
    }

    /// Adds these lines, shortened where necessary. Each leaves up to a third of the size for the lines after it.
    fn add_shortened(&mut self, indexes: &[usize]) {
        for (position, index) in indexes.iter().enumerate() {
            self.chosen.insert(*index, Cow::Borrowed(""));
            let free = self.bytes.saturating_sub(self.text().len());
            let later: usize = indexes[position + 1..].iter().map(|later| self.lines[*later].len() + 1).sum();
            let line = self.lines[*index];
            let available = free.saturating_sub(later.min(self.bytes / 3));
            if line.len() <= available {
                self.chosen.insert(*index, line.into());
            } else if available >= SHORTEST_LINE_BYTES {
                self.chosen.insert(*index, without_middle(line, available).into());
            } else {
                self.chosen.remove(index);
            }
        }
    }

    fn add_while_they_fit(&mut self, indexes: Vec<usize>) {
        for index in indexes {
            if self.chosen.contains_key(&index) {
                continue;
            }
            self.chosen.insert(index, self.lines[index].into());
            if self.text().len() > self.bytes {
                self.chosen.remove(&index);
                return;
            }
        }
    }

    /// Joins the chosen lines and marks the gaps. A gap at the start is not marked, because an excerpt always comes
    /// from the end of a log.
    fn text(&self) -> String {
        let mut lines: Vec<&str> = Vec::new();
        for (index, line) in &self.chosen {
            lines.push(line);
            let next = index + 1;
            if next < self.lines.len() && !self.chosen.contains_key(&next) {
                lines.push(GAP);
            }
        }
        lines.dedup_by(|later, earlier| *later == GAP && *earlier == GAP);
        lines.join("\n")
    }
}

fn kind_of(line: &str, next: &str) -> Kind {
    // Node.js indents the cause of an error.
    if line.trim_start().starts_with("[cause]: ") {
        return Kind::Exception;
    }
    let is_go_function = next.starts_with('\t') && next.contains(".go:");
    if line.starts_with([' ', '\t']) || is_go_function || FRAME_STARTS.iter().any(|start| line.starts_with(start)) {
        return Kind::Frame;
    }
    let has_frames = next.starts_with([' ', '\t']) && next.trim_start().starts_with("at ");
    let names_type = line.split(' ').any(|word| word.ends_with("Exception:") || word.ends_with("Error:"));
    if has_frames || names_type || EXCEPTION_STARTS.iter().any(|start| line.starts_with(start)) {
        return Kind::Exception;
    }
    let line = line.to_lowercase();
    if ERROR_WORDS.iter().any(|word| line.contains(word)) { Kind::Error } else { Kind::Plain }
}

/// Cuts out the middle of a line. The most useful part is at the start of an exception, but at the end of a chain of
/// wrapped errors.
fn without_middle(line: &str, bytes: usize) -> String {
    let half = (bytes - GAP.len()) / 2;
    let head = (0..=half).rev().find_map(|end| line.get(..end)).unwrap_or_default();
    let tail = (line.len() - half..=line.len()).find_map(|start| line.get(start..)).unwrap_or_default();
    format!("{head}{GAP}{tail}")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn cut(text: &str, bytes: usize) -> String {
        excerpt(text, bytes).map(String::from).unwrap_or_default()
    }

    #[test]
    fn a_log_without_an_error_keeps_its_last_lines() {
        let texts = [9, 8, 6, 5, 3, 2].map(|bytes| cut("ab\ncd\nefg", bytes));
        assert_eq!(texts, ["ab\ncd\nefg", "cd\nefg", "cd\nefg", "efg", "efg", ""]);
    }

    #[test]
    fn an_error_is_kept_although_shutdown_messages_follow() {
        let log = format!("start\ncp: write error: No space left on device\n{}bye", "closing\n".repeat(100));
        assert_eq!(cut(&log, 60), "cp: write error: No space left on device\n...\nclosing\nbye");
    }

    #[test]
    fn an_exception_that_was_handled_does_not_hide_a_later_error() {
        let log = format!("java.io.IOException: reset\n{}upload failed: 403\nbye", "\tat A.b(A.java:1)\n".repeat(9));
        assert_eq!(cut(&log, 60), "java.io.IOException: reset\n...\nupload failed: 403\nbye");
    }

    #[test]
    fn a_long_line_keeps_its_start_and_its_end() {
        let line = format!("export failed: {}: disk full", "é".repeat(500));
        assert_eq!(cut(&line, 39), "export failed: é...ééé: disk full");
    }

    proptest! {
        #[test]
        fn no_excerpt_exceeds_its_size(
            text in "((\tat |Error: |fail|\\.\\.\\.| |é|x{1,60})*\n){0,30}",
            bytes in 0..400_usize
        ) {
            prop_assert!(cut(&text, bytes).len() <= bytes);
        }
    }
}
