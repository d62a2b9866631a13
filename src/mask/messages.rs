//! Masks the messages of the cluster: of the API server, admission policies, the kubelet and its drivers.
//!
//! Such a message names objects, and a name like `api-token` or `no-plain-password` would make the rules take the next
//! words for a secret. So the built-in rules search a copy in which the names are blanked out. A policy engine that
//! prints YAML may also fold a line between a secret and its name, so a copy without such folds is searched too.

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
/// A line break before an indented line, with the white space around it.
static FOLD: Pattern = Pattern::new(r"[\x20\t]* \r?\n [\x20\t]+");

impl Mask {
    /// Masks `message`, and returns what has become of its first `shown_bytes`. `variables` are the names of those that
    /// the Pod fills from Secrets.
    pub(crate) fn apply_to_message(&self, message: &str, shown_bytes: usize, variables: &[Box<str>]) -> String {
        let searched = without_names(message);
        let mut ranges = secret_ranges(&searched, variables);
        ranges.extend(self.matches(message));
        let folds = Folds::of(message);
        if !folds.0.is_empty() {
            let mut unfolded = secret_ranges(&folds.remove_from(&searched), variables);
            unfolded.extend(self.matches(&folds.remove_from(message)));
            ranges.extend(unfolded.into_iter().map(|range| folds.restore(range.start)..folds.restore(range.end)));
        }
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

/// The places at which the lines of a message are folded, in order.
struct Folds(Vec<Fold>);

struct Fold {
    /// Its white space in the message.
    range: Range<usize>,
    /// Where the text after it begins once each fold is one space.
    unfolded_end: usize,
}

impl Folds {
    fn of(message: &str) -> Self {
        let (mut folds, mut removed_bytes) = (Vec::new(), 0);
        for range in FOLD.find_all(message) {
            removed_bytes += range.len() - 1;
            folds.push(Fold { unfolded_end: range.end - removed_bytes, range });
        }
        Self(folds)
    }

    /// `message` with one space in place of each fold.
    fn remove_from(&self, message: &str) -> String {
        let (mut unfolded, mut start) = (String::with_capacity(message.len()), 0);
        for fold in &self.0 {
            unfolded.push_str(&message[start..fold.range.start]);
            unfolded.push(' ');
            start = fold.range.end;
        }
        unfolded + &message[start..]
    }

    /// The position in the message that has moved to `position` in the result of [`Self::remove_from`].
    fn restore(&self, position: usize) -> usize {
        let earlier_folds = &self.0[..self.0.partition_point(|fold| fold.unfolded_end <= position)];
        earlier_folds.last().map_or(position, |fold| fold.range.end + position - fold.unfolded_end)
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
