//! Formats the result of `lint` as text, JSON, YAML or annotations for GitHub Actions.

use std::fmt;

use clap::ValueEnum;
use serde::Serialize;

use crate::api::wire;
use crate::lint::{LintFinding, LintReport, LintRule, Severity};
use crate::model::Flavor;
use crate::util::escape;

/// The maximum number of notes in the text output. A repository with hundreds of templates could cause as many notes.
const MAX_NOTES: usize = 5;

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Format {
    Text,
    Json,
    Yaml,
    Github,
}

/// What was checked.
#[derive(Serialize)]
#[serde(tag = "type", rename_all = "lowercase")]
pub(super) enum Source {
    Files { files: usize, stdin: bool },
    Cluster(ClusterScope),
}

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ClusterScope {
    pub(super) all_namespaces: bool,
    pub(super) namespaces: Vec<String>,
    pub(super) selector: Option<String>,
    pub(super) apis: Vec<&'static str>,
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Files { files: 0, stdin: true } => f.write_str("standard input"),
            Self::Files { files, stdin: true } => write!(f, "{} and standard input", count(*files, "file", "s")),
            Self::Files { files, stdin: false } => f.write_str(&count(*files, "file", "s")),
            Self::Cluster(scope) if scope.apis.is_empty() => f.write_str("the cluster"),
            Self::Cluster(ClusterScope { all_namespaces, namespaces, selector, apis }) => {
                let namespaces = if *all_namespaces {
                    "all namespaces".to_owned()
                } else {
                    format!("namespace {}", namespaces.join(", "))
                };
                let labels = selector.as_ref().map(|selector| format!("; labels {selector}")).unwrap_or_default();
                write!(f, "the cluster ({namespaces}{labels}; {})", apis.join(", "))
            }
        }
    }
}

/// The complete result, in the structure of the JSON and YAML output.
#[derive(Serialize)]
pub(super) struct Outcome<'a> {
    pub(super) source: Source,
    #[serde(flatten)]
    pub(super) report: &'a LintReport,
}

impl Outcome<'_> {
    pub(super) fn render(&self, format: Format) -> anyhow::Result<String> {
        let mut lines = match format {
            Format::Json => return Ok(serde_json::to_string_pretty(self)? + "\n"),
            Format::Yaml => return Ok(serde_saphyr::to_string(self)?),
            Format::Github => self.report.findings.iter().map(annotation).collect(),
            Format::Text => self.text(),
        };
        lines.push(self.summary());
        Ok(lines.iter().map(|line| escape::line(line) + "\n").collect())
    }

    /// The lines of the text format. Notes come first, so that errors and warnings stay on the screen.
    fn text(&self) -> Vec<String> {
        let (notes, others): (Vec<_>, Vec<_>) =
            self.report.findings.iter().partition(|finding| finding.severity == Severity::Note);
        let mut lines: Vec<String> = notes.iter().copied().take(MAX_NOTES).flat_map(paragraph).collect();
        if let more @ 1.. = notes.len().saturating_sub(MAX_NOTES) {
            lines.extend([format!("{}; `-o yaml` lists all.", count(more, "more note", "s")), String::new()]);
        }
        lines.extend(others.into_iter().flat_map(paragraph));
        lines
    }

    fn summary(&self) -> String {
        let (summary, source) = (&self.report.summary, &self.source);
        let mut checked = vec![count(summary.cronjobs, "CronJob", "s")];
        checked.extend(nonzero([(summary.patches, "Kustomize patch", "es"), (summary.calendars, "calendar", "s")]));
        let unchecked = self.report.findings.iter().filter(|finding| finding.id == LintRule::NotChecked).count();
        let mut found = nonzero([
            (summary.errors, "error", "s"),
            (summary.warnings, "warning", "s"),
            (summary.notes - unchecked, "note", "s"),
            (unchecked, "not checked", ""),
        ]);
        if found.is_empty() {
            found.push("no findings".to_owned());
        }
        found.extend(nonzero([(summary.ignored, "ignored", "")]));
        let incomplete = if self.report.is_complete() { "" } else { " The check is incomplete." };
        format!("Checked {} in {source}: {}.{incomplete}", checked.join(", "), found.join(", "))
    }
}

fn count(number: usize, noun: &str, plural: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { plural })
}

fn nonzero<const N: usize>(counts: [(usize, &str, &str); N]) -> Vec<String> {
    counts
        .into_iter()
        .filter(|(number, ..)| *number > 0)
        .map(|(number, noun, plural)| count(number, noun, plural))
        .collect()
}

/// The prefix `file:line: ` of a finding, with as much of it as is known.
fn position(finding: &LintFinding) -> String {
    let Some(file) = finding.file.as_deref() else { return String::new() };
    let line = finding.line.map(|line| format!(":{line}")).unwrap_or_default();
    format!("{}{line}: ", if file == "-" { "<stdin>" } else { file })
}

/// The lines below a finding's message: the object and field, if it has them, and the fix.
fn details(finding: &LintFinding) -> impl Iterator<Item = String> {
    let location = finding.object.as_ref().zip(finding.field.as_ref()).map(|(object, field)| {
        let api = if object.api_version == wire(Flavor::Volcano).api_version { "Volcano " } else { "" };
        format!("{api}{} {object}, {field}", object.kind)
    });
    location.into_iter().chain([format!("fix: {}", finding.fix)])
}

fn paragraph(finding: &LintFinding) -> impl Iterator<Item = String> {
    let head = format!("{}{}: {} [{}]", position(finding), finding.severity.as_str(), finding.message, finding.id.id());
    [head].into_iter().chain(details(finding).map(|line| format!("  {line}"))).chain([String::new()])
}

/// Formats a finding as a workflow command of GitHub Actions. The job's log shows only the command's message, so the
/// message repeats the position.
fn annotation(finding: &LintFinding) -> String {
    let level = if finding.severity == Severity::Note { "notice" } else { finding.severity.as_str() };
    let mut properties = Vec::new();
    if let Some(file) = finding.file.as_deref().filter(|file| *file != "-") {
        let file = file.trim_start_matches("./").replace('%', "%25").replace(':', "%3A").replace(',', "%2C");
        properties.push(format!("file={file}"));
        properties.extend(finding.line.map(|line| format!("line={line}")));
    }
    properties.push(format!("title={}", finding.id.id()));
    let lines = [position(finding) + &finding.message].into_iter().chain(details(finding));
    let lines: Vec<String> = lines.map(|line| line.replace('%', "%25")).collect();
    format!("::{level} {}::{}", properties.join(","), lines.join("%0A"))
}
