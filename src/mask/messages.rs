//! Masks the messages of the cluster: of the API server, admission policies, the kubelet and its drivers.
//!
//! Such a message names objects, and a name like `api-token` or `no-plain-password` would make the rules take the next
//! words for a secret. So the built-in rules search a copy in which the names are blanked out. A policy engine that
//! prints YAML may also fold a line between a secret and its name, so a copy without such folds is searched too.

use std::ops::Range;

use super::omissions::Omissions;
use super::{Mask, names, replace, replace_new, rules, search_without_colors, secret_ranges};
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
/// The digest of an image, which looks like a password or a token.
static DIGEST: Pattern = Pattern::new(r"(?: @ | \b ) sha(?:256|384|512) : [\da-f]{64,128} \b");
/// The password in a name such as `user:password@host/path`, which is quoted or begins the text. It may have any character, also a slash.
static PASSWORD_IN_NAME: Pattern =
    Pattern::new(r#"(?: ["'] | \A ) \x20* (?: \w+:// )? [^\s"':/]* : ([^\s"']+) @ [\w.:-]+ /"#);
/// A URL, or a user with a password.
static MAY_HAVE_CREDENTIALS: Pattern = Pattern::new(r":// | : .* @");

impl Mask {
    /// Masks `message`, and returns what has become of its first `shown_bytes`. `variables` are the names of those that
    /// the Pod fills from Secrets.
    pub(crate) fn apply_to_message(&self, message: &str, shown_bytes: usize, variables: &[Box<str>]) -> String {
        let searched = without_names(message);
        let mut ranges = secret_ranges(&searched, variables);
        ranges.extend(passwords_in_names(&searched));
        ranges.extend(self.matches(message));
        if let Some(folds) = Omissions::folds(message) {
            ranges.extend(folds.search(&searched, |unfolded| secret_ranges(unfolded, variables)));
            ranges.extend(folds.search(message, |unfolded| self.matches(unfolded)));
        }
        for range in &mut ranges {
            range.end = range.end.min(shown_bytes);
        }
        replace(&message[..shown_bytes], ranges)
    }

    /// Masks the name of an image, which a user may have written with credentials.
    pub(crate) fn apply_to_image(&self, image: &str) -> String {
        let message = format!("image \"{image}\"");
        let masked = self.apply_to_message(&message, message.len(), &[]);
        masked.trim_start_matches("image \"").trim_end_matches('"').to_owned()
    }

    /// Masks a stored message, which may be older than a pattern or a rule. Returns `None` if there is nothing more to
    /// mask. It has been cut and joined into one line, so only the rules apply that do not depend on its layout.
    pub(crate) fn update_message(&self, stored: &str) -> Option<String> {
        let mut ranges = search_without_colors(&without_names(stored), |searched| {
            let assigned = names::values(searched, &[]).into_iter().filter(|value| value.is_assigned);
            let mut ranges: Vec<_> = assigned.map(|value| value.range).collect();
            ranges.extend(rules::secrets(searched));
            ranges.extend(rules::url_parts(searched));
            ranges.extend(passwords_in_names(searched));
            ranges
        });
        ranges.extend(self.matches(stored));
        replace_new(stored, ranges)
    }
}

/// `message` with the same length, with `x` in place of each character of a name, and spaces in place of a digest.
fn without_names(message: &str) -> String {
    let mut blanked = message.to_owned();
    for digest in DIGEST.find_all(message) {
        blanked.replace_range(digest.clone(), &" ".repeat(digest.len()));
    }
    for name in OBJECT_NAME.groups(message).chain(policy_names(message)) {
        if !MAY_HAVE_CREDENTIALS.is_match(&blanked[name.clone()]) {
            blanked.replace_range(name.clone(), &"x".repeat(name.len()));
        }
    }
    blanked
}

fn passwords_in_names(message: &str) -> impl Iterator<Item = Range<usize>> {
    // In a URL without a password, the colon is that of the scheme.
    PASSWORD_IN_NAME.groups(message).filter(|password| !message[password.clone()].starts_with("//"))
}

fn policy_names(message: &str) -> Vec<Range<usize>> {
    let Some(list) = POLICY_LIST.groups(message).next() else { return Vec::new() };
    let names = POLICY_NAME.groups(&message[list.clone()]);
    names.map(|name| list.start + name.start..list.start + name.end).collect()
}

#[cfg(test)]
mod tests;
