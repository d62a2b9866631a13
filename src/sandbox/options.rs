//! Parses and validates the query parameters of a request. The server does this before it reads any object.

use axum::extract::Query;
use http::Uri;

use super::admission::FieldValidation;
use super::call::Verb;
use super::status::{Cause, Refusal};

/// The supported query parameters. Others are ignored, as kube-apiserver ignores unknown ones.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// `labelSelector`.
    pub label_selector: String,
    /// `fieldSelector`.
    pub field_selector: String,
    /// `limit`; 0 means no limit.
    pub limit: usize,
    /// `continue`.
    pub continue_token: String,
    /// `resourceVersion`; empty if not sent.
    pub resource_version: String,
    /// `resourceVersionMatch`; empty if not sent.
    pub resource_version_match: String,
    /// `timeoutSeconds`.
    pub timeout_s: Option<u64>,
    /// `watch`.
    pub watch: bool,
    /// `allowWatchBookmarks`.
    pub bookmarks: bool,
    /// `sendInitialEvents`; `None` if not sent.
    pub initial_events: Option<bool>,
    /// All values of `dryRun`.
    pub dry_run: Vec<String>,
    /// `fieldValidation`; empty if not sent.
    pub field_validation: String,
    /// `propagationPolicy`; empty if not sent.
    pub propagation_policy: String,
    /// `orphanDependents`; `None` if not sent.
    pub orphan_dependents: Option<bool>,
    /// `gracePeriodSeconds`; `None` if not sent.
    pub grace_period_s: Option<i64>,
    /// `includeObject`, for Table responses.
    pub include_object: String,
    /// `container`, for Pod logs.
    pub container: String,
}

impl Options {
    /// Parses the query string.
    ///
    /// # Errors
    /// 400 if it is malformed, or a numeric parameter is not an integer.
    pub fn parse(uri: &Uri) -> Result<Self, Refusal> {
        let mut options = Self::default();
        if uri.query().is_none() {
            return Ok(options);
        }
        let Query(pairs) = Query::<Vec<(String, String)>>::try_from_uri(uri)
            .map_err(|error| Refusal::bad_request(error.to_string()))?;
        for (key, value) in pairs {
            match key.as_str() {
                "labelSelector" => options.label_selector = value,
                "fieldSelector" => options.field_selector = value,
                // A negative limit means no limit.
                "limit" => options.limit = usize::try_from(number(&value)?).unwrap_or_default(),
                "continue" => options.continue_token = value,
                "resourceVersion" => options.resource_version = value,
                "resourceVersionMatch" => options.resource_version_match = value,
                "timeoutSeconds" => options.timeout_s = u64::try_from(number(&value)?).ok(),
                "watch" => options.watch = truthy(&value),
                "allowWatchBookmarks" => options.bookmarks = truthy(&value),
                "sendInitialEvents" => options.initial_events = Some(truthy(&value)),
                "dryRun" => options.dry_run.push(value),
                "fieldValidation" => options.field_validation = value,
                "propagationPolicy" => options.propagation_policy = value,
                "orphanDependents" => options.orphan_dependents = Some(truthy(&value)),
                "gracePeriodSeconds" => options.grace_period_s = Some(number(&value)?),
                "includeObject" => options.include_object = value,
                "container" => options.container = value,
                _ => {}
            }
        }
        Ok(options)
    }

    /// Whether `dryRun=All` was sent.
    pub fn is_dry_run(&self) -> bool {
        self.dry_run.iter().any(|part| part == "All")
    }

    /// How unknown and duplicate fields in the body are handled.
    pub fn field_validation(&self) -> FieldValidation {
        FieldValidation::parse(&self.field_validation).unwrap_or_default()
    }

