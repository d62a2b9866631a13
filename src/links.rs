//! URL templates that link a run to a log store or a runbook.
//!
//! `Links::new` validates the templates in `notifications.links`, and `Links::of` fills in their variables for one run.
//! Only the administrator's template decides which host a link leads to, and the controller never requests a link.

use chrono::TimeDelta;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::model::{JobSpan, ObjectKey, WallTime, timestamp};
use crate::schema::names;
use crate::util::percent;

const MAX_LINKS: usize = 5;
const MAX_TEMPLATE_BYTES: usize = 2000;
const VARIABLES: [&str; 9] = ["cluster", "namespace", "cronJob", "job", "podPrefix", "from", "fromMs", "to", "toMs"];
/// `${from}` is this long before the Job was created, to allow for clock skew on the node.
const MARGIN_BEFORE: TimeDelta = TimeDelta::minutes(1);
/// `${to}` is this long after the Job ended, to allow for the termination grace period of its Pods.
const MARGIN_AFTER: TimeDelta = TimeDelta::minutes(5);
/// The characters that would end a URL in a message, a web page or a terminal. They are percent-encoded, so that a
/// template can contain a query as the log store shows it.
const ENCODED_IN_TEMPLATE: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'<')
    .add(b'>')
    .add(b'\\')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}')
    .add(b'[')
    .add(b']');

/// A link that is shown with each run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LinkConfig {
    /// What the link is called, such as `logs` or `runbook`.
    pub name: String,
    /// An http or https URL, with variables such as `${namespace}` after its host.
    pub url: String,
}

/// What is wrong with a link.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum LinkProblem {
    #[error("must have at most {MAX_LINKS} entries")]
    TooMany,
    #[error("must be at most 63 lower-case letters, digits or '-', start with a letter and not end with '-'")]
    InvalidName,
    #[error("another link has the same name")]
    DuplicateName,
    #[error("must be one line of at most {MAX_TEMPLATE_BYTES} bytes")]
    TooLong,
    #[error("must start with http:// or https:// and a valid host")]
    InvalidOrigin,
    #[error("must not contain a user name or a password")]
    UserInformation,
    #[error("must not have a variable before its path")]
    VariableInHost,
    #[error("has a ${{ without a }}")]
    UnclosedVariable,
    #[error("has the unknown variable {0:?}; expected one of {all}", all = VARIABLES.join(", "))]
    UnknownVariable(String),
    #[error("uses ${{cluster}}, which needs notifications.clusterName")]
    NoClusterName,
}

/// A template with its variables filled in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Link {
    pub(crate) name: String,
    /// Printable ASCII without quotes, angle brackets or `|`.
    pub(crate) url: String,
}

impl Link {
    /// Whether the URL has no port or a numeric one. Validation of a template accepts any text as its port.
    pub(crate) fn has_valid_port(&self) -> bool {
        let authority = self.url.split(['/', '?']).nth(2).unwrap_or_default();
        let after_address = authority.rsplit(']').next().unwrap_or_default();
        after_address.split_once(':').is_none_or(|(_, port)| port.bytes().all(|byte| byte.is_ascii_digit()))
    }
}

/// The valid templates, each with its name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Links {
    cluster: Option<String>,
    templates: Vec<(String, Vec<Part>)>,
}

#[derive(Clone, Debug)]
enum Part {
    Text(String),
    Variable(&'static str),
}

impl Links {
    /// Parses the templates and leaves out the invalid ones. Also returns their problems, each with the path of its
    /// field within `notifications`.
    pub(crate) fn new(links: &[LinkConfig], cluster: Option<&str>) -> (Self, Vec<(String, LinkProblem)>) {
        let mut this = Self { cluster: cluster.map(str::to_owned), templates: Vec::new() };
        let mut problems =
            Vec::from_iter((links.len() > MAX_LINKS).then(|| ("links".to_owned(), LinkProblem::TooMany)));
        for (index, LinkConfig { name, url }) in links.iter().enumerate().take(MAX_LINKS) {
            let is_name = names::dns_label(name).is_empty() && name.starts_with(|c: char| c.is_ascii_lowercase());
            let is_taken = links[..index].iter().any(|other| other.name == *name);
            let name_problem =
                (!is_name).then_some(LinkProblem::InvalidName).or(is_taken.then_some(LinkProblem::DuplicateName));
            match (name_problem, parse(url.trim(), cluster.is_some())) {
                (None, Ok(parts)) => this.templates.push((name.clone(), parts)),
                (name_problem, parts) => {
                    for (field, problem) in [("name", name_problem), ("url", parts.err())] {
                        if let Some(problem) = problem {
                            problems.push((format!("links[{index}].{field}"), problem));
                        }
                    }
                }
            }
        }
        (this, problems)
    }

