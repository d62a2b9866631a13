//! Identifiers: object keys, uids, resource versions, and the name of a CronJob's Job.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use super::WallTime;

/// Which of the two CronJob APIs an object belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Flavor {
    /// `batch/v1`.
    Kubernetes,
    /// `batch.volcano.sh/v1alpha1`.
    Volcano,
}

impl Flavor {
    pub(crate) const ALL: [Self; 2] = [Self::Kubernetes, Self::Volcano];
}

/// Namespace and name of one object; the key of work queues, actors and caches. Cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ObjectKey {
    /// `metadata.namespace`.
    pub namespace: Arc<str>,
    /// `metadata.name`.
    pub name: Arc<str>,
}

impl ObjectKey {
    /// A key from its two parts.
    pub fn new(namespace: impl Into<Arc<str>>, name: impl Into<Arc<str>>) -> Self {
        Self { namespace: namespace.into(), name: name.into() }
    }
}

impl fmt::Display for ObjectKey {
    /// Writes `namespace/name`, like a work queue key of the upstream controllers.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

/// `metadata.uid`. Cheap to clone. It may be empty in an object that does not come from an API server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Uid(Arc<str>);

impl Uid {
    /// The text of the uid.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether there is no uid.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<T: Into<Arc<str>>> From<T> for Uid {
    fn from(text: T) -> Self {
        Self(text.into())
    }
}

impl fmt::Display for Uid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A scheduled time in minutes since the Unix epoch, which is the suffix of its Job's name. It is truncated toward
/// zero, as in the upstream controllers.
pub(crate) fn unix_minutes(at: WallTime) -> i64 {
    at.timestamp() / 60
}

/// The name of the Job that a CronJob creates for the scheduled time `at`: `<cronjob>-<unix minutes>`.
pub fn job_name(cronjob: &str, at: WallTime) -> String {
    format!("{cronjob}-{}", unix_minutes(at))
}

/// Orders two resource versions of one resource type. Following KEP-5504, they are decimal numbers without a leading
/// zero, compared by length and then by digits. Returns `None` if either is not such a number, in which case their
/// order is unknown.
pub fn compare_versions(a: &str, b: &str) -> Option<Ordering> {
    let is_number = |v: &str| !v.is_empty() && !v.starts_with('0') && v.bytes().all(|c| c.is_ascii_digit());
    (is_number(a) && is_number(b)).then(|| a.len().cmp(&b.len()).then_with(|| a.cmp(b)))
}

/// Whether the resource version `own`, which the API server returned for a write, is newer than the `cached` one. If
/// the two cannot be ordered, it counts as newer only if `cached` is among the overwritten versions in `over`.
pub(crate) fn is_newer_than_cached(own: &str, over: &[Box<str>], cached: &str) -> bool {
    match compare_versions(own, cached) {
        Some(order) => order == Ordering::Greater,
        None => over.iter().any(|over| **over == *cached),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chrono::TimeZone;

    #[test]
    fn a_job_is_named_after_the_minutes_since_the_epoch() {
        let at = chrono::Utc.timestamp_opt(1_736_937_000, 0).unwrap();
        assert_eq!(job_name("train", at), "train-28948950");
    }

    #[test]
    fn minutes_before_the_epoch_truncate_toward_zero() {
        assert_eq!(unix_minutes(chrono::Utc.timestamp_opt(-59, 0).unwrap()), 0);
        assert_eq!(unix_minutes(chrono::Utc.timestamp_opt(-61, 0).unwrap()), -1);
    }

    #[test]
    fn versions_compare_as_numbers_of_any_length() {
        assert_eq!(compare_versions("9", "10"), Some(Ordering::Less));
        assert_eq!(compare_versions("123456789012345678901234567890", "9"), Some(Ordering::Greater));
        assert_eq!(compare_versions("7", "7"), Some(Ordering::Equal));
        assert_eq!(compare_versions("", "7"), None);
        assert_eq!(compare_versions("07", "7"), None);
        assert_eq!(compare_versions("a", "7"), None);
    }

    #[test]
    fn a_write_is_newer_if_its_version_is_higher_or_the_cache_has_an_overwritten_version() {
        let over = ["7".into(), "a".into()];
        for (own, cached, is_newer) in [("9", "8", true), ("9", "9", false), ("b", "a", true), ("b", "c", false)] {
            assert_eq!(is_newer_than_cached(own, &over, cached), is_newer, "{own} {cached}");
        }
    }
}
