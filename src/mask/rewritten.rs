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

impl Mask {
    /// The ranges of `shown` that hold what the patterns match in `raw`.
    pub(crate) fn matches_of_raw(&self, raw: &str, shown: &str) -> Vec<Range<usize>> {
        let mut fragments = BTreeSet::new();
        for matched in self.matches(raw).into_iter().map(|range| &raw[range]) {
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
                needles.extend(fragment.split(|c: char| !c.is_alphanumeric()));
            }
        }
        needles.remove("");
        // More searches would take quadratic time.
        if fragments.len().max(needles.len()) > MOST_REPEATED {
            return Vec::from_iter(std::iter::once(0..shown.len()));
        }
        let occurrences = needles.into_iter().flat_map(|needle| shown.match_indices(needle));
        occurrences.map(|(start, needle)| start..start + needle.len()).collect()
    }
}
