//! Separates what a container wrote from what the kubelet adds to it, in a log and in a termination message.

use crate::model::UnreadLog;
use crate::util::pattern::Pattern;

/// The kubelet reports that it cannot read a log in a response with status 200. Its message ends the body, without a
/// line break.
static LOG_IS_GONE: Pattern = Pattern::new(
    r#"\A (?: unable\x20to\x20retrieve\x20container\x20logs\x20for\x20
            | failed\x20to\x20 (?: try\x20resolving\x20symlinks\x20in\x20path | open\x20log\x20file ) \x20" )"#,
);
static READ_FAILED: Pattern = Pattern::new(
    r#"failed\x20to\x20 (?: (?: read | tail\x20\d+\x20lines\x20of | seek\x20[\w\x20]*in ) \x20log\x20file\x20"
                          | get\x20parse\x20function: | create\x20fsnotify\x20watcher: )
       | \A unexpected\x20stream\x20type\x20""#,
);
/// What the kubelet writes in place of a termination message that it cannot read.
static MESSAGE_IS_UNREAD: Pattern =
    Pattern::new(r"Error\x20on\x20reading\x20termination[\x20-] (?: message\x20from\x20logs: | log\x20/ )");

/// With `FallbackToLogsOnError`, the kubelet copies up to 80 lines and 2,048 bytes of the log into the termination
/// message. A smaller message is either the whole log or one that the container wrote itself.
const COPIED_LINES: usize = 80;
const COPIED_BYTES: usize = 2000;
/// The kubelet keeps only the last bytes of the log, or of a message that the container wrote. The sizes vary by a few
/// bytes, if it cut through a character.
const CUT_AT_BYTES: [usize; 2] = [2048, 4096];

/// The error that the body of a response for `pods/log` reports, if any.
pub(crate) fn log_error(body: &str) -> Option<UnreadLog> {
    let unterminated_line = body.rsplit('\n').next().unwrap_or_default();
    if LOG_IS_GONE.is_match(unterminated_line) {
        Some(UnreadLog::Gone)
    } else {
        READ_FAILED.is_match(unterminated_line).then_some(UnreadLog::Failed)
    }
}

/// The container's own part of a termination `message`. A first line that the kubelet has cut is left out, because it
/// may have lost the name by which a secret in it would be found.
pub(super) fn own_message(message: &str) -> &str {
    if MESSAGE_IS_UNREAD.is_match(message) {
        return "";
    }
    if !CUT_AT_BYTES.iter().any(|limit| message.len().abs_diff(*limit) <= 6) {
        return message;
    }
    let message = message.trim_end();
    message.split_once('\n').or(message.split_once(' ')).map_or("", |(_, rest)| rest)
}

/// Whether the container's log may say more than its termination `message`.
pub(super) fn may_lack_lines(message: &str) -> bool {
    own_message(message).trim().is_empty() || message.len() >= COPIED_BYTES || message.lines().count() >= COPIED_LINES
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unterminated_last_line_is_an_error_of_the_kubelet() {
        let gone = r#"failed to open log file "/var/log/pods/a/0.log": no such file or directory"#;
        assert_eq!(log_error(gone), Some(UnreadLog::Gone));
        assert_eq!(log_error("unable to retrieve container logs for containerd://1"), Some(UnreadLog::Gone));
        assert_eq!(log_error("a\nfailed to tail 30 lines of log file \"0.log\": EOF"), Some(UnreadLog::Failed));
        assert_eq!(log_error(&format!("{gone}\n")), None);
    }
}
