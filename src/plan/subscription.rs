//! The annotations `notify` and `notify-on`. A mistake in them holds no run, and the valid entries still apply.

use super::Mistake;
use super::annotations::is_name;
use super::moment::unquoted;
use crate::model::{Kinds, NotificationKind, Subscription};

const MOST_ENTRIES: usize = 16;
const NONE: &str = "none";

/// Applies the annotation `key` and returns its mistakes. `None` if it is another annotation.
pub(super) fn set(subscription: &mut Subscription, key: &str, value: &str) -> Option<Vec<Mistake>> {
    if !matches!(key, "notify" | "notify-on") {
        return None;
    }
    let is_separator = |c: char| c.is_whitespace() || ";,".contains(c);
    let mut all = unquoted(value).split(is_separator).filter(|entry| !entry.is_empty());
    let entries: Vec<_> = all.by_ref().take(MOST_ENTRIES).collect();
    let mut mistakes = Vec::from_iter(
        all.next().map(|_| Mistake::new(format!("only {MOST_ENTRIES} entries are read"), "remove some")),
    );
    let is_none = matches!(entries[..], [entry] if entry.eq_ignore_ascii_case(NONE));
    if entries.is_empty() {
        mistakes.push(Mistake::new("it is empty, so the default applies", "write none to turn notifications off"));
    }
    let entries = entries.into_iter().filter(|_| !is_none);
    if key == "notify" {
        let (mut names, invalid): (Vec<_>, Vec<_>) = entries.partition(|entry| is_name(entry, 63));
        // The value is not quoted: it may be a URL with a secret.
        let fix = "write the names of receivers that the administrator has configured; URLs are not accepted";
        mistakes.extend(invalid.first().map(|_| Mistake::new("an entry is not the name of a receiver", fix)));
        names.sort_unstable();
        names.dedup();
        subscription.receivers = (is_none || !names.is_empty()).then(|| names.into_iter().map(Into::into).collect());
    } else {
        let parse = |entry: &str| {
            let kind = NotificationKind::parse(&entry.to_ascii_lowercase());
            let expected = "failed, missed, stuck, behind, recovered, succeeded or skipped, separated by semicolons";
            mistakes.extend(kind.is_none().then(|| Mistake::expected(entry, expected)));
            kind
        };
        let kinds: Kinds = entries.filter_map(parse).collect();
        subscription.kinds = (is_none || !kinds.is_empty()).then_some(kinds);
    }
    Some(mistakes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(key: &str, value: &str) -> (Subscription, Vec<Mistake>) {
        let mut subscription = Subscription::default();
        let mistakes = set(&mut subscription, key, value).unwrap();
        (subscription, mistakes)
    }

    #[test]
    fn valid_entries_apply_beside_invalid_ones() {
        let (subscription, mistakes) = parse("notify", "team, https://hooks.example/secret;\nchecks; team");
        assert_eq!(subscription.receivers.unwrap()[..], ["checks".into(), "team".into()]);
        assert!(mistakes.len() == 1 && !mistakes[0].to_string().contains("secret"), "{mistakes:?}");
        let (subscription, mistakes) = parse("notify-on", "Failed; exploded");
        assert_eq!((subscription.kinds, mistakes.len()), (Some([NotificationKind::Failed].into_iter().collect()), 1));
    }

    #[test]
    fn only_none_turns_notifications_off() {
        assert_eq!(parse("notify", "none").0.receivers, Some([].into()));
        assert_eq!(parse("notify-on", "None").0.kinds, Some(Kinds::default()));
        for (key, value) in [("notify", ""), ("notify", "#shop"), ("notify-on", "failure")] {
            let (subscription, mistakes) = parse(key, value);
            assert_eq!((subscription, mistakes.len()), (Subscription::default(), 1), "{value}");
        }
    }
}
