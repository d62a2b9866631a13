//! Chooses the part of a container's output that shows what went wrong.
//!
//! [`excerpt`] ranks all lines, fills the available bytes by rank, and prints the chosen lines in the order of the log.
//! An excerpt can be cut again to a smaller size. `words` judges a single line, and `rank` judges it in its context.
//! `cause` compares the errors of two excerpts.

mod cause;
mod rank;
mod stable;
mod words;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

pub(crate) use self::cause::{CauseKey, Symptoms};
use self::rank::{Line, NOTABLE};
pub(crate) use self::stable::RunNames;
use self::words::Form;
use crate::util::pattern::whole_characters;

/// Stands for omitted lines, or for an omitted part of a long line.
const GAP: &str = "...";
/// A line is omitted rather than shortened to less than this.
const SHORTEST_LINE_BYTES: usize = 24;
/// How many of the best lines are tried. No excerpt has room for more.
const MOST_CANDIDATES: usize = 100;
/// This many lines take precedence over the stack frame, and are shortened to fit even if they report no problem.
const FIRST_LINES: usize = 3;

/// Returns at most `bytes` bytes of `text`, with the lines in their original order. Returns `None` if nothing fits.
pub(crate) fn excerpt(text: &str, bytes: usize) -> Option<Box<str>> {
    if text.len() <= bytes {
        return (!text.is_empty()).then(|| text.into());
    }
    let log = non_empty_lines(text);
    let lines = rank::ranked(&log);
    let order = best_first(&lines);
    let best = *order.first()?;
    let notable = order.iter().take_while(|index| lines[**index].points >= NOTABLE).count();
    let (notable, others) = order.split_at(notable.max(FIRST_LINES).min(order.len()));

    let mut selection = Selection { lines: &lines, log_lines: log.len(), chosen: BTreeMap::new(), bytes };
    // Long lines get only a share at first, in case a line of lower rank has the cause.
    for (rank, index) in notable.iter().enumerate() {
        selection.add(*index, if rank == 0 { bytes / 2 } else { bytes / 3 });
        if rank + 1 == FIRST_LINES.min(notable.len())
            && let Some(frame) = frame_of(&lines, best)
        {
            selection.add_whole(frame, bytes / 4);
        }
    }
    for index in notable {
        selection.add(*index, bytes);
    }
    for index in others {
        selection.add_whole(*index, bytes / 3);
    }
    (!selection.chosen.is_empty()).then(|| selection.text().into())
}

/// The line of `text` that most likely names the cause, in at most `bytes` bytes.
pub(crate) fn best_line(text: &str, bytes: usize) -> Option<String> {
    let lines = rank::ranked(&non_empty_lines(text));
    let best = *best_first(&lines).first()?;
    Some(shortened(lines[best].text.trim(), bytes))
}

/// Like [`best_line`], but only if that line reports a problem.
fn error_line(text: &str, bytes: usize) -> Option<String> {
    let lines = rank::ranked(&non_empty_lines(text));
    let best = &lines[*best_first(&lines).first()?];
    (best.points >= NOTABLE).then(|| shortened(best.text.trim(), bytes))
}

fn non_empty_lines(text: &str) -> Vec<&str> {
    text.lines().filter(|line| !line.trim().is_empty()).collect()
}

/// The indexes of the messages by rank. One that mostly repeats a better one comes after all that say something new.
fn best_first(lines: &[Line<'_>]) -> Vec<usize> {
    let mut order: Vec<usize> = (0..lines.len()).collect();
    if lines.iter().any(|line| line.form == Form::Message) {
        order.retain(|index| lines[*index].form == Form::Message);
    }
    order.sort_by_key(|index| Reverse((lines[*index].points, *index)));
    order.truncate(MOST_CANDIDATES);

    let mut said: BTreeSet<&str> = BTreeSet::new();
    let (mut new, repeated): (Vec<usize>, Vec<usize>) = order.into_iter().partition(|index| {
        let words = lines[*index].text.split(|c: char| !c.is_alphabetic()).filter(|word| word.len() > 2);
        let words: BTreeSet<&str> = words.take(100).collect();
        let known = words.intersection(&said).count();
        said.extend(&words);
        known * 4 <= words.len() * 3
    });
    new.extend(repeated);
    new
}

/// The frame with a file and a line that is nearest to the line `best`, preferably in the program's own code.
fn frame_of(lines: &[Line<'_>], best: usize) -> Option<usize> {
    let is_frame = |index: &usize| lines[*index].form == Form::Frame && words::has_location(lines[*index].text);
    let frames = (0..lines.len()).filter(is_frame);
    frames.min_by_key(|index| (words::is_in_library(lines[*index].text), index.abs_diff(best)))
}

/// The lines that have been chosen so far, as they are printed.
struct Selection<'a> {
    lines: &'a [Line<'a>],
    log_lines: usize,
    chosen: BTreeMap<usize, String>,
    bytes: usize,
}

