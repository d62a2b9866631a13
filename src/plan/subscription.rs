//! Parses the annotations `notify` and `notify-on`, which choose who is notified about a CronJob and of what.
//!
//! A mistake in them does not keep any run from starting, and the valid entries still apply.

use super::Mistake;
use super::annotations::is_name;
use super::user_time::unquoted;
use crate::model::{Kinds, NotificationKind, Subscription};

const MAX_ENTRIES: usize = 16;
const NONE: &str = "none";

/// Applies the annotation `notify`, which names the receivers, and returns its mistakes.
pub(super) fn set_receivers(subscription: &mut Subscription, value: &str) -> Vec<Mistake> {
    let EntryList { entries, is_none, mut mistakes } = EntryList::parse(value);
    let (mut names, invalid): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| is_name(entry, 63));
    if !invalid.is_empty() {
        // The message does not quote the entry, because it may be a URL with a secret.
        let fix = "write the names of receivers that the administrator has configured; URLs are not accepted";
        mistakes.push(Mistake::new("an entry is not the name of a receiver", fix));
    }
    names.sort_unstable();
    names.dedup();
    subscription.receivers = (is_none || !names.is_empty()).then(|| names.into_iter().map(Into::into).collect());
    mistakes
}

/// Applies the annotation `notify-on`, which lists the kinds of notifications to send, and returns its mistakes.
pub(super) fn set_kinds(subscription: &mut Subscription, value: &str) -> Vec<Mistake> {
    let EntryList { entries, is_none, mut mistakes } = EntryList::parse(value);
    let parse = |entry: &str| {
        // A dismissal goes to those who get `recovered`.
        let kind =
            NotificationKind::parse(&entry.to_ascii_lowercase()).filter(|kind| *kind != NotificationKind::Dismissed);
        let expected =
            "failed, missed, stuck, behind, recovered, succeeded, skipped or suspended, separated by semicolons";
        mistakes.extend(kind.is_none().then(|| Mistake::expected(entry, expected)));
        kind
    };
    let kinds: Kinds = entries.into_iter().filter_map(parse).collect();
    subscription.kinds = (is_none || !kinds.is_empty()).then_some(kinds);
    mistakes
}

/// The value of either annotation, split at white space, commas and semicolons.
struct EntryList<'a> {
    entries: Vec<&'a str>,
    /// Whether the value is the single word `none`, which turns notifications off. `entries` is then empty.
    is_none: bool,
    mistakes: Vec<Mistake>,
}

impl<'a> EntryList<'a> {
    fn parse(value: &'a str) -> Self {
        let is_separator = |c: char| c.is_whitespace() || ";,".contains(c);
        let mut all = unquoted(value).split(is_separator).filter(|entry| !entry.is_empty());
        let mut entries: Vec<&str> = all.by_ref().take(MAX_ENTRIES).collect();
        let mut mistakes = Vec::new();
        if all.next().is_some() {
            mistakes.push(Mistake::new(format!("only {MAX_ENTRIES} entries are read"), "remove some"));
        }
        if entries.is_empty() {
            mistakes.push(Mistake::new("it is empty, so the default applies", "write none to turn notifications off"));
        }
        let is_none = matches!(entries[..], [entry] if entry.eq_ignore_ascii_case(NONE));
        if is_none {
            entries.clear();
        }
        Self { entries, is_none, mistakes }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(key: &str, value: &str) -> (Subscription, Vec<Mistake>) {
        let mut subscription = Subscription::default();
        let set = if key == "notify" { set_receivers } else { set_kinds };
        let mistakes = set(&mut subscription, value);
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