    /// The links for one run, without those that use a variable that has no value. A run history can be forged, so a
    /// name that is not a valid Kubernetes name counts as no value.
    pub(crate) fn of(&self, cronjob: &ObjectKey, job: Option<&JobSpan>, now: WallTime) -> Vec<Link> {
        let name = |name: &str| names::dns_subdomain(name).is_empty().then(|| name.to_owned());
        let job = job.filter(|job| name(&job.name).is_some());
        let from = job.and_then(|job| job.created.checked_sub_signed(MARGIN_BEFORE));
        let to = job.and_then(|job| job.ended.unwrap_or(now).checked_add_signed(MARGIN_AFTER));
        let value = |variable| match variable {
            "cluster" => self.cluster.clone(),
            "namespace" => name(&cronjob.namespace),
            "cronJob" => name(&cronjob.name),
            "job" => Some(job?.name.to_string()),
            "podPrefix" => Some(job?.name.get(..job?.pod_prefix_len)?.to_owned()),
            "from" => Some(timestamp(from?)),
            "to" => Some(timestamp(to?)),
            "fromMs" => Some((from?.timestamp() * 1000).to_string()),
            "toMs" => Some((to?.timestamp() * 1000).to_string()),
            _ => None,
        };
        let fill = |part: &Part| match part {
            Part::Text(text) => Some(text.clone()),
            Part::Variable(name) => Some(percent::encode(&value(*name)?).to_string()),
        };
        let link = |(name, parts): &(String, Vec<Part>)| {
            Some(Link { name: name.clone(), url: parts.iter().map(fill).collect::<Option<_>>()? })
        };
        self.templates.iter().filter_map(link).collect()
    }
}

fn parse(template: &str, has_cluster: bool) -> Result<Vec<Part>, LinkProblem> {
    if template.len() > MAX_TEMPLATE_BYTES || template.contains(char::is_control) {
        return Err(LinkProblem::TooLong);
    }
    let after_scheme = ["https://", "http://"].into_iter().find_map(|scheme| template.strip_prefix(scheme));
    let after_scheme = after_scheme.ok_or(LinkProblem::InvalidOrigin)?;
    let (host, path) = after_scheme.split_at(after_scheme.find(['/', '?', '#']).unwrap_or(after_scheme.len()));
    if host.contains("${") {
        return Err(LinkProblem::VariableInHost);
    } else if host.contains('@') {
        return Err(LinkProblem::UserInformation);
    } else if !host.parse::<http::uri::Authority>().is_ok_and(|authority| !authority.host().is_empty()) {
        return Err(LinkProblem::InvalidOrigin);
    }
    let origin = &template[..template.len() - path.len()];
    // Go's URL parser, which Alertmanager uses, reads a fragment directly after the host as part of the host.
    let root = if path.starts_with('#') { "/" } else { "" };
    let path = literal_path(path);
    let text = |text: &str| Part::Text(utf8_percent_encode(text, ENCODED_IN_TEMPLATE).to_string());
    let mut pieces = path.split("${");
    let mut parts = vec![Part::Text(format!("{origin}{root}")), text(pieces.next().unwrap_or_default())];
    for piece in pieces {
        let (name, rest) = piece.split_once('}').ok_or(LinkProblem::UnclosedVariable)?;
        let variable = VARIABLES.into_iter().find(|known| *known == name);
        match variable.ok_or_else(|| LinkProblem::UnknownVariable(name.chars().take(40).collect()))? {
            "cluster" if !has_cluster => return Err(LinkProblem::NoClusterName),
            variable => parts.extend([Part::Variable(variable), text(rest)]),
        }
    }
    Ok(parts)
}

/// Encodes each `%` that starts no escape, and each `+` that a server would read as a space.
fn literal_path(path: &str) -> String {
    let keeps_plus = is_encoded(path);
    let query_start = path.find(['?', '#']).unwrap_or(path.len());
    let mut literal = String::with_capacity(path.len());
    for (index, character) in path.char_indices() {
        match character {
            '%' if !starts_with_escape(&path[index..]) => literal += "%25",
            '+' if index > query_start && !keeps_plus => literal += "%2B",
            _ => literal.push(character),
        }
    }
    literal
}

/// Whether the path looks percent-encoded already, as when it is copied from a browser's address bar. Then `+` does
/// mean a space.
fn is_encoded(path: &str) -> bool {
    let has_escape = path.match_indices('%').any(|(index, _)| starts_with_escape(&path[index..]));
    has_escape && !path.contains([' ', '"'])
}

fn starts_with_escape(text: &str) -> bool {
    matches!(text.as_bytes(), [b'%', high, low, ..] if high.is_ascii_hexdigit() && low.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests;
