//! The checks of `spec.timeZone` that the validation of `batch/v1` CronJobs and Volcano's webhook have in common.

use crate::schedule::Zone;

/// Counts the invalid segments of a zone name. Both validators check this first, so that a name cannot refer to a file
/// outside the zone database.
pub(super) fn bad_parts(name: &str) -> usize {
    name.split('/').filter(|part| !good_part(part)).count()
}

/// Whether a segment is valid: 1-14 characters of `A-Z a-z 0-9 . - _ +`, neither `.` nor `..`, and not starting with
/// `-`.
fn good_part(part: &str) -> bool {
    let characters = part.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'_' | b'+'));
    characters && (1..=14).contains(&part.len()) && part != "." && part != ".." && !part.starts_with('-')
}

/// Whether `name` is a directory of the zone database, such as `Europe`. kube-apiserver has a separate message for
/// that.
pub(super) fn is_folder(name: &str) -> bool {
    let below = format!("{name}/");
    Zone::names().any(|zone| zone.starts_with(&below))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_of_a_zone_name_are_short_plain_words() {
        for good in ["UTC", "America/Argentina/Buenos_Aires", "Etc/GMT+5", "a..b", "..."] {
            assert_eq!(bad_parts(good), 0, "{good}");
        }
        for bad in ["America//New_York", "/UTC", "../UTC", "./UTC", "-x", "a b", "a:b", "abcdefghijklmno"] {
            assert_eq!(bad_parts(bad), 1, "{bad}");
        }
        assert_eq!(bad_parts("a b/c d"), 2);
    }
}
