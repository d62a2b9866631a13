//! Decides whether the problems of two CronJobs have the same cause. Slack, the commands and the dashboard all compare
//! their [`CauseKey`]s.
//!
//! Doubt separates: two groups for one cause cost a message, but one group for two causes hides a failure.

use std::collections::BTreeSet;

use super::rank::{self, Line};
use super::stable::{RunNames, StableLine};
use super::words::Form;
use super::{error_line, non_empty_lines, shortened};
use crate::model::{FailureKind, LapseReport, NotificationKind};

/// A longer line is shortened before it is compared.
const MAX_COMPARED_BYTES: usize = 1024;
/// A line with no other words says no more than an exit code.
const EXIT_WORDS: &str = "a an code command error exit exited exiting failed failure fatal job non nonzero process \
                          returned script status the with zero";

/// What is known about the problem of one CronJob.
pub(crate) struct Symptoms<'a> {
    pub(crate) kind: NotificationKind,
    /// The diagnosis in one word, such as `OOMKilled`.
    pub(crate) word: Option<&'a str>,
    pub(crate) message: Option<&'a str>,
    /// The masked excerpt of the container's output.
    pub(crate) output: Option<&'a str>,
    pub(crate) lapse: Option<&'a LapseReport>,
    pub(crate) names: RunNames<'a>,
}

/// Equal for problems with the same cause.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct CauseKey {
    kind: NotificationKind,
    word: Option<String>,
    /// The error lines, without what changes from run to run.
    lines: BTreeSet<String>,
}

impl Symptoms<'_> {
    /// The cause and the line that shows it best, or `None` if too little is known to compare it with others.
    pub(crate) fn cause(&self) -> Option<(CauseKey, String)> {
        // Each CronJob has its own deadline, and is reported as soon as that has passed.
        if !self.kind.is_problem() || self.kind == NotificationKind::Behind {
            return None;
        }
        let (mut lines, best) = if let Some(lapse) = self.lapse {
            (BTreeSet::from([format!("{:?} {}", lapse.kind, lapse.repair)]), self.message?.to_owned())
        } else if let Some(of_output) = self.error_lines() {
            of_output
        } else if self.has_own_cause() {
            let message = shortened(self.message?, MAX_COMPARED_BYTES);
            (BTreeSet::from([self.stable(&message).text]), message)
        } else {
            return None;
        };
        // Nothing that namespaces share uses up a container's own memory limit.
        if self.failure_kind() == Some(FailureKind::OomKilled) {
            lines.insert(format!("namespace={}", self.names.cronjob.namespace));
        }
        Some((CauseKey { kind: self.kind, word: self.word.map(str::to_owned), lines }, best))
    }

    fn failure_kind(&self) -> Option<FailureKind> {
        FailureKind::parse(self.word?)
    }

    /// Whether the message says why the run has its problem, and not only that it has failed.
    fn has_own_cause(&self) -> bool {
        match self.failure_kind() {
            Some(FailureKind::Exit | FailureKind::JobFailed | FailureKind::Deadline) => false,
            Some(_) => true,
            None => self.kind != NotificationKind::Failed,
        }
    }

    fn stable(&self, line: &str) -> StableLine {
        StableLine::of(&shortened(line, MAX_COMPARED_BYTES), &self.names)
    }

    /// The stable forms of the output's error lines, and the best of them as it was written.
    fn error_lines(&self) -> Option<(BTreeSet<String>, String)> {
        let output = self.output?;
        let best = error_line(output, MAX_COMPARED_BYTES)?;
        let mut errors = vec![self.stable(&best)];
        if !says_more_than_exit_code(&errors[0].text) {
            return None;
        }

        let mut lines = rank::ranked(&non_empty_lines(output));
        lines.retain(|line| line.form == Form::Message);
        // They may name the cause without any word of an error.
        let last_words = lines.iter().rposition(|line| !line.is_aside());
        let last_words = last_words.filter(|last| Some(*last) > lines.iter().position(Line::reports_error));
        let mut nearby_hosts = Vec::new();
        let mut follows_error = false;
        for (index, line) in lines.iter().enumerate() {
            let previous = lines[..index].last();
            let is_detail = follows_error && previous.is_some_and(|previous| continues(previous, line));
            let is_error = line.reports_error() || is_detail || Some(index) == last_words;
            if is_error {
                errors.push(self.stable(line.text));
                if !follows_error && let Some(previous) = previous {
                    nearby_hosts.extend(self.stable(previous.text).hosts);
                }
            }
            follows_error = is_error;
        }

        // Some programs name their peer only in the line before the error.
        if errors.iter().any(|line| !line.hosts.is_empty()) {
            nearby_hosts.clear();
        }
        let telling = errors.into_iter().map(|line| line.text).filter(|text| says_more_than_exit_code(text));
        Some((telling.chain(nearby_hosts).collect(), best))
    }
}

fn continues(previous: &Line<'_>, line: &Line<'_>) -> bool {
    line.text.starts_with([' ', '\t']) || previous.text.trim_end().ends_with(':')
}

fn says_more_than_exit_code(line: &str) -> bool {
    let mut words = line.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty());
    // An exit code ends at 255, so a larger number is a status.
    let mut numbers = line.split(' ').filter_map(|word| word.parse::<u32>().ok());
    words.any(|word| !EXIT_WORDS.split(' ').any(|known| known.eq_ignore_ascii_case(word)))
        || numbers.any(|number| number > 255)
}

#[cfg(test)]
mod tests;
