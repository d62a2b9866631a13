//! Finds duplicate fields in a request body, for `fieldValidation`. A parsed `Value` keeps only one of them, so the raw
//! JSON is parsed separately here.

use std::borrow::Cow;
use std::cell::RefCell;
use std::fmt;

use rustc_hash::FxHashSet;
use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

use crate::schema::join;

/// Returns the paths of the fields that occur more than once in a JSON object, in the order of the text. Scanning stops
/// at the first syntax error.
pub fn duplicate_fields(text: &[u8]) -> Vec<String> {
    let found = RefCell::default();
    let mut reader = serde_json::Deserializer::from_slice(text);
    // Syntax errors are reported by the code that parses the body into a `Value`.
    let _ = Scanner { at: FieldPath::Root, found: &found }.deserialize(&mut reader);
    found.into_inner().paths
}

/// The path of a value, as a linked list. It is formatted only for a duplicate, because this code runs for every create
/// and update.
#[derive(Clone, Copy)]
enum FieldPath<'a> {
    Root,
    Field(&'a FieldPath<'a>, &'a str),
    Item(&'a FieldPath<'a>, usize),
}

impl FieldPath<'_> {
    fn path(&self) -> String {
        match self {
            Self::Root => String::new(),
            Self::Field(parent, name) => join(&parent.path(), name),
            Self::Item(parent, index) => format!("{}[{index}]", parent.path()),
        }
    }
}

/// A serde visitor that scans the value at `at` for duplicate fields.
struct Scanner<'a> {
    at: FieldPath<'a>,
    found: &'a RefCell<Duplicates>,
}

/// The distinct paths of the duplicates. As in kube-apiserver, only the first 100 are kept. The total length of the
/// paths that are formatted is limited too.
#[derive(Default)]
struct Duplicates {
    paths: Vec<String>,
    formatted_bytes: usize,
}

const MAX_FOUND: usize = 100;
const MAX_FORMATTED_BYTES: usize = 8 << 20;

impl Duplicates {
    fn add(&mut self, at: &FieldPath<'_>) {
        if self.paths.len() >= MAX_FOUND || self.formatted_bytes >= MAX_FORMATTED_BYTES {
            return;
        }
        let path = at.path();
        self.formatted_bytes += path.len();
        if !self.paths.contains(&path) {
            self.paths.push(path);
        }
    }
}

/// The name of a field: borrowed from the text unless it has escapes.
#[derive(Deserialize)]
struct Name<'text>(#[serde(borrow)] Cow<'text, str>);

impl<'de> DeserializeSeed<'de> for Scanner<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Scanner<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any JSON value")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        let mut seen: FxHashSet<Cow<'de, str>> = FxHashSet::default();
        while let Some(Name(name)) = fields.next_key()? {
            let at = FieldPath::Field(&self.at, &name);
            if seen.contains(&*name) {
                self.found.borrow_mut().add(&at);
            }
            fields.next_value_seed(Scanner { at, found: self.found })?;
            seen.insert(name);
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let mut index = 0;
        while items.next_element_seed(Scanner { at: FieldPath::Item(&self.at, index), found: self.found })?.is_some() {
            index += 1;
        }
        Ok(())
    }

    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E>(self, _: u64) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E>(self, _: f64) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E>(self, _: &str) -> Result<(), E> {
        Ok(())
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_and_the_total_length_of_duplicate_paths_are_limited() {
        let twice = |names: &mut dyn Iterator<Item = String>| {
            let members: Vec<String> = names.map(|name| format!("\"{name}\":0,\"{name}\":0")).collect();
            format!("{{{}}}", members.join(","))
        };
        let many = twice(&mut (0..500).map(|number| format!("k{number}")));
        assert_eq!(duplicate_fields(many.as_bytes()).len(), MAX_FOUND);
        // Very long paths are truncated, so these duplicates all have the same path. Formatting it repeatedly exhausts
        // the byte limit, so `b` is not reported.
        let again = "\"a\":0,".repeat(10_000);
        let long = format!("{{\"{}\":{{{again}\"a\":0}},\"b\":0,\"b\":0}}", "x".repeat(1 << 20));
        let reported = duplicate_fields(long.as_bytes());
        assert!(reported.len() == 1 && reported[0].len() < 2_000, "{}", reported.len());
    }

    #[test]
    fn duplicate_fields_are_reported_by_path() {
        let text = br#"{"a":{"b":1,"b":2,"b":3},"l":[{"x":1},{"x":1,"x":null}],"a":{}}"#;
        assert_eq!(duplicate_fields(text), ["a.b", "l[1].x", "a"]);
        assert!(duplicate_fields(b"{nope").is_empty() && duplicate_fields(b"").is_empty());
    }
}
