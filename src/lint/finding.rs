//! [`LintFinding`], one mistake that `lint` reports, and [`Check`], through which the rules read an object and report
//! their findings about it.

use std::collections::BTreeSet;
use std::fmt;

use serde::Serialize;
use serde_json::Value;

use super::{LintRule, Severity};
use crate::manifest::{ManifestObject, ManifestSource, has_placeholder};
use crate::model::{self, shortened};
use crate::plan::{NEEDS_ADOPTION, PolicyProblem, ProblemKind};
use crate::schema::path;

/// The annotation that lists the ids of the rules to ignore for one object.
pub(super) const IGNORE_ANNOTATION: &str = "cronjob-controller.dev/lint-ignore";
/// The suggested fix for input that Helm, Kustomize or a similar tool has yet to process.
pub(super) const RENDER_FIRST: &str = "render the manifest and pipe it into `lint -`";
/// Messages and fixes are truncated to this length, because they quote values, which may be huge.
const MAX_TEXT_LENGTH: usize = 600;
const MAX_VALUE_LENGTH: usize = 200;
/// Each finding has a copy of its object's name, which is truncated to this length. No valid name is longer.
const MAX_NAME_LENGTH: usize = 253;
/// How many unknown ids of one `lint-ignore` are reported. Each finding reads the whole annotation.
const MAX_UNKNOWN_IDS: usize = 20;

/// One mistake, with its location and a suggested fix. Findings are sorted by their fields, in the order declared here.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct LintFinding {
    /// The manifest file, if there is one; `-` for standard input.
    pub(crate) file: Option<String>,
    pub(crate) line: Option<usize>,
    pub(crate) object: Option<ObjectName>,
    pub(crate) field: Option<String>,
    pub(crate) id: LintRule,
    pub(crate) severity: Severity,
    pub(crate) message: String,
    pub(crate) fix: String,
    /// All CronJobs involved, if the finding is about several.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) related: Vec<ObjectName>,
}

impl LintFinding {
    pub(crate) fn new(id: LintRule, message: impl Into<String>, fix: impl Into<String>) -> Self {
        let (file, line, object, field, related) = Default::default();
        let [message, fix] = [message.into(), fix.into()].map(|text| shortened(text, MAX_TEXT_LENGTH));
        Self { file, line, object, field, id, severity: id.severity(), message, fix, related }
    }

    /// Converts a problem that the controller's own parser found in an annotation or a calendar.
    pub(super) fn of(problem: &PolicyProblem) -> Self {
        let rule = match problem.kind {
            ProblemKind::Invalid => LintRule::InvalidAnnotation,
            ProblemKind::Ignored | ProblemKind::Ineffective => LintRule::IgnoredAnnotation,
            ProblemKind::Doubtful => LintRule::AmbiguousAnnotation,
            ProblemKind::InvalidCalendar(_) | ProblemKind::UnreadableCalendar(_) => LintRule::InvalidCalendar,
            ProblemKind::IncompleteCalendar(_) | ProblemKind::WorkingDay(_) => LintRule::IncompleteCalendar,
            ProblemKind::EndingCalendar(_) => LintRule::CalendarEnds,
        };
        let effect = if problem.kind == ProblemKind::Invalid { "; this holds all runs" } else { "" };
        let severity =
            if matches!(problem.kind, ProblemKind::WorkingDay(_)) { Severity::Note } else { rule.severity() };
        Self { severity, ..Self::new(rule, problem.mistake.message.clone() + effect, &*problem.mistake.fix) }
    }

    /// Adds to the fix that the policy annotation which it advises needs adoption.
    pub(super) fn needing_adoption(self) -> Self {
        let fix = match self.fix.strip_suffix('?') {
            Some(question) => format!("{question}? Note that {NEEDS_ADOPTION}"),
            None => format!("{}; {NEEDS_ADOPTION}", self.fix),
        };
        Self { fix, ..self }
    }

    /// Sets the file and the line.
    pub(super) fn at(self, source: Option<&ManifestSource>) -> Self {
        let file = source.map(|source| source.path.display().to_string());
        Self { file, line: source.and_then(|source| source.line), ..self }
    }

    /// Sets the object and the field, and with them the file and the line.
    pub(super) fn on(self, object: &ManifestObject, field: &str) -> Self {
        Self { object: Some(ObjectName::of(object)), field: Some(field.to_owned()), ..self }
            .at(object.source_of(field).as_ref())
    }
}

/// Identifies the object of a finding. Displays as `namespace/name`.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ObjectName {
    namespace: Option<String>,
    name: Option<String>,
    pub(crate) kind: String,
    pub(crate) api_version: String,
}

