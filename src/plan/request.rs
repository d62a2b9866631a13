//! Requests for a manual run or a backfill: the annotations `cronjob-controller.dev/run.ID`.

use std::sync::Arc;

use super::annotations::{LONGEST_VALUE_BYTES, end_moment, is_name, start_moment};
use super::{Moment, quoted, stable_hash};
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
    pub(crate) fn parse(id: &str, value: &str) -> Result<Self, String> {
        if !is_name(id, LONGEST_ID) {
            return Err(format!("write an id of at most {LONGEST_ID} letters, digits, dots or dashes"));
        }
        if value.len() > LONGEST_VALUE_BYTES {
            return Err(format!("longer than {LONGEST_VALUE_BYTES} bytes"));
        }
        let (value, variables) = value.split_at(value.find('{').unwrap_or(value.len()));
        let (value, env) = (value.trim_end(), environment(variables)?);
        let unforced = value.strip_suffix("force").map(|rest| rest.trim_end_matches([' ', ',']));
        let when = unforced.unwrap_or(value);
        let range = match when.split_once("..") {
            Some((from, to)) => Some((start_moment(from.trim())?, end_moment(to.trim())?)),
            None if when == "now" => None,
            None => {
                return Err(format!(
                    "{} is not valid; write \"now\", \"now force\" or 2026-12-01..2026-12-07",
                    quoted(value)
                ));
            }
        };
        Ok(Self { id: id.into(), force: unforced.is_some(), range, env, hash: stable_hash([when, variables]) })
    }
}

/// The errors quote no value, since it may be confidential.
fn environment(json: &str) -> Result<Environment, String> {
    if json.is_empty() {
        return Ok(Environment::new());
    }
    let env: Environment = serde_json::from_str(json).map_err(|_| r#"write its variables as {"NAME":"value"}"#)?;
    match env.keys().find(|name| !is_name(name, 253) || name.starts_with(|c: char| c.is_ascii_digit())) {
        Some(name) => Err(format!("{} is not a valid name for an environment variable", quoted(name))),
        None => Ok(env),
    }
}
