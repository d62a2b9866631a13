//! Requests for a manual run or a backfill: the annotations `cronjob-controller.dev/run.ID`.

use std::sync::Arc;

use super::annotations::{LONGEST_VALUE_BYTES, is_name, too_long};
use super::moment::unquoted;
use super::{Mistake, Moment, quoted, stable_hash};
use crate::model::Environment;

const LONGEST_ID: usize = 40;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RunRequest {
    pub(crate) id: Arc<str>,
    /// Ignores the concurrency policy.
    pub(crate) force: bool,
    /// The range of a backfill, both ends included. `None`: one run, now.
    pub(crate) range: Option<(Moment, Moment)>,
    pub(crate) env: Environment,
    /// Of the value without `force`. It shows when an id is reused for other runs.
    pub(crate) hash: u32,
}

impl RunRequest {
    /// Parses `now` or `FROM..TO`, optionally followed by `force` and a JSON object of environment variables.
    pub(crate) fn parse(id: &str, value: &str) -> Result<Self, Mistake> {
        if !is_name(id, LONGEST_ID) {
            let fix = format!("write an id of at most {LONGEST_ID} letters, digits, dots or dashes");
            return Err(Mistake::new("the id after run. is not valid", fix));
        }
        if value.len() > LONGEST_VALUE_BYTES {
            return Err(too_long("put long variables in a ConfigMap or a Secret"));
        }
        let value = unquoted(value);
        let (value, variables) = value.split_at(value.find('{').unwrap_or(value.len()));
        let (value, env) = (value.trim_end(), environment(variables)?);
        let last_word = value.split_at_checked(value.len().saturating_sub("force".len()));
        let unforced = last_word.filter(|(_, word)| word.eq_ignore_ascii_case("force"));
        let when = unforced.map_or(value, |(rest, _)| rest.trim_end_matches([' ', ',']));
        let (when, range) = match when.split_once("..") {
            Some((from, to)) => (when, Some((Moment::parse(from.trim())?, Moment::parse_end(to.trim())?))),
            None if when.trim().eq_ignore_ascii_case("now") => ("now", None),
            None => return Err(Mistake::expected(value, "\"now\", \"now force\" or 2026-12-01..2026-12-07")),
        };
        Ok(Self { id: id.into(), force: unforced.is_some(), range, env, hash: stable_hash([when, variables]) })
    }
}

/// The errors quote no value, since it may be confidential.
fn environment(json: &str) -> Result<Environment, Mistake> {
    if json.is_empty() {
        return Ok(Environment::new());
    }
    let env: Environment = serde_json::from_str(json).map_err(|_| {
        Mistake::new("its variables are not a JSON object of strings", r#"write its variables as {"NAME":"value"}"#)
    })?;
    match env.keys().find(|name| !is_name(name, 253) || name.starts_with(|c: char| c.is_ascii_digit())) {
        Some(name) => Err(Mistake::new(
            format!("{} is not a valid name for an environment variable", quoted(name)),
            "use letters, digits, _, - and ., and do not start with a digit",
        )),
        None => Ok(env),
    }
}
