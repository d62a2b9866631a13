//! Folds the repeated lines of a log, and gives each remaining line points for how likely it is to name the cause.

use rustc_hash::FxHashMap;

use super::words::{self, Form, Level, Words};
use crate::util::pattern::Pattern;

/// Only the last this many different lines are ranked, which bounds the work.
const MOST_LINES: usize = 2000;
/// A line with at least this many points reports a problem.
pub(super) const NOTABLE: i32 = 30;
const FRAME_POINTS: i32 = -50;
const FILLER_POINTS: i32 = -60;

/// The time at the start of a line. The alert has the run's time, so the bytes are better spent on the message.
static TIMESTAMP: Pattern = Pattern::new(
    r#"\A (?:time=|ts=)? [\["]? \d{4}[-/]\d\d[-/]\d\d [T\x20] \d\d:\d\d:\d\d (?:[.,]\d+)?
      (?:Z|\x20?[+-]\d\d:?\d\d|\x20UTC)? [\]"]? :? [\x20\t]"#,
);

/// A line that stands for all that differ from it only in numbers.
pub(super) struct Line<'a> {
    pub(super) text: &'a str,
    /// Its index among the non-empty lines of the log.
    pub(super) position: usize,
    /// How many lines it stands for.
    pub(super) count: usize,
    pub(super) form: Form,
    pub(super) points: i32,
    words: Words,
}

impl Line<'_> {
    /// Whether its own words report a problem, wherever it stands.
    pub(super) fn reports_error(&self) -> bool {
        own_points(self) >= NOTABLE - 5
    }

    /// Whether it is routine output, advice, or the effect of an earlier error.
    pub(super) fn is_aside(&self) -> bool {
        self.words.level == Some(Level::Routine) || self.words.is_advice || self.words.is_consequence
    }
}

/// The different ones of `log`, in their order.
pub(super) fn ranked<'a>(log: &[&'a str]) -> Vec<Line<'a>> {
    let mut lines = folded(log);
    for line in &mut lines {
        line.points = own_points(line);
    }
    let mut messages: Vec<&mut Line<'_>> = lines.iter_mut().filter(|line| line.form == Form::Message).collect();
    demote_routine(&mut messages);
    promote_first_problem(&mut messages);
    promote_neighbours(&mut messages);
    promote_end(&mut messages);
    lines
}

/// Keeps the last of the lines that differ only in numbers.
fn folded<'a>(log: &[&'a str]) -> Vec<Line<'a>> {
    let mut lines: Vec<Line<'a>> = Vec::new();
    let mut index_by_shape: FxHashMap<String, usize> = FxHashMap::default();
    let is_source = quoted_source(log);
    for (position, text) in log.iter().enumerate().rev() {
        let text = TIMESTAMP.find(text).map_or(*text, |time| &text[time.end..]);
        let shape = without_numbers(text);
        if let Some(index) = index_by_shape.get(&shape) {
            lines[*index].count += 1;
        } else if lines.len() < MOST_LINES {
            index_by_shape.insert(shape, lines.len());
            let form = if is_source[position] { Form::Filler } else { words::form(text) };
            lines.push(Line { text, position, count: 1, form, points: 0, words: Words::of(text) });
        }
    }
    lines.reverse();
    lines
}

/// The words of `line` without their digits. A hexadecimal id counts as a number, and an HTTP error status does not.
fn without_numbers(line: &str) -> String {
    static NUMBER: Pattern = Pattern::new(r"\b[a-f]*\d[\da-f]*\b | \d+");
    static ERROR_STATUS: Pattern = Pattern::new(r"(?i) (?:http|status|code)[\w/.\x22]*[\x20:=]+[45]\d\d\b");
    let mut shape = String::from(if ERROR_STATUS.is_match(line) { "!" } else { "" });
    let mut end = 0;
    for number in NUMBER.find_all(line).chain(std::iter::once(line.len()..line.len())) {
        shape.extend(line[end..number.start].chars().filter(|c| c.is_alphabetic()));
        end = number.end;
    }
    // A line of numbers and signs has no words to be compared by.
    if shape.is_empty() { line.replace(|c: char| c.is_ascii_digit() || c == ' ', "") } else { shape }
}

