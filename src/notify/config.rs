//! The `notifications` section of the configuration file, and its validation.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Directory;
use super::alerts::IDENTITY_LABELS;
use super::files::{self, EndpointFiles, FileError};
use crate::links::{LinkConfig, LinkProblem, Links};
use crate::mask::{Mask, MaskProblem};

const MAX_LABELS: usize = 10;

/// Where notifications and the heartbeat are sent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NotificationConfig {
    /// The receivers that CronJobs can choose from.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub receivers: Vec<ReceiverConfig>,
    /// A URL that the leader pings each minute while it is reconciling.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub heartbeat: Option<HeartbeatConfig>,
    /// Names this cluster in messages and in the `cluster` label of alerts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_name: Option<String>,
    /// Labels for alerts and CloudEvents, each with the key of the CronJob's label that has its value. At most ten.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Links from a run to a log store or a runbook. At most five.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<LinkConfig>,
    /// Regular expressions to mask in output and in the messages of the cluster, besides the built-in rules. At most 50.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mask: Vec<String>,
}

/// One destination of notifications.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ReceiverConfig {
    /// The name that CronJobs use in the `notify` annotation.
    pub name: String,
    /// The wire format.
    #[serde(rename = "type")]
    pub kind: ReceiverType,
    /// A file that contains the URL.
    pub url_file: PathBuf,
    /// A file that contains a bearer token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token_file: Option<PathBuf>,
    /// A PEM file with more CA certificates to trust.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca_file: Option<PathBuf>,
    /// The namespaces whose CronJobs may use this receiver. If absent, all may.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespaces: Option<Vec<String>>,
    /// Also notify for CronJobs that have no `notify` annotation.
    #[serde(default)]
    pub default: bool,
    /// For `cloudevents`: send every outcome, whatever `notify-on` says.
    #[serde(default)]
    pub all_outcomes: bool,
    /// Include containers' termination messages, which may contain secrets.
    #[serde(default)]
    pub termination_messages: bool,
}

/// The wire format of a receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "comments would turn the schema's `enum` into a `oneOf`")]
pub enum ReceiverType {
    Slack,
    Alertmanager,
    Healthchecks,
    CloudEvents,
}

/// The destination of the heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct HeartbeatConfig {
    /// A file that contains the URL.
    pub url_file: PathBuf,
    /// A file that contains a bearer token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token_file: Option<PathBuf>,
    /// A PEM file with more CA certificates to trust.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca_file: Option<PathBuf>,
}

/// A mistake in the `notifications` section.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct ConfigError {
    /// Such as `notifications.receivers[0].name`.
    pub field: String,
    /// What is wrong with the field.
    pub problem: ConfigProblem,
}

/// What is wrong with a field.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum ConfigProblem {
    #[error("{0:?} must be at most 63 lower-case letters, digits or '-', and start and end with a letter or digit")]
    InvalidName(String),
    #[error("\"none\" is reserved: in the notify annotation it turns notifications off")]
    ReservedName,
    #[error("another receiver is also named {0:?}")]
    DuplicateName(String),
    #[error("must not be empty; leave it out to allow all namespaces")]
    NoNamespaces,
    #[error("applies only to receivers of type cloudevents")]
    OnlyCloudEvents,
    #[error("must be 1 to 100 bytes without control characters")]
    InvalidClusterName,
    #[error("must be the path of a file that contains the value")]
    NotAPath,
    #[error(transparent)]
    File(FileError),
    #[error("must have at most {MAX_LABELS} entries")]
    TooManyLabels,
    #[error("an alert label must be 1 to 63 letters, digits or '_', and start with neither a digit nor \"__\"")]
    InvalidLabelName,
    #[error("this label identifies an alert, and cannot be set")]
    ReservedLabel,
    #[error("{0:?} is not the key of a Kubernetes label, such as example.com/team")]
    InvalidLabelKey(String),
    #[error(transparent)]
    Link(LinkProblem),
    #[error(transparent)]
    Mask(MaskProblem),
}

impl ReceiverConfig {
    /// A receiver for all namespaces, with every option off.
    #[cfg(feature = "sandbox")]
    pub fn new(name: impl Into<String>, kind: ReceiverType, url_file: impl Into<PathBuf>) -> Self {
        Self {
            name: name.into(),
            kind,
            url_file: url_file.into(),
            token_file: None,
            ca_file: None,
            namespaces: None,
            default: false,
            all_outcomes: false,
            termination_messages: false,
        }
    }

    pub(super) fn files(&self) -> EndpointFiles {
        let receiver_type = Some(self.kind);
        EndpointFiles {
            url: self.url_file.clone(),
            token: self.token_file.clone(),
            ca: self.ca_file.clone(),
            receiver_type,
        }
    }
}

