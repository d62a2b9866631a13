//! A finding, and the collector that rules report to.

use std::fmt;

use serde::Serialize;
use serde_json::Value;

use super::{Rule, Severity};
use crate::manifest::{Object, Source, has_placeholder};
use crate::model::shortened;
use crate::plan::{Problem, ProblemKind};
use crate::schema::path;

pub(super) const IGNORE_ANNOTATION: &str = "cronjob-controller.dev/lint-ignore";
pub(super) const RENDER_FIRST: &str = "render the manifest and pipe it into `lint -`";
/// Messages quote values, which may be huge.
const LONGEST_TEXT: usize = 600;

/// The order of the fields is the order of the output.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Finding {
    /// `-` for standard input.
    pub(crate) file: Option<String>,
    pub(crate) line: Option<usize>,
    pub(crate) object: Option<ObjectName>,
    pub(crate) field: Option<String>,
    pub(crate) id: Rule,
    pub(crate) severity: Severity,
    pub(crate) message: String,
    pub(crate) fix: String,
    /// All CronJobs of a finding that is about several.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) related: Vec<ObjectName>,
}

impl Finding {
    pub(crate) fn new(id: Rule, message: impl Into<String>, fix: impl Into<String>) -> Self {
        let (file, line, object, field, related) = Default::default();
        let [message, fix] = [message.into(), fix.into()].map(|text| shortened(text, LONGEST_TEXT));
        Self { file, line, object, field, id, severity: id.severity(), message, fix, related }
    }

    pub(super) fn of(problem: &Problem) -> Self {
        let rule = match problem.kind {
            ProblemKind::Invalid => Rule::InvalidAnnotation,
            ProblemKind::Ignored | ProblemKind::Ineffective => Rule::IgnoredAnnotation,
            ProblemKind::Doubtful => Rule::AmbiguousAnnotation,
            ProblemKind::InvalidCalendar(_) => Rule::InvalidCalendar,
            ProblemKind::IncompleteCalendar(_) | ProblemKind::WorkingDay(_) => Rule::IncompleteCalendar,
            ProblemKind::EndingCalendar(_) => Rule::CalendarEnds,
        };
        let effect = if problem.kind == ProblemKind::Invalid { "; this holds all runs" } else { "" };
        let severity =
            if matches!(problem.kind, ProblemKind::WorkingDay(_)) { Severity::Note } else { rule.severity() };
        Self { severity, ..Self::new(rule, problem.mistake.message.clone() + effect, &*problem.mistake.fix) }
    }

    pub(super) fn at(self, source: Option<&Source>) -> Self {
        let file = source.map(|source| source.path.display().to_string());
        Self { file, line: source.and_then(|source| source.line), ..self }
    }

    pub(super) fn on(self, object: &Object, field: &str) -> Self {
        Self { object: Some(ObjectName::of(object)), field: Some(field.to_owned()), ..self }
            .at(object.source_of(field).as_ref())
    }
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ObjectName {
    namespace: Option<String>,
    name: Option<String>,
    pub(crate) kind: String,
    pub(crate) api_version: String,
}

impl ObjectName {
    pub(super) fn of(object: &Object) -> Self {
        Self {
            namespace: object.value["metadata"]["namespace"].as_str().map(str::to_owned),
            name: object.name().map(str::to_owned),
            kind: if object.kind() == "ConfigMap" { "ConfigMap" } else { "CronJob" }.to_owned(),
            api_version: object.api_version().to_owned(),
        }
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.namespace.iter().try_for_each(|namespace| write!(f, "{namespace}/"))?;
        f.write_str(self.name.as_deref().unwrap_or("without a name"))
    }
}

/// The findings of one object.
pub(super) struct Check<'a> {
    pub(super) object: &'a Object,
    pub(super) findings: Vec<Finding>,
    /// The rules that its annotation silences.
    pub(super) ignored: Vec<Rule>,
}

impl<'a> Check<'a> {
    pub(super) fn of(object: &'a Object) -> Self {
        let mut check = Self { object, findings: Vec::new(), ignored: Vec::new() };
        let field = annotation_field(IGNORE_ANNOTATION);
        let lines = check.get(&field).as_str().unwrap_or_default().lines().filter_map(|line| line.split('#').next());
        for id in lines.flat_map(|line| line.split([',', ';'])).flat_map(str::split_whitespace) {
            match Rule::to_ignore(id) {
                Ok(rule) => check.ignored.push(rule),
                Err(mistake) => check.report(Rule::UnknownId, &field, mistake.message, mistake.fix),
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

    pub(super) fn report(&mut self, id: Rule, field: &str, message: impl Into<String>, fix: impl Into<String>) {
        self.add(field, Finding::new(id, message, fix));
    }

    /// A finding about a value becomes a note if a tool has yet to fill in that value.
    pub(super) fn add(&mut self, field: &str, finding: Finding) {
        let is_about_key = matches!(
            finding.id,
            Rule::UnknownField
                | Rule::DuplicateKey
                | Rule::MisplacedMetadata
                | Rule::IgnoredAnnotation
                | Rule::TimeZoneInSchedule
        );
        let finding = match self.get(field).as_str() {
            Some(text) if !is_about_key && !self.object.is_exported() && has_placeholder(text) => {
                Finding::new(Rule::NotChecked, format!("{text:?} has a placeholder"), RENDER_FIRST)
            }
            _ => finding,
        };
        self.findings.push(finding.on(self.object, field));
    }
}

pub(super) fn annotation_field(key: &str) -> String {
    format!("metadata.annotations.{key}")
}
