//! Parses the configuration file into the values for flags and the errors in its structure, each with its line.
//!
//! This file checks only the structure: the names of the fields and the YAML types of their values. Whether a value is
//! valid is decided by the flag that the field sets.

use std::collections::BTreeMap;

use serde_saphyr::options::{DuplicateKeyPolicy, NonFiniteFloatPolicy};
use serde_saphyr::{Spanned, UserMessageFormatter};

use super::fields::{Field, SchemaNode, ValueType, schema_tree};
use super::node::{FileError, Node};
use super::notifications::Notifications;
use crate::util::text::{Decoded, decode, line_of};

/// The value of a field, converted to the text that its flag would get on the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FieldValue {
    pub(super) line: u64,
    pub(super) field: String,
    pub(super) flag: String,
    pub(super) value: String,
}

/// Parses the contents of a file. The valid fields are returned even if other fields have errors.
///
/// `accepts(flag, value)` returns whether a flag accepts a value. It is used only for the hints in error messages.
pub(super) fn read(
    bytes: &[u8],
    accepts: &dyn Fn(&str, &str) -> bool,
) -> (Vec<FieldValue>, Notifications, Vec<FileError>) {
    let mut reader =
        FileReader { found: Vec::new(), notifications: Notifications::default(), errors: Vec::new(), accepts };
    let Decoded { text, invalid_line } = decode(bytes);
    match invalid_line.or_else(|| line_of(&text, '\0')) {
        Some(line) => {
            reader.add_error(line as u64, "", "not text in UTF-8, or in UTF-16 with a byte order mark".to_owned());
        }
        None => reader.document(&text),
    }
    (reader.found, reader.notifications, reader.errors)
}

/// Walks the YAML tree along with the schema, and collects the results.
struct FileReader<'a> {
    found: Vec<FieldValue>,
    notifications: Notifications,
    errors: Vec<FileError>,
    accepts: &'a dyn Fn(&str, &str) -> bool,
}

impl FileReader<'_> {
    fn add_error(&mut self, line: u64, field: &str, message: String) {
        self.errors.push(FileError { line, field: field.to_owned(), message });
    }

    fn document(&mut self, text: &str) {
        // As in YAML 1.2, `no` and `on` are strings, because a namespace may have such a name. Duplicate keys and
        // non-finite numbers are passed through, so that their errors can name the field.
        let options = serde_saphyr::options! {
            strict_booleans: true,
            duplicate_keys: DuplicateKeyPolicy::PassThrough,
            non_finite_float_policy: NonFiniteFloatPolicy::PassThrough,
        };
        match serde_saphyr::from_str_with_options::<Spanned<Node>>(text, options) {
            Ok(root) => self.visit("", &root, &schema_tree()),
            Err(error) => {
                let line = error.location().map_or(0, |location| location.line());
                self.add_error(line, "", parse_error_message(error.without_snippet()));
            }
        }
    }

    fn visit(&mut self, path: &str, node: &Spanned<Node>, schema: &SchemaNode) {
        match (schema, &node.value) {
            (SchemaNode::Fixed(text), Node::Text(found)) if found == text => {}
            (SchemaNode::Fixed(text), _) => self.add_error(node.referenced.line(), path, format!("must be {text}")),
            (_, Node::Null) if !path.is_empty() => {}
            (SchemaNode::Notifications, _) => self.notifications = Notifications::read(path, node, &mut self.errors),
            (SchemaNode::Field(field), _) => self.field(path, node, field),
            (SchemaNode::Group(children), Node::Map(entries)) => self.group(path, entries, children),
            (SchemaNode::Group(children), other) => {
                let expected = names(children);
                self.add_error(
                    node.referenced.line(),
                    path,
                    format!("expected the fields {expected}, found {}", other.type_name()),
                );
            }
        }
    }

    fn group(&mut self, path: &str, entries: &[(Spanned<Node>, Spanned<Node>)], children: &[(String, SchemaNode)]) {
        let mut lines = BTreeMap::new();
        for (key, node) in entries {
            let line = key.referenced.line();
            let Some(name) = key.value.name() else {
                self.add_error(line, path, format!("a field name must be a string, found {}", key.value.type_name()));
                continue;
            };
            let path = child_path(path, &name);
            let known = children.iter().find(|(known, _)| *known == name);
            match (lines.get(&name), known) {
                (Some(first), _) => self.add_error(line, &path, format!("duplicate field, first set in line {first}")),
                (None, Some((_, schema))) => self.visit(&path, node, schema),
                (None, None) => {
                    self.add_error(line, &path, format!("unknown field; the fields here are {}", names(children)));
                }
            }
            lines.entry(name).or_insert(line);
        }
        for (name, schema) in children {
            if let (SchemaNode::Fixed(text), false) = (schema, lines.contains_key(name)) {
                self.add_error(0, &child_path(path, name), format!("missing: must be {text}"));
            }
        }
    }

    fn field(&mut self, path: &str, node: &Spanned<Node>, field: &Field) {
        let line = node.referenced.line();
        match text(&node.value, field.value_type) {
            Ok(value) => {
                let (field, flag) = (path.to_owned(), field.flag.clone());
                self.found.push(FieldValue { line, field, flag, value });
            }
            Err(message) => {
                let hint = self.hint(&node.value, field).unwrap_or_default();
                self.add_error(line, path, message + &hint);
            }
        }
    }

    /// For a number in a string field, suggests how to write it: in quotes, and with the unit `s` if it needs one. It
    /// suggests only a value that the flag accepts.
    fn hint(&self, node: &Node, field: &Field) -> Option<String> {
        let (ValueType::Text, Node::Number(number)) = (field.value_type, node) else { return None };
        let accepted =
            [number.clone(), format!("{number}s")].into_iter().find(|text| (self.accepts)(&field.flag, text))?;
        Some(format!("; write \"{accepted}\""))
    }
}