/// For each line, whether it is the source code of a frame, which follows the frame and is indented further.
fn quoted_source(log: &[&str]) -> Vec<bool> {
    let mut frame_indent = None;
    let mut is_source = Vec::with_capacity(log.len());
    for line in log {
        let content = line.trim_start_matches([' ', '\t', '|']);
        let indent = line.len() - content.len();
        let is_within_frame = frame_indent.is_some_and(|frame| indent > frame);
        if !is_within_frame {
            frame_indent = content.starts_with("File \"").then_some(indent);
        }
        is_source.push(is_within_frame);
    }
    is_source
}

fn own_points(line: &Line<'_>) -> i32 {
    match line.form {
        Form::Frame => return FRAME_POINTS,
        Form::Filler => return FILLER_POINTS,
        Form::Message => {}
    }
    let words = line.words;
    let signs = [
        (words.has_cause, 40),
        (words.has_headline, 20),
        (words.has_failure || words.has_headline || words.level == Some(Level::Error), 25),
        (words.level == Some(Level::Error), 5),
        (words.level == Some(Level::Warning), -25),
        (words.level == Some(Level::Routine), -35),
        (words.is_consequence, if words.has_cause { -10 } else { -30 }),
        (words.is_advice, if words.has_cause { -20 } else { -45 }),
        (words.is_handled, -25),
    ];
    let points: i32 = signs.iter().filter(|(applies, _)| *applies).map(|(_, points)| points).sum();
    // `backup failed` says less than a sentence.
    let length = line.text.split_whitespace().take(8).count();
    points + i32::try_from(length).unwrap_or(0)
}

/// Many lines that begin with the same word are the program's normal output.
fn demote_routine(messages: &mut [&mut Line<'_>]) {
    const MANY: usize = 5;
    let opening = |line: &Line<'_>| {
        let mut words = line.text.split(|c: char| !c.is_alphabetic()).filter(|word| word.len() > 1);
        (words.next().map(str::to_owned), words.next().map(str::to_owned))
    };
    let mut counts: FxHashMap<_, usize> = FxHashMap::default();
    for line in messages.iter() {
        *counts.entry(opening(line)).or_default() += line.count;
    }
    for line in messages {
        if line.points < NOTABLE && counts.get(&opening(line)).is_some_and(|count| *count >= MANY) {
            line.points -= 15;
        }
    }
}

/// Later errors are often the effects of the first.
fn promote_first_problem(messages: &mut [&mut Line<'_>]) {
    if let Some(first) = messages.iter_mut().find(|line| line.points >= NOTABLE + 15 && !line.words.is_consequence) {
        first.points += 30;
    }
}

/// A cause without any telling word stands next to a line that has one: it continues that line, or it is the last
/// message before a bare report of the failure.
fn promote_neighbours(messages: &mut [&mut Line<'_>]) {
    let own: Vec<i32> = messages.iter().map(|line| line.points).collect();
    for index in 1..messages.len() {
        let (before, after) = messages.split_at_mut(index);
        let (earlier, later) = (&mut *before[index - 1], &mut *after[0]);
        let is_adjacent = later.position == earlier.position + 1;
        let is_announced = earlier.text.trim_end().ends_with(':');
        if is_adjacent && own[index - 1] >= NOTABLE - 5 && !later.words.is_advice && !earlier.words.is_advice {
            let is_indented = later.text.starts_with([' ', '\t']) && !earlier.text.starts_with([' ', '\t']);
            let gain = if is_announced {
                40
            } else if is_indented {
                25
            } else {
                12
            };
            later.points += gain;
        }
        let is_bare_report = (later.words.has_failure || later.words.is_consequence) && !later.words.has_cause;
        if is_bare_report && own[index - 1] < NOTABLE && !earlier.words.is_consequence && !earlier.words.is_advice {
            earlier.points += 20;
        }
    }
}

/// A program usually ends soon after the error that it cannot handle.
fn promote_end(messages: &mut [&mut Line<'_>]) {
    for (distance, line) in (0..).zip(messages.iter_mut().rev()) {
        line.points += 160 / (8 + distance);
    }
}