    /// Validates the options for `verb`.
    ///
    /// # Errors
    /// 422 with a cause for each violated rule, or 400 if a list has both `resourceVersion` and `continue`.
    pub fn check(&self, verb: Verb) -> Result<(), Refusal> {
        let (kind, causes) = match verb {
            // The options of a delete may be in its body instead, so they are validated when that is parsed.
            Verb::Get | Verb::Delete | Verb::DeleteCollection => return Ok(()),
            Verb::List => ("ListOptions", self.list_errors()),
            Verb::Watch => ("ListOptions", self.watch_errors()),
            Verb::Create => ("CreateOptions", self.write_errors()),
            Verb::Update => ("UpdateOptions", self.write_errors()),
            Verb::Patch => ("PatchOptions", self.write_errors()),
        };
        if !causes.is_empty() {
            return Err(Refusal::invalid_options(kind, causes));
        }
        if verb == Verb::List && !self.continue_token.is_empty() && !matches!(&*self.resource_version, "" | "0") {
            return Err(Refusal::bad_request("specifying resource version is not allowed when using continue"));
        }
        Ok(())
    }

    fn list_errors(&self) -> Vec<Cause> {
        if self.initial_events.is_some() {
            return vec![Cause::of("sendInitialEvents", "Forbidden: sendInitialEvents is forbidden for list")];
        }
        let field = "resourceVersionMatch";
        let mut causes = Vec::new();
        if self.resource_version_match.is_empty() {
            return causes;
        }
        if self.resource_version.is_empty() {
            causes.push(Cause::of(
                field,
                "Forbidden: resourceVersionMatch is forbidden unless resourceVersion is provided",
            ));
        }
        if !self.continue_token.is_empty() {
            causes.push(Cause::of(field, "Forbidden: resourceVersionMatch is forbidden when continue is provided"));
        }
        match (self.resource_version_match.as_str(), self.resource_version.as_str()) {
            ("Exact", "0") => causes.push(Cause::of(
                field,
                "Forbidden: resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\"",
            )),
            ("Exact" | "NotOlderThan", _) => {}
            (other, _) => {
                let supported = "supported values: \"Exact\", \"NotOlderThan\", \"\"";
                causes.push(Cause::of(field, &format!("Unsupported value: \"{other}\": {supported}")));
            }
        }
        causes
    }

    /// Checks the rules for streaming lists (`sendInitialEvents`, KEP-3157).
    fn watch_errors(&self) -> Vec<Cause> {
        let field = "resourceVersionMatch";
        let mut causes = Vec::new();
        match (self.initial_events, self.resource_version_match.as_str()) {
            (Some(_), "NotOlderThan") | (None, "") => {}
            (None, _) => causes.push(Cause::of(
                field,
                "Forbidden: resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided",
            )),
            (Some(_), other) => {
                let why = "Forbidden: sendInitialEvents requires setting resourceVersionMatch to NotOlderThan";
                causes.push(Cause::of(field, why));
                if !other.is_empty() {
                    let why = format!("Unsupported value: \"{other}\": supported values: \"NotOlderThan\"");
                    causes.push(Cause::of(field, &why));
                }
            }
        }
        causes
    }

    fn write_errors(&self) -> Vec<Cause> {
        let mut causes = Vec::new();
        causes.extend(unsupported_dry_run(&self.dry_run));
        if FieldValidation::parse(&self.field_validation).is_none() {
            let supported = "supported values: \"\", \"Ignore\", \"Strict\", \"Warn\"";
            let why = format!("Unsupported value: \"{}\": {supported}", self.field_validation);
            causes.push(Cause::of("fieldValidation", &why));
        }
        causes
    }
}

/// Returns a validation error if `dryRun`, from the query or from `DeleteOptions`, has an unsupported value.
pub(super) fn unsupported_dry_run(parts: &[String]) -> Option<Cause> {
    let bad = parts.iter().any(|part| !part.is_empty() && part != "All");
    bad.then(|| {
        let given = serde_json::Value::from(parts).to_string();
        Cause::of("dryRun", &format!("Unsupported value: {given}: supported values: \"All\""))
    })
}

/// Parses a boolean query parameter as kube-apiserver does.
fn truthy(text: &str) -> bool {
    text != "0" && !text.eq_ignore_ascii_case("false")
}

fn number(text: &str) -> Result<i64, Refusal> {
    text.parse().map_err(|_| Refusal::bad_request(format!("strconv.ParseInt: parsing \"{text}\": invalid syntax")))
}