/// Converts the value of a field to the text of its flag, or returns an error if it has the wrong type.
fn text(node: &Node, value_type: ValueType) -> Result<String, String> {
    match (value_type, node) {
        (ValueType::Bool, Node::Bool(value)) => Ok(value.to_string()),
        (ValueType::Number | ValueType::Integer, Node::Number(text)) if !is_finite(text) => {
            Err(format!("expected a finite number, found {text}"))
        }
        (ValueType::Integer, Node::Number(text)) if text.contains('.') => {
            Err(format!("expected a whole number, found {text}"))
        }
        (ValueType::Number | ValueType::Integer, Node::Number(text)) | (ValueType::Text, Node::Text(text)) => {
            Ok(text.clone())
        }
        (ValueType::List, Node::List(items)) => {
            let texts: Result<Vec<_>, _> = items.iter().map(|item| text(&item.value, ValueType::Text)).collect();
            Ok(texts.map_err(|error| format!("in the list, {error}"))?.join(","))
        }
        (ValueType::BoolMap, Node::Map(entries)) => {
            let mut pairs = BTreeMap::new();
            for (key, node) in entries {
                let invalid_name = || format!("a name must be a string, found {}", key.value.type_name());
                let name = key.value.name().ok_or_else(invalid_name)?;
                let value = text(&node.value, ValueType::Bool).map_err(|error| format!("{name}: {error}"))?;
                if pairs.insert(name.clone(), value).is_some() {
                    return Err(format!("{name}: duplicate key"));
                }
            }
            Ok(pairs.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(","))
        }
        (value_type, node) => {
            let expected = match value_type {
                ValueType::Bool => "true or false",
                ValueType::Integer => "a whole number",
                ValueType::Number => "a number",
                ValueType::Text => "a string",
                ValueType::List => "a list of strings",
                ValueType::BoolMap => "a map of names to true or false",
            };
            Err(format!("expected {expected}, found {}", node.type_name()))
        }
    }
}

fn is_finite(number: &str) -> bool {
    number.parse::<f64>().is_ok_and(f64::is_finite)
}

/// The message for a YAML parse error, without the parser's advice for programmers.
fn parse_error_message(error: &serde_saphyr::Error) -> String {
    match error {
        serde_saphyr::Error::MultipleDocuments { .. } => "expected one document, found a second".to_owned(),
        serde_saphyr::Error::InvalidScalar { .. } => "not YAML: a value does not match its tag".to_owned(),
        other => format!("not YAML: {}", other.render_with_formatter(&UserMessageFormatter)),
    }
}

