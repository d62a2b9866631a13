//! Applies the administrator's patterns to a line as the container wrote it, although it is shown in another form: a
//! JSON record as text, or without its colors.
//!
//! The raw line is not changed, because that could hide a name from the built-in rules. Instead, the text of each match
//! is searched for in the shown form.

use std::collections::BTreeSet;
use std::ops::Range;

use super::{MOST_REPEATED, Mask};
use crate::util::pattern::Pattern;

/// The text between two quotation marks of JSON.
static BETWEEN_QUOTES: Pattern = Pattern::new(r#"(?: [^"\\] | \\u[\da-fA-F]{4} | \\[^u] )+"#);

/// A text of up to this many bytes occurs within other words by chance.
const LONGEST_COINCIDENCE: usize = 3;

impl Mask {
    /// The ranges of `shown` that hold what the patterns match in `raw`.
    pub(crate) fn matches_of_raw(&self, raw: &str, shown: &str) -> Vec<Range<usize>> {
        let mut fragments = BTreeSet::new();
        let matches = self.matches(raw);
        // Without its colors, a word may be joined to the next.
        let mut are_whole_words =
            !raw.contains('\u{1b}') && !raw.contains("\\u") && matches.iter().all(|range| is_whole_word(raw, range));
        for matched in matches.into_iter().map(|range| &raw[range]) {
            for piece in BETWEEN_QUOTES.find_all(matched).map(|range| &matched[range]) {
                let text: String = serde_json::from_str(&format!("\"{piece}\"")).unwrap_or_else(|_| piece.to_owned());
                if text.contains(|c| !"{}[]:, ".contains(c)) {
                    fragments.insert(anstream::adapter::strip_str(&text).to_string());
                }
            }
        }
        // A fragment that is shown differently, such as a number with its colon, is searched for word by word.
        let mut needles = BTreeSet::new();
        for fragment in fragments.iter().take(MOST_REPEATED) {
            if shown.contains(fragment) {
                needles.insert(fragment.as_str());
            } else {
                are_whole_words = false;
                needles.extend(fragment.split(|c: char| !c.is_alphanumeric()));
            }
        }
        needles.remove("");
        // More searches would take quadratic time.
        if fragments.len().max(needles.len()) > MOST_REPEATED {
            return Vec::from_iter(std::iter::once(0..shown.len()));
        }
        let occurrences = needles.into_iter().flat_map(|needle| shown.match_indices(needle));
        let ranges = occurrences.map(|(start, needle)| start..start + needle.len());
        ranges
            .filter(|range| range.len() > LONGEST_COINCIDENCE || !are_whole_words || is_whole_word(shown, range))
            .collect()
    }
}

/// Whether `range` is no part of a longer word, number or address.
fn is_whole_word(text: &str, range: &Range<usize>) -> bool {
    let continues = |c: char| c.is_alphanumeric() || c == '.';
    !text[..range.start].ends_with(continues) && !text[range.end..].starts_with(continues)
}