impl Selection<'_> {
    /// Adds a line, or more of a chosen one. It is shortened to `limit` and to the free bytes.
    fn add(&mut self, index: usize, limit: usize) {
        let earlier = self.chosen.insert(index, String::new());
        let free = self.bytes.saturating_sub(self.text().len());
        let (whole, available) = (self.printed(index), free.min(limit.max(SHORTEST_LINE_BYTES)));
        let shortest = SHORTEST_LINE_BYTES.max(self.bytes / 10).max(earlier.as_ref().map_or(0, String::len));
        if whole.len() <= available || available >= shortest {
            self.chosen.insert(index, shortened(&whole, available));
        } else if let Some(earlier) = earlier {
            self.chosen.insert(index, earlier);
        } else {
            self.chosen.remove(&index);
        }
    }

    /// Adds a line if all of it fits.
    fn add_whole(&mut self, index: usize, limit: usize) {
        let whole = self.printed(index);
        if whole.len() <= limit.max(SHORTEST_LINE_BYTES) && !self.chosen.contains_key(&index) {
            self.chosen.insert(index, whole);
            if self.text().len() > self.bytes {
                self.chosen.remove(&index);
            }
        }
    }

    fn printed(&self, index: usize) -> String {
        let Line { text, count, form, .. } = self.lines[index];
        if count > 1 && form == Form::Message { format!("{text} [{count}x]") } else { text.to_owned() }
    }

    /// Joins the chosen lines and marks the gaps. A gap at the start is not marked, because an excerpt always comes
    /// from the end of a log.
    fn text(&self) -> String {
        let mut printed: Vec<&str> = Vec::new();
        for (index, text) in &self.chosen {
            printed.push(text);
            let is_last = self.lines[*index].position + 1 == self.log_lines;
            if !is_last && !self.chosen.contains_key(&(index + 1)) {
                printed.push(GAP);
            }
        }
        printed.join("\n")
    }
}

/// Cuts a line to `bytes`. It keeps the start, which has the subject, and the part that says most about the cause. That
/// is usually the end, where a chain of wrapped errors has its innermost one.
fn shortened(line: &str, bytes: usize) -> String {
    if line.len() <= bytes {
        return line.to_owned();
    }
    let room = bytes.saturating_sub(2 * GAP.len());
    let causes: Vec<Range<usize>> = words::causes(line).take(50).collect();
    let context = room / 6;
    let around = |cause: &Range<usize>| cause.start.saturating_sub(context)..line.len().min(cause.end + context);

    let tail = |head: usize| (head, line.len() - (room - head));
    let centered = |cause: &Range<usize>| {
        let (head, window) = (room / 3, room - room / 3);
        (head, cause.start.saturating_sub(window / 2).clamp(head, line.len() - window))
    };
    let cuts = [tail(room / 2), tail(room * 3 / 4), tail(room / 4)].into_iter().chain(causes.iter().map(centered));
    let kept_causes = |(head, start): &(usize, usize)| {
        let first = if start == head { 0 } else { *start };
        let is_kept = |part: &Range<usize>| part.end <= *head || first <= part.start && part.end <= start + room - head;
        causes.iter().map(around).filter(is_kept).count()
    };
    let (head, start) = cuts.min_by_key(|cut| Reverse(kept_causes(cut))).unwrap_or(tail(room / 2));

    let end = start + room - head;
    let gap = |is_cut: bool| if is_cut { GAP } else { "" };
    if start == head {
        return format!("{}{GAP}", inner_characters(line, 0..end));
    }
    format!("{}{GAP}{}{}", inner_characters(line, 0..head), inner_characters(line, start..end), gap(end < line.len()))
}

/// The characters that lie wholly within `range`.
fn inner_characters(line: &str, range: Range<usize>) -> &str {
    let start = whole_characters(line, range.start..range.start).end;
    let end = whole_characters(line, range.end..range.end).start;
    line.get(start..end).unwrap_or_default()
}

#[cfg(test)]
mod tests;
