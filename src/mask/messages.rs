//! Masks the messages of the cluster: of the API server, admission policies, the kubelet and its drivers.
//!
//! Such a message names objects, and a name like `api-token` or `no-plain-password` would make the rules take the next
//! words for a secret. So the built-in rules search a copy in which the names are blanked out.

use std::ops::Range;

use super::{Mask, names, replace, replace_new, rules, secret_ranges};
use crate::util::pattern::Pattern;

/// The first capture group is the name of an object or an image.
static OBJECT_NAME: Pattern = Pattern::new(
    r#"\b (?i: image | reference | volume | configmaps? | serviceaccounts? | persistentvolumeclaims? | pods? | node
             | container | (?:cron)?jobs? (?:\.batch[\w.]*)? | namespaces? | webhook | \w*policy | binding )
         \x20 \\?["'] ([a-z\d] [\w./:@-]*) \\?["']
       | \b Policy \x20 ([a-z\d.-]+) \x20 failed:
       | \b secrets? \x20 "([a-z\d.-]+)" \x20 (?: is\x20forbidden | not\x20(?:found|registered) )"#,
);
/// Kyverno lists its policies as YAML, with the rules indented below each. The capture group is that list.
static POLICY_LIST: Pattern = Pattern::new(r"the\x20following\x20policies :? \s+ ((?s).*)");
/// A policy or a rule in that list. A reason continues on lines that are indented further.
static POLICY_NAME: Pattern = Pattern::new(r"^ (?:\x20\x20)? ([\w./-]+ (?: :\x20 [\w.-]+ )?) : (?:\x20|$)");

impl Mask {
    /// Masks `message`, and returns what has become of its first `shown_bytes`. `variables` are the names of those that
    /// the Pod fills from Secrets.
    pub(crate) fn apply_to_message(&self, message: &str, shown_bytes: usize, variables: &[Box<str>]) -> String {
        let mut ranges = secret_ranges(&without_names(message), variables);
        ranges.extend(self.matches(message));
        for range in &mut ranges {
            range.end = range.end.min(shown_bytes);
        }
        replace(&message[..shown_bytes], ranges)
    }

    /// Masks a stored message, which may be older than a pattern or a rule. Returns `None` if there is nothing more to
    /// mask. It has been cut and joined into one line, so only the rules apply that do not depend on its layout.
    pub(crate) fn update_message(&self, stored: &str) -> Option<String> {
        let searched = without_names(stored);
        let assigned = names::values(&searched, &[]).into_iter().filter(|value| value.is_assigned);
        let mut ranges: Vec<_> = assigned.map(|value| value.range).collect();
        ranges.extend(rules::secrets(&searched));
        ranges.extend(rules::url_parts(&searched));
        ranges.extend(self.matches(stored));
        replace_new(stored, ranges)
    }
}

/// `message` with the same length, and with `x` in place of each character of a name.
fn without_names(message: &str) -> String {
    let mut blanked = message.to_owned();
    for name in OBJECT_NAME.groups(message).chain(policy_names(message)) {
        blanked.replace_range(name.clone(), &"x".repeat(name.len()));
    }
    blanked
}

fn policy_names(message: &str) -> Vec<Range<usize>> {
    let Some(list) = POLICY_LIST.groups(message).next() else { return Vec::new() };
    let names = POLICY_NAME.groups(&message[list.clone()]);
    names.map(|name| list.start + name.start..list.start + name.end).collect()
}

#[cfg(test)]
mod tests;
