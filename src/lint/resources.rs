//! Lint rules for the resource requests, limits and other quantities of a Pod template.

use serde_json::Value;

use super::finding::quoted;
use super::pod::PodCheck;
use super::{LintRule, suggest};
use crate::manifest::has_placeholder;
use crate::schema::quantity;

/// The resources that may have a request below their limit, or without one.
const STANDARD: [&str; 3] = ["cpu", "memory", "ephemeral-storage"];
/// A size below this many bytes that has no unit, or the unit `m`, was probably meant as megabytes.
const MIN_PLAUSIBLE_BYTES: i128 = 1_000_000;
/// This many CPUs or more were probably meant as millicores.
const TOO_MANY_CPUS: i128 = 500;

/// Checks the resources of the Pod and of `containers`, and the size limits of `volumes`. Both are lists of field
/// paths.
pub(super) fn check(pod: &mut PodCheck<'_, '_>, containers: &[String], volumes: &[String]) {
    for parent in containers.iter().chain([&pod.spec.clone()]) {
        check_resources(pod, &format!("{parent}.resources"));
    }
    for volume in volumes {
        check_amount(pod, &format!("{volume}.emptyDir.sizeLimit"), "ephemeral-storage");
    }
}

fn check_resources(pod: &mut PodCheck<'_, '_>, resources: &str) {
    let [requests, limits] = ["requests", "limits"].map(|list| format!("{resources}.{list}"));
    for list in [&requests, &limits] {
        for (name, _) in pod.check.entries(list) {
            let field = format!("{list}.{name}");
            check_amount(pod, &field, name);
            if !(STANDARD.contains(&name)
                || name.starts_with("hugepages-")
                || name.contains('/')
                || has_placeholder(name))
            {
                let fix = suggest::nearest(name, STANDARD)
                    .unwrap_or("cpu, memory, ephemeral-storage, or a name with a domain such as nvidia.com/gpu");
                pod.reject(
                    LintRule::InvalidResources,
                    &field,
                    &format!("{} is not a resource", quoted(name)),
                    &format!("write {fix}"),
                );
            }
        }
    }
    for (name, request) in pod.check.entries(&requests) {
        let (field, limit) = (format!("{requests}.{name}"), pod.check.get(&format!("{limits}.{name}")));
        let must_equal_limit = is_extended(name) || name.starts_with("hugepages-");
        let (problem, fix) = match amount(request).zip(amount(limit)) {
            Some((requested, allowed)) if requested > allowed => {
                (format!("the request {request} exceeds the limit {limit}"), "lower the request or raise the limit")
            }
            amounts
                if must_equal_limit && amounts.map_or(limit.is_null(), |(requested, allowed)| requested != allowed) =>
            {
                (format!("{name} needs a limit that equals its request"), "set only the limit")
            }
            _ => continue,
        };
        pod.reject(LintRule::InvalidResources, &field, &problem, fix);
    }
}

/// Whether `name` is an extended resource, such as one that a device plugin provides.
fn is_extended(name: &str) -> bool {
    name.contains('/') && !name.contains("kubernetes.io/")
}

fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned).or_else(|| value.as_number().map(ToString::to_string))
}

/// The quantity in thousandths of its unit, or `None` if `value` is not a quantity.
fn amount(value: &Value) -> Option<i128> {
    quantity::milli(&text(value)?)
}

/// Reports the quantity at `field` if it is invalid for `resource`, or probably has the wrong unit.
fn check_amount(pod: &mut PodCheck<'_, '_>, field: &str, resource: &str) {
    let Some(text) = text(pod.check.get(field)) else { return };
    let (number, unit) =
        text.trim().split_at(text.trim().find(|c| !matches!(c, '0'..='9' | '.')).unwrap_or(text.trim().len()));
    let is_size = matches!(resource, "memory" | "ephemeral-storage");
    let mut reject = |problem: &str, fix: &str| {
        pod.reject(LintRule::InvalidResources, field, &format!("{} {problem}", quoted(&text)), fix)
    };
    let (effect, fix) = match quantity::milli(&text) {
        None => {
            let prefix = unit.trim().chars().next().map(|c| c.to_ascii_uppercase()).filter(|c| "KMGT".contains(*c));
            let example = match prefix.filter(|_| is_size && number.parse::<f64>().is_ok()) {
                Some(prefix) => format!("{number}{prefix}i"),
                None => if is_size { "256Mi or 1Gi" } else { "2 or 500m" }.to_owned(),
            };
            return reject("is not a quantity", &format!("write a quantity such as {example}"));
        }
        Some(..=-1) => return reject("is negative", "write at least 0"),
        Some(milli) if is_extended(resource) && milli % 1000 != 0 => {
            return reject("is a fraction", "write a whole number");
        }
        Some(milli @ 1..) if is_size && milli / 1000 < MIN_PLAUSIBLE_BYTES && matches!(unit, "" | "m") => {
            (if unit == "m" { "thousandths of a byte" } else { "bytes" }, format!("write {number}Mi"))
        }
        Some(milli) if resource == "cpu" && milli / 1000 >= TOO_MANY_CPUS => ("whole CPUs", format!("write {number}m")),
        Some(_) => return,
    };
    let message =
        format!("{} counts {effect}; the API server accepts this, but the Pods are unlikely to run", quoted(&text));
    pod.check.report(LintRule::UnlikelyQuantity, field, message, fix);
}