fn child_path(path: &str, name: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
}

fn names(children: &[(String, SchemaNode)]) -> String {
    children.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: &str = "apiVersion: cronjob-controller.config/v1alpha1\nkind: ControllerConfiguration\n";

    /// Imitates the real flags: the lease duration needs a unit, the Lease's name may be any text, and all other flags
    /// reject numbers.
    fn accepts(flag: &str, value: &str) -> bool {
        match flag {
            "leader-elect-lease-duration" => value.ends_with('s'),
            "leader-elect-resource-name" => true,
            _ => false,
        }
    }

    /// The line, `flag=value` and field path of each value in a valid file with this body.
    fn found(body: &str) -> Vec<(u64, String, String)> {
        let (found, _, errors) = read(format!("{HEAD}{body}").as_bytes(), &accepts);
        assert_eq!(errors, []);
        found.into_iter().map(|found| (found.line, format!("{}={}", found.flag, found.value), found.field)).collect()
    }

    /// The errors in a file with this text, as `LINE FIELD: MESSAGE`.
    fn errors_in(text: &str) -> Vec<String> {
        let (.., errors) = read(text.as_bytes(), &accepts);
        errors.iter().map(|FileError { line, field, message }| format!("{line} {field}: {message}")).collect()
    }

    #[test]
    fn values_are_found_with_their_lines() {
        let body = "controllers:\n  enabled: [\"*\", -volcano-cronjob]\n  concurrentCronJobSyncs: 7\nclientConnection: {qps: 2.5}\n\
                    featureGates:\n  VolcanoJobSupport: false\nmetrics:\n  secure: false\n  bindAddress: :8080\n";
        let expected = [
            (4, "controllers=*,-volcano-cronjob", "controllers.enabled"),
            (5, "concurrent-cron-job-syncs=7", "controllers.concurrentCronJobSyncs"),
            (6, "kube-api-qps=2.5", "clientConnection.qps"),
            (8, "feature-gates=VolcanoJobSupport=false", "featureGates"),
            (10, "metrics-secure=false", "metrics.secure"),
            (11, "metrics-bind-address=:8080", "metrics.bindAddress"),
        ];
        assert_eq!(found(body), expected.map(|(line, set, field)| (line, set.to_owned(), field.to_owned())));
    }

    #[test]
    fn yaml_1_1_booleans_such_as_on_and_yes_are_strings() {
        let set = found("leaderElection: {resourceNamespace: on}\n");
        assert_eq!(set[0].1, "leader-elect-resource-namespace=on");
        let errors = errors_in(&format!("{HEAD}metrics: {{secure: yes}}\n"));
        assert_eq!(errors, ["3 metrics.secure: expected true or false, found a string"]);
    }

    #[test]
    fn a_null_field_is_not_set() {
        assert_eq!(found("metrics:\nlogging:\n  level:\n  format: ~\n"), []);
    }

    #[test]
    fn every_structural_error_is_reported_with_its_line_and_field() {
        let text = format!(
            "{HEAD}metrics:\n  bindAdress: x\n  secure: maybe\nhealth: 5\nlogging:\n  level: 3\ncontrollers:\n  enabled: \"*\"\n\
             featureGates:\n  A: 1\nleader: {{}}\n"
        );
        assert_eq!(
            errors_in(&text),
            [
                "4 metrics.bindAdress: unknown field; the fields here are bindAddress, perCronJob, perCronJobLimit, secure, tlsCertFile, tlsPrivateKeyFile",
                "5 metrics.secure: expected true or false, found a string",
                "6 health: expected the fields bindAddress, watchdog, found a number",
                "8 logging.level: expected a string, found a number",
                "10 controllers.enabled: expected a list of strings, found a string",
                "12 featureGates: A: expected true or false, found a number",
            ]
            .into_iter()
            .map(str::to_owned)
            .chain([format!("13 leader: unknown field; the fields here are {}", {
                let SchemaNode::Group(children) = schema_tree() else { panic!() };
                names(&children)
            })])
            .collect::<Vec<_>>()
        );
    }

    #[test]
    fn a_number_in_a_string_field_gets_a_hint_that_the_flag_accepts() {
        let errors = errors_in(&format!("{HEAD}leaderElection: {{leaseDuration: 15, resourceName: 7}}\n"));
        assert_eq!(
            errors,
            [
                "3 leaderElection.leaseDuration: expected a string, found a number; write \"15s\"",
                "3 leaderElection.resourceName: expected a string, found a number; write \"7\"",
            ]
        );
    }

    #[test]
    fn api_version_and_kind_must_match() {
        assert_eq!(
            errors_in("apiVersion: cronjob-controller.config/v9\n"),
            [
                "1 apiVersion: must be cronjob-controller.config/v1alpha1",
                "0 kind: missing: must be ControllerConfiguration"
            ]
        );
        assert_eq!(errors_in("").len(), 1);
        assert_eq!(errors_in("- a\n").len(), 1);
    }

    #[test]
    fn invalid_yaml_and_duplicates_are_reported_with_their_line() {
        let broken = errors_in(&format!("{HEAD}metrics: [\n"));
        assert!(broken.len() == 1 && broken[0].contains(": not YAML: "), "{broken:?}");
        let twice = errors_in(&format!("{HEAD}metrics:\n  secure: true\n  secure: false\n"));
        assert_eq!(twice, ["5 metrics.secure: duplicate field, first set in line 4"]);
        let twice = errors_in(&format!("{HEAD}featureGates: {{A: true, A: true}}\n"));
        assert_eq!(twice, ["3 featureGates: A: duplicate key"]);
        let two = errors_in(&format!("{HEAD}---\n{HEAD}"));
        assert_eq!(two, ["4 : expected one document, found a second"]);
    }

    #[test]
    fn an_invalid_number_is_reported_with_its_field() {
        for (text, shown) in [("1e400", "inf"), (".inf", "inf"), ("-.inf", "-inf"), (".nan", "NaN")] {
            let errors = errors_in(&format!("{HEAD}clientConnection: {{qps: {text}}}\n"));
            assert_eq!(errors, [format!("3 clientConnection.qps: expected a finite number, found {shown}")]);
        }
        let errors = errors_in(&format!("{HEAD}clientConnection: {{burst: 1.5}}\n"));
        assert_eq!(errors, ["3 clientConnection.burst: expected a whole number, found 1.5"]);
    }

    #[test]
    fn errors_do_not_expose_the_internals_of_the_yaml_parser() {
        for body in
            ["~: b\n", "? [a]\n: b\n", "featureGates: {~: true}\n", "health: {bindAddress: !!int xx}\n", "a: *b\n"]
        {
            let errors = errors_in(&format!("{HEAD}{body}"));
            assert!(errors.len() == 1 && errors[0].starts_with('3'), "{errors:?}");
            for word in ["Option", "Policy", "from_str", "u64", "deserialize"] {
                assert!(!errors[0].contains(word), "{errors:?}");
            }
        }
    }

    #[test]
    fn invalid_bytes_and_a_nul_are_reported_with_their_line() {
        for line in [b"metrics: \xff\n", b"metrics: \0\n"] {
            let (.., errors) = read(&[HEAD.as_bytes(), line].concat(), &accepts);
            let message = "not text in UTF-8, or in UTF-16 with a byte order mark".to_owned();
            assert_eq!(errors, [FileError { line: 3, field: String::new(), message }]);
        }
    }

    #[test]
    fn utf16_with_a_byte_order_mark_is_read_like_utf8() {
        let text = format!("\u{feff}{HEAD}metrics:\n  bindAddress: ':9000' # Größe\n");
        let (expected, ..) = read(text.as_bytes(), &accepts);
        assert_eq!(expected.len(), 1);
        for order in [u16::to_le_bytes, u16::to_be_bytes] {
            let (found, _, errors) = read(&Vec::from_iter(text.encode_utf16().flat_map(order)), &accepts);
            assert_eq!((&found, errors), (&expected, Vec::new()));
        }
    }
}
