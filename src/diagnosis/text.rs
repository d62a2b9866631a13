//! Messages of the kubelet and the schedulers: what they mean, and a part that can be stored.

use crate::model::{Circumstance, Diagnosis, FailureKind, shortened};

const LONGEST_BYTES: usize = 200;

fn one_line(text: &str) -> String {
    let words = text.split(|c: char| c.is_whitespace() || c.is_control()).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join(" ")
}

/// For messages that begin with the point.
pub(super) fn head(text: &str) -> Box<str> {
    shortened(one_line(text).trim_end_matches('.').to_owned(), LONGEST_BYTES).into()
}

/// For chains of wrapped errors, which end with the point.
pub(super) fn tail(text: &str) -> Box<str> {
    let line = one_line(text);
    if line.len() <= LONGEST_BYTES {
        return line.into();
    }
    let rest = (line.len() - LONGEST_BYTES + 3..).find_map(|start| line.get(start..)).unwrap_or_default();
    format!("...{}", rest.split_once(' ').filter(|(cut, _)| cut.len() < 40).map_or(rest, |(_, words)| words)).into()
}

/// Why `image` cannot be pulled. The kubelet and the runtime wrap that in phrases that each name the image.
pub(super) fn pull_error(message: &str, image: &str) -> Option<Box<str>> {
    let mut parts = Vec::new();
    for part in message.split(": ") {
        let part = match part.split_once(" desc = ") {
            Some((code, description)) if code.starts_with("code = ") => description,
            _ => part,
        };
        let only_names_image = part.contains(image) && (part.ends_with('"') || !part.contains(' '));
        if !only_names_image && !matches!(part, "" | "ErrImagePull" | "rpc error") {
            parts.push(part);
        }
    }
    (!parts.is_empty()).then(|| tail(&parts.join(": ")))
}

/// Kubernetes reports a missing object only as the text of its `NotFound` error. Volcano has its own words for a claim.
pub(super) fn missing_object(message: &str) -> Option<Diagnosis> {
    let missing = |kind: FailureKind, name| Some(Diagnosis { object: Some(head(name)), ..kind.into() });
    if let Some((name, _)) = message.split_once("err: pvc ").and_then(|(_, rest)| rest.split_once(" is not found")) {
        return missing(FailureKind::MissingClaim, name);
    }
    let (before, name) = message.rsplit_once("\" not found")?.0.rsplit_once(" \"")?;
    let kind = match before.rsplit(' ').next()?.trim_end_matches('s') {
        "secret" => FailureKind::MissingSecret,
        "configmap" => FailureKind::MissingConfigMap,
        "serviceaccount" => FailureKind::MissingServiceAccount,
        "persistentvolumeclaim" => FailureKind::MissingClaim,
        _ => return None,
    };
    missing(kind, name)
}

/// Whether the kubelet evicted a Pod for one of the Pod's own limits, and not for a shortage on the node.
pub(super) fn is_about_own_storage(message: &str) -> bool {
    ["Usage of EmptyDir volume", "Pod ephemeral local storage usage"].iter().any(|start| message.starts_with(start))
        || message.contains("exceeded its local ephemeral storage limit")
}

pub(super) fn scheduling_circumstance(message: &str) -> Option<Circumstance> {
    let waits_for_gang =
        message.contains(" can possibly be assigned to ") || message.starts_with("pod group is not ready");
    let is_unbound = message.contains("unbound immediate PersistentVolumeClaims");
    waits_for_gang.then_some(Circumstance::Gang).or(is_unbound.then_some(Circumstance::UnboundClaim))
}

/// The scheduler appends why preemption does not help.
pub(super) fn without_preemption(message: &str) -> &str {
    [" no new claims to deallocate", " preemption:"]
        .into_iter()
        .fold(message, |it, rest| it.split(rest).next().unwrap_or(it))
}
