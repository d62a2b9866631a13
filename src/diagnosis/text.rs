//! Messages of the kubelet, the scheduler and containers, cut to a size that can be stored.

use crate::model::{Diagnosis, FailureKind, shortened};

const LONGEST_BYTES: usize = 200;

fn one_line(text: &str) -> String {
    let words = text.split(|c: char| c.is_whitespace() || c.is_control()).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join(" ")
}

/// For messages that begin with the point.
pub(super) fn head(text: &str) -> Box<str> {
    shortened(one_line(text).trim_end_matches('.').to_owned(), LONGEST_BYTES).into()
}

/// For chains of wrapped errors and for logs, which end with the point.
pub(super) fn tail(text: &str) -> Box<str> {
    let line = one_line(text);
    if line.len() <= LONGEST_BYTES {
        return line.into();
    }
    let rest = (line.len() - LONGEST_BYTES + 3..).find_map(|start| line.get(start..)).unwrap_or_default();
    format!("...{}", rest.split_once(' ').filter(|(cut, _)| cut.len() < 40).map_or(rest, |(_, words)| words)).into()
}

/// Kubernetes reports a missing object only as the text of its `NotFound` error.
pub(super) fn missing_object(message: &str) -> Option<Diagnosis> {
    let (before, name) = message.rsplit_once("\" not found")?.0.rsplit_once(" \"")?;
    let kind = match before.rsplit(' ').next()?.trim_end_matches('s') {
        "secret" => FailureKind::MissingSecret,
        "configmap" => FailureKind::MissingConfigMap,
        "serviceaccount" => FailureKind::MissingServiceAccount,
        _ => return None,
    };
    Some(Diagnosis { object: Some(head(name)), ..kind.into() })
}
