//! Turns a container's log or termination message into masked plain text that is short enough to store and send. No
//! output enters a diagnosis in any other way.

use super::record;
use crate::mask::Mask;
use crate::model::{OutputLimits, excerpt};

/// A masked excerpt of `text`. `variables` are the names of those that the Pod fills from Secrets.
pub(super) fn of(text: &str, mask: &Mask, variables: &[Box<str>]) -> Option<Box<str>> {
    excerpt(masked(text, mask, variables).trim_matches('\n'), OutputLimits::WHOLE_BYTES)
}

/// All of `text`, masked, and without escape sequences and control characters.
pub(super) fn masked(text: &str, mask: &Mask, variables: &[Box<str>]) -> String {
    if text.is_empty() {
        return String::new();
    }
    let (mut result, mut ranges) = (String::new(), Vec::new());
    for line in text.lines() {
        let record = record::flattened(line);
        let shown = Vec::from_iter(record.as_deref().unwrap_or(line).split(['\n', '\r']).map(plain)).join("\n");
        if shown != line {
            let matches = mask.matches_of_raw(line, &shown).into_iter();
            ranges.extend(matches.map(|range| result.len() + range.start..result.len() + range.end));
        }
        result = result + &shown + "\n";
    }
    result.pop();
    mask.apply_with(&result, variables, ranges)
}

/// Strips escape sequences and control characters. It works on one line, so that an unterminated sequence cannot
/// swallow the following lines.
fn plain(line: &str) -> String {
    let text = anstream::adapter::strip_str(line).to_string();
    text.replace(|c: char| c.is_control() && c != '\t', "").trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The size limits of the last failure in the history, of Slack's messages, and of `--store-termination-messages`.
    const SIZES: [usize; 4] = [OutputLimits::WHOLE_BYTES, 600, 300, 200];

    fn of(text: &str) -> Option<Box<str>> {
        super::of(text, &Mask::default(), &[])
    }

    fn assert_kept(log: &str, line: &str) {
        let output = of(log).unwrap();
        for bytes in SIZES {
            let text = excerpt(&output, bytes).unwrap();
            assert!(text.contains(line) && text.len() <= bytes, "{bytes} bytes lack {line:?}:\n{text}");
        }
    }

    #[test]
    fn every_size_keeps_the_line_that_says_what_went_wrong() {
        let java = include_str!("../../tests/fixtures/logs/java.log");
        assert_kept(java, "Caused by: java.io.IOException: No space left on device");
        assert_kept(java, "java.io.UncheckedIOException: cannot write the report");
        let python = include_str!("../../tests/fixtures/logs/python.log");
        assert_kept(python, "RuntimeError: cannot write the report");
        assert_kept(python, "OSError: [Errno 28] No space left on device");
        assert_kept(
            include_str!("../../tests/fixtures/logs/go.log"),
            "panic: write /dev/full: no space left on device",
        );
        assert_kept(
            include_str!("../../tests/fixtures/logs/node.log"),
            "Error: ENOSPC: no space left on device, write",
        );
        let json = include_str!("../../tests/fixtures/logs/json.log");
        assert_kept(json, "ERROR cannot write the report: write /dev/full: no space left on device");
    }

    #[test]
    fn a_trace_within_a_json_record_is_read_like_any_other() {
        let stack = format!("Error: connect ECONNREFUSED\u{1b}[0m{}", "\n    at step (/app/export.js:3:47)".repeat(60));
        let record = json!({"level": 50, "time": 1, "msg": "export failed", "err": {"stack": stack}});
        assert_kept(&record.to_string(), "Error: connect ECONNREFUSED\n    at step");
    }

    #[test]
    fn every_field_of_a_record_is_kept_and_masked() {
        let context = json!({"db": {"host": "db", "password": "two words"}, "exception": {"message": "no route"}});
        let record = json!({"message": "import stopped", "context": context, "level": 400, "level_name": "ERROR"});
        let expected = r#"ERROR import stopped context.exception.message="no route" context.db.host=db context.db.password="***" level=400"#;
        assert_eq!(of(&record.to_string()).as_deref(), Some(expected));
    }

    #[test]
    fn a_pattern_that_matches_the_raw_line_adds_to_the_masking() {
        let line = r#"{"level":"error","msg":"refused","iban":"XX00 \u00e9\"12","card":4711,"password":"sunshine"}"#;
        for (pattern, hidden) in [
            (r#""iban":"(?<secret>.+?12)""#, "12"),
            (r#""iban": ?"[^"]+""#, "XX00"),
            (r#""card":\d+"#, "4711"),
            (r#""password":"#, "sunshine"),
        ] {
            let output = masked(&format!("earlier\n{line}\nlater"), &Mask::new(&[pattern.to_owned()]).0, &[]);
            assert!(!output.contains(hidden) && !output.contains("sunshine"), "{pattern}: {output}");
            assert!(output.starts_with("earlier\n") && output.ends_with("\nlater"), "{pattern}: {output}");
        }
    }

    #[test]
    fn a_short_match_in_the_raw_line_leaves_other_numbers_whole() {
        let line = r#"{"level":"error","msg":"10.0.1.15:5432 failed with 401","customer":1}"#;
        let mask = Mask::new(&[r#""customer":(?<secret>\d+)"#.to_owned()]).0;
        assert_eq!(masked(line, &mask, &[]), "error 10.0.1.15:5432 failed with 401 customer=***");
    }

    #[test]
    fn a_numeric_level_is_named_only_where_the_loggers_agree() {
        let text = |level: u32| of(&json!({"level": level, "msg": "m"}).to_string()).unwrap().into_string();
        assert_eq!([20, 40, 50, 200, 400].map(text), ["info m", "level=40 m", "error m", "info m", "error m"]);
    }

    #[test]
    fn a_secret_is_masked_before_its_line_is_cut() {
        for padding in (0..1200).step_by(7) {
            let line = format!("error: {} password=made-up-made-up-made-up {}", "a ".repeat(padding), "b ".repeat(300));
            assert!(!of(&line).unwrap().contains("-up"), "{padding}");
        }
    }

    #[test]
    fn json_that_is_no_log_record_is_unchanged() {
        for text in [r#"{"message":"3 rows rejected","rows":[1,5,8]}"#, r#"{"level":"error"}"#, "[1]"] {
            assert_eq!(of(text).as_deref(), Some(text));
        }
    }
}
