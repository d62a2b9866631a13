//! The overview's search, which looks for words in the text of a row.

use parking_lot::Mutex;
use rustc_hash::FxHashMap;

use crate::model::Uid;
use crate::query::{CronJobSummary, Problem};

/// The text and the error line of each CronJob's cause when the overview was last shown.
#[derive(Default)]
pub(super) struct RecentCauses(Mutex<FxHashMap<Uid, (String, Option<String>)>>);

/// What the overview knows of the cause of one CronJob.
#[derive(Default)]
pub(super) struct RecentCause {
    /// Where the search looks.
    pub(super) text: String,
    /// The error line of the failure before, until the log of the new one is read.
    pub(super) earlier_line: Option<String>,
}

impl RecentCauses {
    /// While the log of a new failure `is_unread`, the result includes the failure before. Otherwise a CronJob would lose
    /// its error line, and drop out of a search for that, each time that it fails.
    pub(super) fn update<'a>(
        &self,
        cronjobs: impl Iterator<Item = (&'a Uid, &'a CronJobSummary)>,
        is_unread: impl Fn(&Problem) -> bool,
    ) -> Vec<RecentCause> {
        let mut recent = self.0.lock();
        let mut earlier = std::mem::take(&mut *recent);
        let mut causes = Vec::new();
        for (uid, summary) in cronjobs {
            let parts = [summary.cause.clone(), summary.message.clone(), summary.error_line()];
            let mut cause =
                RecentCause { text: Vec::from_iter(parts.into_iter().flatten()).join(" "), earlier_line: None };
            if let Some(problem) = &summary.problem {
                if let Some((text, line)) = earlier.remove(uid).filter(|_| is_unread(problem)) {
                    cause = RecentCause { text: format!("{} {text}", cause.text), earlier_line: line.clone() };
                    recent.insert(uid.clone(), (text, line));
                } else {
                    recent.insert(uid.clone(), (cause.text.clone(), summary.error_line()));
                }
            }
            causes.push(cause);
        }
        causes
    }
}

pub(super) struct Search {
    /// In lower case.
    words: Vec<String>,
    /// Whether the query has the word `unhealthy`. As part of a row's text, a search for `healthy` would find it.
    wants_unhealthy: bool,
}

impl Search {
    pub(super) fn new(query: &str) -> Self {
        let (unhealthy, words): (Vec<_>, _) =
            query.split_whitespace().map(str::to_lowercase).partition(|word| word == "unhealthy");
        Self { words, wants_unhealthy: !unhealthy.is_empty() }
    }

    /// `cause` is the text from [`RecentCauses::update`].
    pub(super) fn finds(&self, summary: &CronJobSummary, cause: &str) -> bool {
        if self.wants_unhealthy && !summary.health.is_unhealthy() {
            return false;
        }
        if self.words.is_empty() {
            return true;
        }
        let CronJobSummary { namespace, name, schedule, time_zone, health, api_version, .. } = summary;
        let mut rest = format!("{namespace}/{name} {time_zone} {health} {cause}");
        if api_version.contains("volcano") {
            rest += " volcano";
        }
        if let Some(run) = &summary.last_run {
            rest += &format!(" {} {}", run.outcome_text(), run.label().unwrap_or_default());
        }
        if let Some(word) = summary.problem.as_ref().and_then(|problem| problem.word.as_ref()) {
            rest += &format!(" {word}");
        }
        if let Some(reason) = summary.pause_reason() {
            rest += &format!(" {reason}");
        }
        if summary.outstanding.is_some() {
            rest += " incomplete outstanding";
        }
        self.finds_in(&schedule.to_lowercase(), &rest.to_lowercase())
    }

    /// Each word may occur anywhere, except that adjacent cron fields must keep their order.
    fn finds_in(&self, schedule: &str, rest: &str) -> bool {
        let mut terms = self.words.chunk_by(|left, right| is_cron_field(left) && is_cron_field(right));
        terms.all(|term| match term {
            [word] => schedule.contains(word) || rest.contains(word),
            fields if has_fields(schedule, fields) || has_fields(rest, fields) => true,
            // Without an asterisk they may also be numbers from a name or a message.
            numbers => numbers.iter().all(|number| !number.contains('*') && rest.contains(number)),
        })
    }
}

fn is_cron_field(word: &str) -> bool {
    word.chars().all(is_field_character)
}

fn is_field_character(character: char) -> bool {
    character.is_ascii_digit() || "*?,-/".contains(character)
}

/// Whether `text` has these whole `fields`, one after the other.
fn has_fields(text: &str, fields: &[String]) -> bool {
    let words = text.split_whitespace().map(|word| word.trim_matches([';', '"']));
    Vec::from_iter(words).windows(fields.len()).any(|window| window == fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cron_fields_are_found_whole_and_in_their_order() {
        for (query, schedule, is_found) in [
            ("0 2 * * *", "0 2 * * *", true),
            ("0 2 * * *", "2 0 * * *", false),
            ("0 2 * * *", "30 2 * * *", false),
            ("0 2 * * *", "0 2 * * *; 0 14 * * 1", true),
            ("shop 0  2", "0 2 * * *", true),
            ("0 2", "2 0 * * *", false),
            ("0 2 * * MON", "0 2 * * mon-fri", true),
            ("*/5", "*/5 * * * *", true),
            ("137 503", "@daily", true),
        ] {
            let rest = "shop/backup got 503, exited with code 137";
            assert_eq!(Search::new(query).finds_in(schedule, rest), is_found, "{query} in {schedule}");
        }
    }
}
