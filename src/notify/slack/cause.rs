//! Decides whether the problems of several CronJobs have the same cause.

use crate::model::{FailureKind, Lapse, Notification, NotificationKind, error_line};
use crate::notify::text;

/// A longer line is shortened before it is compared.
const MAX_COMPARED_BYTES: usize = 1000;
/// A line with no other words says no more than an exit code.
const EXIT_WORDS: &str = "a an code command error exit exited exiting failed failure fatal job non nonzero process \
                          returned script status the with zero";
/// The Job controller appends this many characters to the name of a Pod.
const POD_SUFFIX_LEN: usize = 5;

/// What the notifications of one entry have in common.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) struct Cause {
    pub(super) kind: NotificationKind,
    /// See [`Notification::cause`].
    pub(super) word: Option<String>,
    /// The line without numbers and without the names of its run.
    pattern: String,
    /// The kind of a lapse and its repair, which take the place of the pattern.
    pub(super) lapse: Option<(Lapse, String)>,
}

impl Cause {
    /// The cause of a problem and the line that shows it, or `None` if too little is known to compare it with others.
    /// Output counts only if the receiver may see it.
    pub(super) fn of(notification: &Notification, gets_output: bool) -> Option<(Self, String)> {
        // Each CronJob has its own deadline, and is reported as soon as that has passed.
        if !notification.kind.is_problem() || notification.kind == NotificationKind::Behind {
            return None;
        }
        let (kind, word) = (notification.kind, notification.cause.clone());
        if let Some(lapse) = &notification.lapse {
            let lapse = Some((lapse.kind, lapse.repair.clone()));
            return Some((Self { kind, word, pattern: String::new(), lapse }, notification.message.clone()?));
        }
        let output = notification.termination_message.as_deref().filter(|_| gets_output);
        let from_output = output.and_then(|output| error_line(output, MAX_COMPARED_BYTES));
        let line = match from_output.filter(|line| says_more_than_exit_code(&pattern(line, notification))) {
            Some(line) => line,
            None if has_own_cause(notification) => {
                text::truncate(notification.message.as_deref()?, MAX_COMPARED_BYTES).into_owned()
            }
            None => return None,
        };
        let pattern = pattern(&line, notification);
        Some((Self { kind, word, pattern, lapse: None }, line))
    }
}

/// Whether the notification's message says why the run has its problem, and not only that it has failed.
fn has_own_cause(notification: &Notification) -> bool {
    match notification.cause.as_deref().and_then(FailureKind::parse) {
        Some(FailureKind::Exit | FailureKind::JobFailed | FailureKind::Deadline) => false,
        Some(_) => true,
        None => notification.kind != NotificationKind::Failed,
    }
}

fn says_more_than_exit_code(pattern: &str) -> bool {
    let mut words = pattern.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty());
    words.any(|word| !EXIT_WORDS.split(' ').any(|known| known.eq_ignore_ascii_case(word)))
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
        let is_pod = name.len() >= job.pod_prefix_len + POD_SUFFIX_LEN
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
