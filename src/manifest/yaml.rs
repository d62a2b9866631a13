//! Converts YAML or JSON text to JSON values with line numbers. The entry point is [`documents`].
//!
//! The values are built from the parser's events instead of with serde, because kubectl treats scalars and merge keys
//! differently from `serde_saphyr`, and because duplicate keys must be both accepted and reported.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::de::IgnoredAny;
use serde_json::{Map, Value};
use serde_saphyr::granit_parser::{Event, Options, Parser, ScalarStyle, ScanError, StrInput};

use super::limits::{self, Excess, Limit, charge_copy, check_depth};
use super::lines::Lines;
use super::repair::repair;
use super::{Keep, ManifestProblem, ManifestProblemKind, ManifestSource, relevance, scalar, template};

/// How many bytes of a file may be parsed again after repairs, in addition to twice its size.
const REPAIR_BYTES: usize = 16 << 20;

/// A document that is not empty.
#[derive(Debug, Default)]
pub(super) struct Document {
    pub(super) value: Value,
    pub(super) lines: Lines,
    /// Line and name of each repeated key.
    pub(super) duplicates: Vec<(usize, String)>,
}

#[derive(Debug)]
pub(super) struct SyntaxError {
    pub(super) line: usize,
    message: String,
    fix: Option<&'static str>,
    /// Whether template syntax explains the error.
    pub(super) is_template: bool,
}

impl SyntaxError {
    pub(super) fn problem(self, path: &Path) -> ManifestProblem {
        ManifestSource::line(path, self.line)
            .problem(ManifestProblemKind::Syntax { message: self.message, fix: self.fix })
    }
}

/// The documents of `text`, one at a time. Each is parsed separately, so an error affects only its own.
pub(super) fn documents(text: &str, keep: Keep) -> impl Iterator<Item = Result<Document, SyntaxError>> {
    let text = text.trim_start_matches('\u{feff}');
    let mut copy_budget = limits::copy_budget(text.len());
    let mut repair_budget = text.len().saturating_mul(2).saturating_add(REPAIR_BYTES);
    let mut lines_before = 0;
    split_json(text).unwrap_or_else(|| split_yaml(text)).into_iter().flat_map(move |mut part| {
        loop {
            let (documents, error) = parse(&part, lines_before, keep, &mut copy_budget);
            match error.filter(|_| part.len() <= repair_budget).and_then(|error| repair(&part, &error)) {
                Some(repaired) => (repair_budget, part) = (repair_budget - part.len(), repaired.into()),
                None => {
                    lines_before += part.matches('\n').count();
                    return documents;
                }
            }
        }
    })
}

/// Parses the documents of `part` up to its first error. Also returns that error if it came from the YAML parser, so
/// that the caller can try to repair the text.
fn parse(
    part: &str,
    lines_before: usize,
    keep: Keep,
    copy_budget: &mut usize,
) -> (Vec<Result<Document, SyntaxError>>, Option<ScanError>) {
    let mut options = Options::default();
    options.set_emit_comments(false);
    let mut builder = Builder {
        events: Parser::new_from_str_with_options(part, options),
        error: None,
        excess: None,
        keep,
        lines_before,
        line: lines_before + 1,
        anchors: BTreeMap::new(),
        copy_budget,
        document: Document::default(),
    };
    let mut documents = Vec::new();
    while let Some(document) = builder.document().transpose() {
        match document {
            Ok(document) if document.value.is_null() => {}
            Ok(document) => documents.push(Ok(document)),
            Err(message) => {
                if let Some(excess) = builder.excess.take() {
                    let (message, fix) = (excess.to_string(), excess.limit.fix());
                    documents.push(Err(SyntaxError { line: builder.line, message, fix, is_template: false }));
                    break;
                }
                // The parser notices some mistakes a line or two late.
                let index = builder.line.saturating_sub(lines_before + 1);
                let nearby = (index.saturating_sub(2)..=index).rev().filter_map(|index| part.lines().nth(index));
                let (fix, is_template) = (nearby.filter_map(hint).next(), template::breaks_syntax(part, index));
                documents.push(Err(SyntaxError { line: builder.line, message, fix, is_template }));
                break;
            }
        }
    }
    (documents, builder.error)
}

