//! Maps the fields of the configuration file to the flags of `run`.
//!
//! The mapping is read from the JSON Schema of the types in `shape.rs`. This file also builds the published schema, by
//! adding each flag's help text, default value and environment variable to its field.

use clap::{Arg, Command};
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

use super::environment::variable;
use super::shape::ControllerConfiguration;

/// The schema keyword that names a field's flag.
const FLAG: &str = "x-flag";
/// The schema keyword that names a field's environment variable.
const VARIABLE: &str = "x-environment";
/// The schema keyword that marks [`SchemaNode::Notifications`].
const NOTIFICATIONS: &str = "x-notifications";

/// What the schema expects at one path in the file.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum SchemaNode {
    /// A required constant, such as the value of `apiVersion` or `kind`.
    Fixed(String),
    /// A field that sets a flag.
    Field(Field),
    /// A map with these fields, sorted by name.
    Group(Vec<(String, SchemaNode)>),
    /// The section `notifications`, which sets no flags.
    Notifications,
}

/// A field that sets a flag.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Field {
    /// The flag, without the dashes.
    pub(super) flag: String,
    /// The YAML type of the field.
    pub(super) value_type: ValueType,
}

/// The YAML type that represents a flag's value in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ValueType {
    /// `true` or `false`.
    Bool,
    /// A whole number.
    Integer,
    /// A number.
    Number,
    /// A string.
    Text,
    /// A list of strings, for a flag that takes a comma-separated list.
    List,
    /// A map from names to booleans, for a flag that takes comma-separated `NAME=true|false` pairs.
    BoolMap,
}

impl ValueType {
    /// Converts the command line value `text` to its representation in the file.
    pub(super) fn write(self, text: &str) -> Value {
        let parts = || text.split(',').filter(|part| !part.is_empty());
        match self {
            Self::Bool | Self::Integer | Self::Number => text.parse().unwrap_or_else(|_no_json| text.into()),
            Self::Text => text.into(),
            Self::List => parts().collect(),
            Self::BoolMap => Value::Object(
                parts()
                    .filter_map(|part| part.split_once('='))
                    .map(|(name, on)| (name.to_owned(), json!(on == "true")))
                    .collect(),
            ),
        }
    }
}

/// The structure of the whole file. Its root is a [`SchemaNode::Group`].
pub(super) fn schema_tree() -> SchemaNode {
    node_of(&bare_schema())
}

/// The published JSON Schema of the file, in which each field is documented by its flag in `run`.
pub(super) fn schema(run: &Command) -> Value {
    let mut schema = bare_schema();
    add_flag_details(&mut schema, run);
    schema
}

/// The default value of a flag.
pub(super) fn default_of(arg: &Arg) -> Option<&str> {
    arg.get_default_values().first()?.to_str()
}

/// Finds a flag of `command` by its long name.
pub(super) fn find<'a>(command: &'a Command, long: &str) -> Option<&'a Arg> {
    command.get_arguments().find(|arg| arg.get_long() == Some(long))
}

/// The schema of the types in `shape.rs`, without any information from the flags.
fn bare_schema() -> Value {
    let settings = SchemaSettings::draft2020_12().with(|settings| settings.inline_subschemas = true);
    settings.into_generator().into_root_schema_for::<ControllerConfiguration>().to_value()
}

fn node_of(schema: &Value) -> SchemaNode {
    if let Some(flag) = schema[FLAG].as_str() {
        return SchemaNode::Field(Field { flag: flag.to_owned(), value_type: value_type(schema) });
    }
    if schema[NOTIFICATIONS] == true {
        return SchemaNode::Notifications;
    }
    if let Some(groups) = schema["properties"].as_object() {
        return SchemaNode::Group(groups.iter().map(|(name, schema)| (name.clone(), node_of(schema))).collect());
    }
    let fixed = schema.get("const").unwrap_or(&schema["enum"][0]);
    SchemaNode::Fixed(fixed.as_str().unwrap_or_default().to_owned())
}