impl ObjectName {
    pub(super) fn of(object: &ManifestObject) -> Self {
        Self {
            namespace: object.value["metadata"]["namespace"].as_str().map(clipped),
            name: object.name().map(clipped),
            kind: if object.kind() == "ConfigMap" { "ConfigMap" } else { "CronJob" }.to_owned(),
            api_version: clipped(object.api_version()),
        }
    }
}

fn clipped(name: &str) -> String {
    name.chars().take(MAX_NAME_LENGTH).collect()
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.namespace.iter().try_for_each(|namespace| write!(f, "{namespace}/"))?;
        f.write_str(self.name.as_deref().unwrap_or("without a name"))
    }
}

/// The check of one object. Rules read its fields by path, such as `spec.schedule`, and report their findings to it.
pub(super) struct Check<'a> {
    pub(super) object: &'a ManifestObject,
    pub(super) findings: Vec<LintFinding>,
    /// The rules that the object's annotation `lint-ignore` disables.
    pub(super) ignored: Vec<LintRule>,
}

impl<'a> Check<'a> {
    /// Starts the check of `object`. Parses its annotation `lint-ignore`, and reports any invalid ids in it.
    pub(super) fn of(object: &'a ManifestObject) -> Self {
        let mut check = Self { object, findings: Vec::new(), ignored: Vec::new() };
        let field = annotation_field(IGNORE_ANNOTATION);
        let text = check.get(&field).as_str().unwrap_or_default();
        let lines = text.lines().filter_map(|line| line.split('#').next());
        let ids = BTreeSet::from_iter(lines.flat_map(|line| line.split([',', ';'])).flat_map(str::split_whitespace));
        let mut unknown = 0;
        for id in ids {
            if let Some(rule) = LintRule::ignorable(id) {
                check.ignored.push(rule);
            } else if unknown < MAX_UNKNOWN_IDS
                && let Err(mistake) = LintRule::to_ignore(id)
            {
                unknown += 1;
                let mistake = mistake.masked_as_part_of(text);
                check.report(LintRule::UnknownId, &field, mistake.message, mistake.fix);
            }
        }
        check
    }

    /// The value of `field` as written; `null` if it is absent.
    pub(super) fn get(&self, field: &str) -> &'a Value {
        path::get(&self.object.value, field)
    }

    /// The value of `field` if it is a string that is not empty.
    pub(super) fn text(&self, field: &str) -> Option<&'a str> {
        self.get(field).as_str().filter(|text| !text.is_empty())
    }

    /// The keys and values of the mapping `field`, except keys without a value, which kubectl omits.
    pub(super) fn entries(&self, field: &str) -> impl Iterator<Item = (&'a str, &'a Value)> + use<'a> {
        let entries = self.get(field).as_object().into_iter().flatten();
        entries.filter(|(_, value)| !value.is_null()).map(|(key, value)| (&**key, value))
    }

    /// The paths of the items of the list `field`.
    pub(super) fn items(&self, field: &str) -> Vec<String> {
        (0..self.get(field).as_array().map_or(0, Vec::len)).map(|index| format!("{field}[{index}]")).collect()
    }

    pub(super) fn report(&mut self, id: LintRule, field: &str, message: impl Into<String>, fix: impl Into<String>) {
        self.add(field, LintFinding::new(id, message, fix));
    }

    /// Adds a finding about `field`. If it is about a value that still has a template placeholder, a `not-checked` note
    /// is added instead.
    pub(super) fn add(&mut self, field: &str, finding: LintFinding) {
        let is_about_key = matches!(
            finding.id,
            LintRule::UnknownField
                | LintRule::DuplicateKey
                | LintRule::MisplacedMetadata
                | LintRule::IgnoredAnnotation
                | LintRule::TimeZoneInSchedule
        );
        let finding = match self.get(field).as_str() {
            Some(text) if !is_about_key && !self.object.is_exported() && has_placeholder(text) => {
                LintFinding::new(LintRule::NotChecked, format!("{} has a placeholder", quoted(text)), RENDER_FIRST)
            }
            _ => finding,
        };
        self.findings.push(finding.on(self.object, field));
    }
}

/// Quotes a value of the object for a message, with its secrets masked.
pub(super) fn quoted(value: &str) -> String {
    model::quoted(value, MAX_VALUE_LENGTH)
}

/// The field path of the annotation `key`.
pub(super) fn annotation_field(key: &str) -> String {
    format!("metadata.annotations.{key}")
}