/// Splits concatenated JSON objects, as `jq` prints them; `None` for any other text.
fn split_json(text: &str) -> Option<Vec<Cow<'_, str>>> {
    text.trim_start().strip_prefix('{')?;
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    let (mut parts, mut start) = (Vec::new(), 0);
    while let Some(value) = values.next() {
        value.ok()?;
        parts.push(json_as_yaml(&text[start..values.byte_offset()]));
        start = values.byte_offset();
    }
    Some(parts)
}

/// Escapes the characters that a JSON string may contain but YAML may not.
fn json_as_yaml(json: &str) -> Cow<'_, str> {
    let found: BTreeSet<char> =
        json.chars().filter(|c| matches!(c, '\u{7f}'..='\u{9f}' | '\u{fffe}' | '\u{ffff}')).collect();
    found.into_iter().fold(json.into(), |json, c| json.replace(c, &format!("\\u{:04x}", u32::from(c))).into())
}

/// Splits at `---` lines and keeps every line break. A marker after a directive or before content is left to the
/// parser.
fn split_yaml(text: &str) -> Vec<Cow<'_, str>> {
    let (mut parts, mut start, mut offset, mut after_directive) = (Vec::new(), 0, 0, false);
    for line in text.split_inclusive('\n') {
        let is_marker =
            line.strip_prefix("---").map(str::trim).is_some_and(|rest| rest.is_empty() || rest.starts_with('#'));
        if is_marker && !std::mem::take(&mut after_directive) {
            parts.push(text[start..offset].into());
            start = offset + "---".len();
        }
        after_directive |= line.starts_with('%');
        offset += line.len();
    }
    parts.push(text[start..].into());
    parts
}

/// The likely fix for a syntax error on `line`.
fn hint(line: &str) -> Option<&'static str> {
    Some(if line.split_once("schedule:").is_some_and(|(_, value)| value.trim_start().starts_with(['*', '@', '?'])) {
        "put the schedule in quotes"
    } else if line.contains("{{") {
        "render the template first"
    } else if let Some(fix) = fix_of_non_breaking_space(line) {
        fix
    } else if line.contains(['\u{85}', '\u{2028}', '\u{2029}']) {
        "replace the Unicode line separator with a line feed"
    } else if line.starts_with("```") {
        "remove the Markdown fence"
    } else if line.trim_start().starts_with("//") {
        "`//` does not start a comment"
    } else {
        return None;
    })
}

/// A line that was copied from a web page may have a character that only looks like a space.
pub(crate) fn fix_of_non_breaking_space(line: &str) -> Option<&'static str> {
    line.contains('\u{a0}').then_some("replace the non-breaking space (U+00A0) with a space")
}

/// Builds JSON values from the parser's events. When a method fails, `line` is the line of the error.
struct Builder<'a> {
    events: Parser<'a, StrInput<'a>>,
    error: Option<ScanError>,
    /// Set if the error is that a limit is exceeded.
    excess: Option<Excess>,
    keep: Keep,
    lines_before: usize,
    /// The line of the latest event in the file.
    line: usize,
    anchors: BTreeMap<usize, (Value, Lines)>,
    copy_budget: &'a mut usize,
    document: Document,
}