fn value_type(schema: &Value) -> ValueType {
    let is = |name: &str| schema["type"].as_array().into_iter().flatten().any(|found| found == name);
    let forms = [
        ("boolean", ValueType::Bool),
        ("integer", ValueType::Integer),
        ("number", ValueType::Number),
        ("array", ValueType::List),
        ("object", ValueType::BoolMap),
    ];
    forms.into_iter().find(|(name, _)| is(name)).map_or(ValueType::Text, |(_, value_type)| value_type)
}

/// Adds to each field of `schema` the help text, environment variable and default value of its flag.
fn add_flag_details(schema: &mut Value, run: &Command) {
    let Some(fields) = schema.as_object_mut() else { return };
    if let Some(flag) = fields.get(FLAG).and_then(Value::as_str).map(str::to_owned) {
        let value_type = value_type(&Value::Object(fields.clone()));
        let Some(arg) = find(run, &flag) else { return };
        let help = arg.get_long_help().or(arg.get_help()).map(ToString::to_string);
        fields.insert("description".to_owned(), help.into());
        fields.insert(VARIABLE.to_owned(), variable(&flag).into());
        if let Some(default) = default_of(arg) {
            fields.insert("default".to_owned(), value_type.write(default));
        }
        // For numbers, schemars adds a `format` such as `int64`. That describes the Rust type, not a limit of the flag.
        fields.remove("format");
        return;
    }
    for (_, child) in fields.get_mut("properties").and_then(Value::as_object_mut).into_iter().flatten() {
        add_flag_details(child, run);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Args;
    use clap::CommandFactory;
    use std::collections::BTreeSet;

    fn flags(node: &SchemaNode, into: &mut Vec<String>) {
        match node {
            SchemaNode::Fixed(_) | SchemaNode::Notifications => {}
            SchemaNode::Field(field) => into.push(field.flag.clone()),
            SchemaNode::Group(children) => children.iter().for_each(|(_, node)| flags(node, into)),
        }
    }

    #[test]
    fn each_flag_of_run_has_one_field() {
        let mut fields = Vec::new();
        flags(&schema_tree(), &mut fields);
        let command = Args::command();
        let run = command.find_subcommand("run").unwrap();
        // `--config` names the file, so it has no field in the file.
        let all: BTreeSet<&str> =
            run.get_arguments().filter_map(Arg::get_long).filter(|flag| *flag != "config").collect();
        fields.sort();
        assert_eq!(fields, all.into_iter().collect::<Vec<_>>());
    }

    #[test]
    fn a_schema_field_has_the_help_and_the_default_of_its_flag() {
        let command = Args::command();
        let schema = schema(command.find_subcommand("run").unwrap());
        let syncs = &schema["properties"]["controllers"]["properties"]["concurrentCronJobSyncs"];
        assert_eq!(syncs["default"], 256);
        assert_eq!(syncs["x-flag"], "concurrent-cron-job-syncs");
        assert_eq!(syncs["x-environment"], "CRONJOB_CONTROLLER_CONCURRENT_CRON_JOB_SYNCS");
        assert!(syncs["description"].as_str().unwrap().starts_with("Number of CronJobs that each controller"));
        assert_eq!(syncs["type"], json!(["integer", "null"]));
        assert_eq!(schema["additionalProperties"], false);
    }

    #[test]
    fn flag_values_are_converted_to_the_type_of_their_field() {
        assert_eq!(ValueType::Bool.write("true"), json!(true));
        assert_eq!(ValueType::Number.write("0.5"), json!(0.5));
        assert_eq!(ValueType::Text.write("15s"), json!("15s"));
        assert_eq!(ValueType::List.write("*,-volcano-cronjob"), json!(["*", "-volcano-cronjob"]));
        assert_eq!(ValueType::BoolMap.write("A=true,B=false"), json!({"A": true, "B": false}));
        assert_eq!(ValueType::BoolMap.write(""), json!({}));
    }
}
