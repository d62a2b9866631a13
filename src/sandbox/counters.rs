//! Counts requests by resource, verb and status code, for assertions in tests and benchmarks.

use std::collections::BTreeMap;
use std::fmt::Write;

use parking_lot::Mutex;

use super::call::{Call, Subresource, Verb};

/// The status code under which a request is counted if the server's response never reached the client.
pub const NO_ANSWER: u16 = 0;

/// The labels under which a request is counted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestKey {
    /// API group; empty for core.
    pub group: &'static str,
    /// The plural name of the resource.
    pub resource: &'static str,
    /// The verb of the request.
    pub verb: Verb,
    /// The subresource that the request addressed.
    pub subresource: Subresource,
    /// HTTP status code, or [`NO_ANSWER`].
    pub code: u16,
}

/// Counts of resource requests since startup or the last [`Counters::reset`]. A watch is counted when it opens.
#[derive(Debug, Default)]
pub struct Counters {
    rows: Mutex<BTreeMap<RequestKey, u64>>,
}

impl Counters {
    pub(super) fn add(&self, call: &Call, code: u16) {
        let key = RequestKey {
            group: call.resource.group,
            resource: call.resource.plural,
            verb: call.verb,
            subresource: call.subresource,
            code,
        };
        *self.rows.lock().entry(key).or_default() += 1;
    }

    /// Returns a copy of all counts.
    pub fn snapshot(&self) -> BTreeMap<RequestKey, u64> {
        self.rows.lock().clone()
    }

    /// Returns the total over the keys for which `counts` returns true.
    pub fn sum(&self, counts: impl Fn(&RequestKey) -> bool) -> u64 {
        let rows = self.rows.lock();
        rows.iter().filter(|(key, _)| counts(key)).map(|(_, count)| count).sum()
    }

    /// Returns the number of requests with this verb on this resource, whatever their status code.
    pub fn of(&self, verb: Verb, group: &str, resource: &str) -> u64 {
        self.sum(|key| key.verb == verb && key.group == group && key.resource == resource)
    }

    /// Formats all counts for `/metrics`, with kube-apiserver's metric and label names.
    pub(super) fn exposition(&self) -> String {
        let mut text = "# TYPE apiserver_request_total counter\n".to_owned();
        for (RequestKey { group, resource, verb, subresource, code }, count) in self.snapshot() {
            let (verb, subresource) = (method(verb), subresource.name());
            // Writing to a String cannot fail.
            let _ = writeln!(
                text,
                "apiserver_request_total{{code=\"{code}\",group=\"{group}\",resource=\"{resource}\",\
                 subresource=\"{subresource}\",verb=\"{verb}\"}} {count}"
            );
        }
        text
    }

    /// Resets all counts to zero.
    pub fn reset(&self) {
        self.rows.lock().clear();
    }
}

/// Returns the value of the `verb` label in kube-apiserver's metrics.
fn method(verb: Verb) -> &'static str {
    match verb {
        Verb::Get => "GET",
        Verb::List => "LIST",
        Verb::Watch => "WATCH",
        Verb::Create => "POST",
        Verb::Update => "PUT",
        Verb::Patch => "PATCH",
        Verb::Delete => "DELETE",
        Verb::DeleteCollection => "DELETECOLLECTION",
    }
}
