//! The namespace checks for a create: the namespace must exist and not be terminating, and its ResourceQuotas must not
//! be exhausted.

use serde_json::Value;

use super::Store;
use super::object::Object;
use crate::sandbox::call::Call;
use crate::sandbox::resources::{Resource, find};
use crate::sandbox::status::Refusal;

impl Store {
    /// Rejects a create with 404 if its namespace does not exist, and with 403 if the namespace is terminating.
    pub(super) fn check_namespace(&self, call: &Call, name: &str) -> Result<(), Refusal> {
        if !call.resource.namespaced {
            return Ok(());
        }
        let Some(namespaces) = find("", "v1", "namespaces") else { return Ok(()) };
        match self.collection(namespaces).and_then(|all| all.get(&call.namespace)) {
            None => Err(Refusal::not_found(namespaces, &call.namespace)),
            Some(namespace) if namespace.deleting => {
                Err(Refusal::namespace_terminating(call.resource, name, &call.namespace))
            }
            Some(_) => Ok(()),
        }
    }

    /// Rejects a create with 403 if it would exceed an object count quota (such as `count/jobs.batch`, or `pods` for a
    /// core resource). Other kinds of quota are not enforced.
    pub(super) fn check_quota(&self, call: &Call, name: &str) -> Result<(), Refusal> {
        if !call.resource.namespaced {
            return Ok(());
        }
        let quotas = find("", "v1", "resourcequotas").and_then(|resource| self.collection(resource));
        for quota in quotas.into_iter().flat_map(|quotas| quotas.range(&call.namespace, None)) {
            let value = quota.value();
            for limited in names_in_quota(call.resource) {
                let Some(hard) = quantity(&value["spec"]["hard"][&limited]) else { continue };
                let used = self.used(call, &limited);
                if used >= hard {
                    let why = format!(
                        "exceeded quota: {}, requested: {limited}=1, used: {limited}={used}, limited: {limited}={hard}",
                        quota.name()
                    );
                    return Err(Refusal::forbidden(call.resource, name, &why));
                }
            }
        }
        Ok(())
    }

    /// Returns the namespace's usage of the quota resource `limited`. Succeeded and failed Pods count toward
    /// `count/pods`, but not toward `pods`.
    fn used(&self, call: &Call, limited: &str) -> u64 {
        let has_ended = |pod: &Object| matches!(pod.value()["status"]["phase"].as_str(), Some("Succeeded" | "Failed"));
        let all = self.collection(call.resource).into_iter().flat_map(|all| all.range(&call.namespace, None));
        all.filter(|object| limited != "pods" || !has_ended(object)).count() as u64
    }
}

fn names_in_quota(resource: &Resource) -> Vec<String> {
    let counted = format!("count/{}", resource.qualified());
    if resource.group.is_empty() { vec![counted, resource.plural.to_owned()] } else { vec![counted] }
}

/// Parses a quantity that is a whole number, given as a JSON number or as a string with an optional decimal suffix
/// (`k`, `M`, ...).
fn quantity(value: &Value) -> Option<u64> {
    let Some(text) = value.as_str() else { return value.as_u64() };
    let number = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit = ["", "k", "M", "G", "T", "P", "E"].iter().position(|unit| text.strip_prefix(number) == Some(*unit))?;
    number.parse::<u64>().ok()?.checked_mul(1000_u64.pow(u32::try_from(unit).ok()?))
}