impl<'a> Builder<'a> {
    fn event(&mut self) -> Result<Event<'a>, String> {
        let (event, line) = match self.events.next_event() {
            Some(Ok((event, span))) => (Ok(event), span.start.line()),
            Some(Err(error)) => {
                let error = self.error.insert(error);
                (Err(error.info()), error.marker().line())
            }
            None => return Ok(Event::stream_end()),
        };
        self.line = self.lines_before + line;
        event
    }

    fn document(&mut self) -> Result<Option<Document>, String> {
        loop {
            match self.event()? {
                Event::StreamEnd { .. } => return Ok(None),
                Event::StreamStart { .. } | Event::DocumentStart { .. } | Event::DocumentEnd { .. } => {}
                event => {
                    (self.document.value, self.document.lines) = self.node(event, 0)?;
                    // Stray text after the value invalidates the document.
                    self.event()?;
                    return Ok(Some(std::mem::take(&mut self.document)));
                }
            }
        }
    }

    fn exceed(&mut self, limit: Limit) -> String {
        self.excess = Some(Excess::new(limit));
        limit.to_string()
    }

    /// The node that starts with `event`.
    fn node(&mut self, event: Event<'a>, depth: usize) -> Result<(Value, Lines), String> {
        check_depth(depth).map_err(|limit| self.exceed(limit))?;
        let (anchor, mut lines) = (event.anchor_id(), Lines::at(self.line));
        let value = match event {
            Event::Scalar { value, style, tag, .. } => scalar::resolve(&value, style, tag.as_deref())?,
            Event::SequenceStart { .. } => self.sequence(depth, &mut lines, |_, _| {})?,
            Event::MappingStart { .. } => self.mapping(depth, &mut lines)?,
            Event::Alias { anchor_id, .. } => {
                let (value, anchored) = self.anchors.get(&anchor_id).ok_or("an anchor contains an alias of itself")?;
                if let Err(limit) = charge_copy(value, depth, self.copy_budget) {
                    return Err(self.exceed(limit));
                }
                lines.children.clone_from(&anchored.children);
                value.clone()
            }
            _ => return Err("expected a value".to_owned()),
        };
        if let Some(id) = anchor {
            charge_copy(&value, depth, self.copy_budget).map_err(|limit| self.exceed(limit))?;
            self.anchors.insert(id, (value.clone(), lines.clone()));
        }
        Ok((value, lines))
    }

    /// Builds a list. `abridge` may shrink each item as soon as it is complete.
    fn sequence(
        &mut self,
        depth: usize,
        lines: &mut Lines,
        abridge: fn(&mut Value, &mut Lines),
    ) -> Result<Value, String> {
        let mut items = Vec::new();
        loop {
            let event = self.event()?;
            if matches!(event, Event::SequenceEnd { .. }) {
                return Ok(items.into());
            }
            let (mut item, mut item_lines) = self.node(event, depth + 1).inspect_err(|_| {
                self.excess.iter_mut().for_each(|excess| excess.in_item(items.len()));
            })?;
            abridge(&mut item, &mut item_lines);
            lines.children.push(Lines { key: items.len().to_string().into(), ..item_lines });
            items.push(item);
        }
    }

    fn mapping(&mut self, depth: usize, lines: &mut Lines) -> Result<Value, String> {
        // `merged` has the keys that came from `<<`. Overriding one of them is not a duplicate.
        let (mut fields, mut merged) = (Map::new(), BTreeSet::new());
        loop {
            let event = self.event()?;
            if matches!(event, Event::MappingEnd { .. }) {
                lines.keep_last_of_each_key();
                return Ok(fields.into());
            }
            let line = self.line;
            let is_merge = matches!(event.scalar(), Some(("<<", ScalarStyle::Plain { .. })));
            let key = match self.node(event, depth + 1)?.0 {
                Value::String(key) => key,
                key @ (Value::Bool(_) | Value::Number(_)) => key.to_string(),
                _ => return Err("a key must be a string, a number or a boolean".to_owned()),
            };
            let event = self.event()?;
            let is_list = depth == 0 && key == "items" && matches!(event, Event::SequenceStart { .. });
            let node = if is_list && self.keep == Keep::CronJobs && event.anchor_id().is_none() {
                let mut lines = Lines::at(self.line);
                self.sequence(1, &mut lines, relevance::abridge).map(|items| (items, lines))
            } else {
                self.node(event, depth + 1)
            };
            let (value, value_lines) =
                node.inspect_err(|_| self.excess.iter_mut().for_each(|excess| excess.in_field(&key, &fields)))?;
            // Unlike the YAML specification, kubectl lets a merge override the keys above it.
            let entries = if is_merge {
                merge(value, value_lines)?
            } else {
                vec![(value, Lines { key: key.into(), line, ..value_lines })]
            };
            for (value, mut entry) in entries {
                let key = entry.key.to_string();
                let was_merged = if is_merge { !merged.insert(key.clone()) } else { merged.remove(&key) };
                if fields.contains_key(&key) && !was_merged {
                    self.document.duplicates.push((line, key.clone()));
                    entry.is_duplicate = true;
                }
                lines.children.push(entry);
                fields.insert(key, value);
            }
        }
    }
}

/// The fields that `<<: value` adds. In a list of mappings, the first takes precedence, so it comes last.
fn merge(value: Value, lines: Lines) -> Result<Vec<(Value, Lines)>, String> {
    let (sources, lines) =
        if let Value::Array(sources) = value { (sources, lines.children) } else { (vec![value], vec![lines]) };
    let mut fields = Vec::new();
    for (source, lines) in sources.into_iter().zip(lines).rev() {
        let Value::Object(mut source) = source else {
            return Err("<< needs a mapping or a list of mappings".to_owned());
        };
        fields.extend(lines.children.into_iter().filter_map(|entry| Some((source.remove(&*entry.key)?, entry))));
    }
    Ok(fields)
}
