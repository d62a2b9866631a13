//! Lists in annotations and calendars.

/// The entries of a list: separated by line breaks or semicolons. A line or a word that starts with `#` is a comment.
pub(super) fn entries(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.trim_start_matches('\u{feff}').split(['\n', '\r']).map(str::trim);
    let lines = lines.filter(|line| !line.starts_with('#')).filter_map(|line| line.split(" #").next());
    lines.flat_map(|line| line.split(';')).map(str::trim).filter(|entry| !entry.is_empty())
}
