//! Records the line number of each field of a YAML document, so that messages can point to it.

use serde_json::Value;

/// A tree of the same shape as the document's value. Fields that come from an alias have the lines of the anchor.
#[derive(Clone, Debug, Default)]
pub(super) struct Lines {
    /// The key in the parent mapping, or the index in the parent list.
    pub(super) key: Box<str>,
    pub(super) line: usize,
    /// Whether this field replaced an earlier one with the same key.
    pub(super) is_duplicate: bool,
    pub(super) children: Vec<Lines>,
}

impl Lines {
    pub(super) fn at(line: usize) -> Self {
        Self { line, ..Self::default() }
    }

    /// Drops the children that a later one with the same key has replaced. The rest end up sorted by key.
    pub(super) fn keep_last_of_each_key(&mut self) {
        self.children.reverse();
        self.children.sort_by(|one, other| one.key.cmp(&other.key));
        self.children.dedup_by(|one, other| one.key == other.key);
        self.children.shrink_to_fit();
    }

    /// Follows the path `keys` as far as it exists, and returns the line of the last field reached.
    pub(super) fn of(&self, keys: &[&str]) -> usize {
        let Some((key, rest)) = keys.split_first() else { return self.line };
        self.child(key).map_or(self.line, |child| child.of(rest))
    }

    /// The children of a list are in the order of their indexes, and those of a mapping are sorted by key.
    fn child(&self, key: &str) -> Option<&Self> {
        if let Ok(index) = key.parse::<usize>()
            && let Some(item) = self.children.get(index)
            && *item.key == *key
        {
            return Some(item);
        }
        let index = self.children.binary_search_by(|child| (*child.key).cmp(key)).ok()?;
        self.children.get(index)
    }

    /// The paths of the duplicate fields in `value`, each starting with `.` or `[`.
    pub(super) fn duplicates(&self, value: &Value) -> Vec<String> {
        let mut paths = Vec::new();
        for (index, child) in self.children.iter().enumerate() {
            let mut below = child.duplicates(if value.is_array() { &value[index] } else { &value[&*child.key] });
            below.extend(child.is_duplicate.then(String::new));
            let path =
                |rest| if value.is_array() { format!("[{index}]{rest}") } else { format!(".{}{rest}", child.key) };
            paths.extend(below.into_iter().map(path));
        }
        paths
    }
}
