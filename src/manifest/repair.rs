//! Rewrites YAML that kubectl's YAML 1.1 parser accepts but our YAML 1.2 parser rejects, so that it can be parsed
//! again.
//!
//! Only the text at the position of a parser error is changed, so scripts and quoted text stay as they are. Line
//! numbers are preserved.

use serde_saphyr::granit_parser::{ErrorKind, Parser, ScanError};

/// `text` with the cause of `error` written in YAML 1.2. `None` if kubectl rejects it too.
pub(super) fn repair(text: &str, error: &ScanError) -> Option<String> {
    let at = text.char_indices().map(|(at, _)| at).nth(error.marker().index()).unwrap_or(text.len());
    let (before, rest) = text.split_at(at);
    let (above, line_start) = before.split_at(before.rfind(['\n', '\r']).map_or(0, |at| at + 1));
    Some(match error.kind() {
        // [a, b]#comment
        ErrorKind::CommentNotSeparated => format!("{before} {rest}"),
        // [cat, -]
        ErrorKind::PlainScalarStartsWithDashFlowIndicator => format!("{before}'-'{}", rest.strip_prefix('-')?),
        // "it\'s"
        ErrorKind::UnknownQuotedScalarEscape => before.to_owned() + &unescape_apostrophes(rest)?,
        // A line inside `[...]` or `{...}` that is indented with tabs.
        ErrorKind::TabInBlockIndentation if line_start.contains('\t') && ends_in_flow_collection(above) => {
            let content = text[above.len()..].trim_start_matches([' ', '\t']);
            format!("{above}{}{content}", " ".repeat(text.len() - above.len() - content.len()))
        }
        // *alias: value
        ErrorKind::UnknownAnchor => {
            let (name, _) = rest.split_once(char::is_whitespace)?;
            format!("{before}{} {}", name.strip_suffix(':')?, &rest[name.len() - 1..])
        }
        // The `|` of a block scalar on a line of its own, no deeper than its key.
        ErrorKind::SimpleKeyExpected if rest.starts_with(['|', '>']) && above.trim_end().ends_with(':') => {
            format!("{before} {rest}")
        }
        _ => return None,
    })
}

/// Whether a `[` or `{` is still open at the end of `text`.
fn ends_in_flow_collection(text: &str) -> bool {
    let error = Parser::new_from_str(text).find_map(Result::err);
    error.is_some_and(|error| matches!(error.kind(), ErrorKind::UnclosedFlowCollection { .. }))
}

/// Replaces each `\'` in the double-quoted scalar that `text` starts with. `None` if it has none.
fn unescape_apostrophes(text: &str) -> Option<String> {
    let (mut repaired, mut rest) = (String::from('"'), text.strip_prefix('"')?.chars());
    while !rest.as_str().starts_with('"') {
        match rest.next()? {
            '\\' => match rest.next()? {
                '\'' => repaired.push('\''),
                other => repaired.extend(['\\', other]),
            },
            other => repaired.push(other),
        }
    }
    Some(repaired + rest.as_str()).filter(|repaired| repaired.len() < text.len())
}
