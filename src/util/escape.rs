//! Escapes characters that a terminal or log viewer would interpret.
//!
//! The escapes are those of JSON, so compact JSON keeps its meaning. Escaping twice changes nothing.

use std::borrow::Cow;

/// `text` as a single line: line breaks are escaped too.
pub(crate) fn line(text: &str) -> Cow<'_, str> {
    escape(text, is_control)
}

/// `text` with its line feeds and tabs kept.
pub(crate) fn lines(text: &str) -> Cow<'_, str> {
    escape(text, |c| is_control(c) && !matches!(c, '\n' | '\t'))
}

/// C0, DEL, C1, the Unicode line separators, and the controls that reorder bidirectional text.
fn is_control(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

fn escape(text: &str, needs_escape: impl Fn(char) -> bool) -> Cow<'_, str> {
    if !text.contains(&needs_escape) {
        return text.into();
    }
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            c if !needs_escape(c) => escaped.push(c),
            '\n' | '\r' | '\t' => escaped.extend(c.escape_default()),
            c => escaped.push_str(&format!("\\u{:04x}", u32::from(c))),
        }
    }
    escaped.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn controls_are_escaped_and_other_text_is_kept() {
        assert_eq!(line("é\\\x1b[m\r\n\x7f\u{9b}\u{202e}"), r"é\\u001b[m\r\n\u007f\u009b\u202e");
        assert_eq!(lines("a\r\n\tb"), "a\\r\n\tb");
    }

    #[test]
    fn json_keeps_its_meaning() {
        let text: String = ('\0'..'\u{2100}').collect();
        let json = serde_json::to_string(&text).unwrap();
        assert_eq!(serde_json::from_str::<String>(&line(&json)).unwrap(), text);
    }
}
