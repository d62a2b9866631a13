//! Turns the bytes of a user's file into text, and cuts text between characters.

/// The text of a manifest, a calendar or the configuration.
#[derive(Debug)]
pub(crate) struct Decoded {
    pub(crate) text: String,
    /// The first line with bytes that are no character. They are replaced with U+FFFD, as kubectl does.
    pub(crate) invalid_line: Option<usize>,
}

/// Decodes UTF-8, or the encoding that a byte order mark names.
pub(crate) fn decode(bytes: &[u8]) -> Decoded {
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(bytes);
    let invalid_line = if has_errors { line_of(&text, char::REPLACEMENT_CHARACTER) } else { None };
    Decoded { text: text.into_owned(), invalid_line }
}

/// The number of the first line that has `character`, counted from 1.
pub(crate) fn line_of(text: &str, character: char) -> Option<usize> {
    text.split('\n').position(|line| line.contains(character)).map(|index| index + 1)
}

/// The longest beginning of `text` that has at most `max_bytes` and splits no character.
pub(crate) fn prefix(text: &str, max_bytes: usize) -> &str {
    &text[..text.floor_char_boundary(max_bytes)]
}
