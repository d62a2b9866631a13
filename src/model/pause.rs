//! Who has paused a CronJob and why, and the reminders of a suspension that has no end.

use std::sync::Arc;

use super::{WallTime, timestamp};

/// The annotation in which the command `pause` describes its `spec.suspend`.
pub(crate) const SUSPEND_NOTE_ANNOTATION: &str = "cronjob-controller.dev/suspend-note";
/// The same for its annotation `pause-until`.
pub(crate) const PAUSE_UNTIL_NOTE_ANNOTATION: &str = "cronjob-controller.dev/pause-until-note";

/// The origin of `spec.suspend: true`, or else of the annotation `pause-until`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pause {
    /// The earliest time at which it is known to have been in effect.
    pub(crate) since: Option<WallTime>,
    /// The field manager that has set it.
    pub(crate) by: Option<Arc<str>>,
    pub(crate) reason: Option<Arc<str>>,
    /// Whether `pause --all` or `pause -l` has made it. Only then does `resume` need no name.
    pub(crate) is_by_selector: bool,
    /// The shorter `pause-until` that such a pause has replaced, and that `resume` without a name restores.
    pub(crate) lengthened: Option<Box<LengthenedPause>>,
}

/// The values of the annotation `pause-until` and of its note, as they were written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LengthenedPause {
    pub(crate) until: Box<str>,
    /// `None` unless the command `pause` had made the pause.
    pub(crate) note: Option<Box<str>>,
}

impl Pause {
    pub(crate) const MAX_REASON_BYTES: usize = 200;

    /// Whether `text` is one line that is not blank and not too long.
    pub(crate) fn is_valid_reason(text: &str) -> bool {
        let breaks_line = |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}');
        text.len() <= Self::MAX_REASON_BYTES && !text.trim().is_empty() && !text.contains(breaks_line)
    }

    /// The names and values of the parts that are known, for JSON.
    pub(crate) fn fields(&self) -> impl Iterator<Item = (&'static str, String)> {
        let [by, reason] = [&self.by, &self.reason].map(|text| text.as_deref().map(str::to_owned));
        let fields = [("since", self.since.map(timestamp)), ("by", by), ("reason", reason)];
        fields.into_iter().filter_map(|(name, value)| Some((name, value?)))
    }

    /// As in "since TIME by helm: REASON", with the parts that are known. `time` formats a time.
    pub(crate) fn describe(&self, time: impl Fn(WallTime) -> String) -> String {
        let since = self.since.map(|since| format!("since {}", time(since)));
        let by = self.by.as_ref().map(|by| format!("by {by}"));
        let origin = Vec::from_iter(since.into_iter().chain(by)).join(" ");
        match &self.reason {
            Some(reason) => format!("{origin}: {reason}"),
            None if origin.is_empty() => "since an unknown time".to_owned(),
            None => origin,
        }
    }
}

/// The reminders of a suspension whose start the controller has seen. Later values are greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Reminders {
    pub(crate) suspended_at: WallTime,
    pub(crate) first_sent_at: Option<WallTime>,
    pub(crate) has_sent_second: bool,
}
