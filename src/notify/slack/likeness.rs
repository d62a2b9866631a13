//! Decides which causes are so alike that they may come from one outage, such as refused connections to different
//! hosts. That only paces the messages. What they show together is decided by the `CauseKey`.

use crate::model::{JobSpan, Lapse, Notification, NotificationKind};

/// What the problems of one outbreak have in common.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) struct Likeness {
    kind: NotificationKind,
    /// See [`Notification::cause`].
    word: Option<String>,
    /// The error line without numbers and without the names of its run. It is empty for a lapse.
    pattern: String,
    pub(super) lapse: Option<Lapse>,
}

impl Likeness {
    pub(super) fn of(notification: &Notification, error_line: &str) -> Self {
        let lapse = notification.lapse.as_ref().map(|lapse| lapse.kind);
        let pattern = if lapse.is_some() { String::new() } else { pattern(error_line, notification) };
        Self { kind: notification.kind, word: notification.cause.clone(), pattern, lapse }
    }
}

/// The words of `line`, with `*` for a name of the run and `#` for adjacent numbers.
fn pattern(line: &str, notification: &Notification) -> String {
    let mut words: Vec<String> = Vec::new();
    for name in line.split(|c: char| !c.is_alphanumeric() && c != '-').filter(|name| !name.is_empty()) {
        if is_own_name(name, notification) {
            words.push("*".to_owned());
        } else {
            words.extend(name.split('-').filter(|word| !word.is_empty()).map(without_numbers));
        }
    }
    words.dedup_by(|word, previous| word == previous && (word == "#" || word == "*"));
    words.join(" ")
}

fn is_own_name(name: &str, notification: &Notification) -> bool {
    let key = &notification.cronjob;
    if name == &*key.namespace || key.name.split('.').any(|part| part == name) {
        return true;
    }
    notification.job.iter().chain(&notification.blocker).any(|job| {
        let last_part = job.name.rsplit('.').next().unwrap_or_default();
        let is_pod = name.len() >= job.pod_prefix_len + JobSpan::POD_SUFFIX_LEN
            && job.name.get(..job.pod_prefix_len).is_some_and(|prefix| name.starts_with(prefix));
        name.starts_with(last_part) || is_pod
    })
}

/// A word that is a number, a quantity or a hexadecimal ID becomes `#`. Other words lose their digits.
fn without_numbers(word: &str) -> String {
    let is_digit = |c: char| c.is_ascii_digit();
    let is_hex = word.chars().all(|c| c.is_ascii_hexdigit()) && (word.len() >= 4 || word.contains(is_digit));
    if is_hex || word.starts_with(is_digit) { "#".to_owned() } else { word.replace(is_digit, "") }
}
