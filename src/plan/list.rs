//! Splits the lists that users write in annotations and calendars into their entries.

/// The entries of a list, which are separated by line breaks or semicolons. A `#` at the start of a line or a word
/// begins a comment.
pub(super) fn entries(text: &str) -> impl Iterator<Item = &str> {
    lines(text).flat_map(|line| {
        let starts_word = |index: &usize| line[..*index].chars().last().is_none_or(|c| c.is_whitespace() || c == ';');
        let comment = line.match_indices('#').map(|(index, _)| index).find(starts_word);
        split(&line[..comment.unwrap_or(line.len())], ';')
    })
}

/// The lines that are not blank, trimmed. A byte order mark is removed from any line, because the text may consist of
/// several concatenated files.
pub(super) fn lines(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.split(['\n', '\r']).map(|line| line.trim_start_matches('\u{feff}').trim());
    lines.filter(|line| !line.is_empty())
}

/// The parts that are not blank, trimmed.
pub(super) fn split(text: &str, separator: char) -> impl Iterator<Item = &str> {
    text.split(separator).map(str::trim).filter(|part| !part.is_empty())
}