impl HeartbeatConfig {
    pub(super) fn files(&self) -> EndpointFiles {
        EndpointFiles {
            url: self.url_file.clone(),
            token: self.token_file.clone(),
            ca: self.ca_file.clone(),
            receiver_type: None,
        }
    }
}

impl NotificationConfig {
    /// The mistakes that can be found without reading a file.
    pub fn validate(&self) -> Vec<ConfigError> {
        let mut errors = Vec::new();
        let mut names = BTreeSet::new();
        for (index, receiver) in self.receivers.iter().enumerate() {
            let mut report = |field: &str, problem| errors.push(error(&format!("receivers[{index}].{field}"), problem));
            let name = &receiver.name;
            if !is_dns_label(name) {
                report("name", ConfigProblem::InvalidName(name.clone()));
            } else if name == "none" {
                report("name", ConfigProblem::ReservedName);
            } else if !names.insert(name) {
                report("name", ConfigProblem::DuplicateName(name.clone()));
            }
            if receiver.namespaces.as_ref().is_some_and(Vec::is_empty) {
                report("namespaces", ConfigProblem::NoNamespaces);
            }
            for (index, namespace) in receiver.namespaces.iter().flatten().enumerate() {
                if !is_dns_label(namespace) {
                    report(&format!("namespaces[{index}]"), ConfigProblem::InvalidName(namespace.clone()));
                }
            }
            if receiver.all_outcomes && !receiver.kind.protocol().supports_all_outcomes() {
                report("allOutcomes", ConfigProblem::OnlyCloudEvents);
            }
        }
        let is_invalid = |name: &String| !(1..=100).contains(&name.len()) || name.contains(char::is_control);
        if self.cluster_name.as_ref().is_some_and(is_invalid) {
            errors.push(error("clusterName", ConfigProblem::InvalidClusterName));
        }
        errors.extend((self.labels.len() > MAX_LABELS).then(|| error("labels", ConfigProblem::TooManyLabels)));
        for (name, key) in &self.labels {
            errors.extend(label_problem(name, key).map(|problem| error(&format!("labels.{name}"), problem)));
        }
        let (_, link_problems) = Links::new(&self.links, self.cluster_name.as_deref());
        errors.extend(link_problems.into_iter().map(|(field, problem)| error(&field, ConfigProblem::Link(problem))));
        for (index, problem) in Mask::new(&self.mask).1 {
            errors.push(error(&format!("mask[{index}]"), ConfigProblem::Mask(problem)));
        }
        for (section, files) in self.sections() {
            let misplaced = files.fields().filter(|(_, path)| !files::is_path(path));
            errors.extend(misplaced.map(|(field, _)| error(&format!("{section}.{field}"), ConfigProblem::NotAPath)));
        }
        errors
    }

    /// The files that cannot be read now, or whose content cannot be used.
    pub fn check_files(&self) -> Vec<ConfigError> {
        let mut errors = Vec::new();
        for (section, files) in self.sections() {
            let failed = files.check();
            errors.extend(failed.map(|(field, why)| error(&format!("{section}.{field}"), ConfigProblem::File(why))));
        }
        errors
    }

    pub(crate) fn directory(&self) -> Directory {
        Directory::of(&self.receivers)
    }

    /// The files of each receiver and of the heartbeat, with the path of their section in the configuration.
    fn sections(&self) -> impl Iterator<Item = (String, EndpointFiles)> {
        let receivers = self.receivers.iter().enumerate();
        let receivers = receivers.map(|(index, receiver)| (format!("receivers[{index}]"), receiver.files()));
        receivers.chain(self.heartbeat.iter().map(|heartbeat| ("heartbeat".to_owned(), heartbeat.files())))
    }
}

fn error(field: &str, problem: ConfigProblem) -> ConfigError {
    ConfigError { field: format!("notifications.{field}"), problem }
}

/// Checks one entry of `notifications.labels`: `name` is the alert label, and `key` the CronJob label that supplies its
/// value.
fn label_problem(name: &str, key: &str) -> Option<ConfigProblem> {
    let is_name = (1..=63).contains(&name.len())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && !name.starts_with(|c: char| c.is_ascii_digit())
        && !name.starts_with("__");
    if !is_name {
        return Some(ConfigProblem::InvalidLabelName);
    }
    let is_key = crate::schema::names::qualified_name(key).is_empty();
    let reserved = IDENTITY_LABELS.contains(&name).then_some(ConfigProblem::ReservedLabel);
    reserved.or_else(|| (!is_key).then(|| ConfigProblem::InvalidLabelKey(key.to_owned())))
}

fn is_dns_label(text: &str) -> bool {
    crate::schema::names::dns_label(text).is_empty()
}
