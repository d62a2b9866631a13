//! The overview's search, which looks for words in the text of a row.

use crate::query::CronJobSummary;

pub(super) struct Search {
    /// In lower case.
    words: Vec<String>,
    /// Without the token, the results must not reveal what a container has printed.
    has_token: bool,
}

impl Search {
    pub(super) fn new(query: &str, has_token: bool) -> Self {
        Self { words: query.split_whitespace().map(str::to_lowercase).collect(), has_token }
    }

    pub(super) fn finds(&self, summary: &CronJobSummary) -> bool {
        if self.words.is_empty() {
            return true;
        }
        let CronJobSummary { namespace, name, schedule, time_zone, message, cause, .. } = summary;
        let (message, cause) = (message.as_deref().unwrap_or_default(), cause.as_deref().unwrap_or_default());
        let error_line = if self.has_token { summary.error_line().unwrap_or_default() } else { String::new() };
        let rest = format!("{namespace}/{name} {time_zone} {cause} {message} {error_line}");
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
            assert_eq!(Search::new(query, false).finds_in(schedule, rest), is_found, "{query} in {schedule}");
        }
    }
}
