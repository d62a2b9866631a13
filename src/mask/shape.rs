//! Tells from the characters of a value whether it may be a secret, where its context leaves that open.

use crate::util::pattern::Pattern;

/// A word, a number, a time, or a path in lower case.
static ORDINARY: Pattern = Pattern::new(r"\A(?: [A-Z]?[a-z]* | [A-Z]+ | [\d.:TZ+-]+ | [.~]*(?:/[a-z\d_.-]+)+/? )\z");
static FILE_NAME: Pattern = Pattern::new(r"\.[a-z][a-z\d]{0,6}\z");
static UUID: Pattern = Pattern::new(r"(?i)[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}");
static TIME: Pattern = Pattern::new(r"\A\d+T\d+Z?\z");

pub(super) fn is_ordinary(value: &str) -> bool {
    ORDINARY.is_match(value)
}

pub(super) fn is_file_name(value: &str) -> bool {
    FILE_NAME.is_match(value)
}

/// Whether a secret with this value can be masked wherever it occurs. The password `postgres` cannot.
pub(super) fn is_distinctive(value: &str) -> bool {
    (6..=512).contains(&value.len()) && !is_ordinary(value)
}

/// Whether a segment of a path looks like a token, and not like the name of a resource or a file.
pub(super) fn is_token_like(segment: &str) -> bool {
    if segment.len() < 12 || is_file_name(segment) {
        return false;
    }
    let has = |class: fn(&u8) -> bool| segment.as_bytes().iter().any(class);
    let has_all_classes = has(u8::is_ascii_lowercase) && has(u8::is_ascii_uppercase) && has(u8::is_ascii_digit);
    let is_unreadable = |word: &str| {
        let is_long = word.len() >= 16 && !word.bytes().all(|byte| byte.is_ascii_lowercase());
        !TIME.is_match(word) && (is_long || word.len() >= 8 && changes_of_class(word) >= 3)
    };
    let mut words = segment.split(|c: char| !c.is_ascii_alphanumeric());
    UUID.is_match(segment) || has_all_classes && changes_of_class(segment) >= 3 || words.any(is_unreadable)
}

/// Whether `value` consists of words in camel case, such as `CreateDBSnapshot` or `ListObjectsV2`.
pub(super) fn is_camel_case(value: &str) -> bool {
    static CAMEL_CASE: Pattern = Pattern::new(r"\A [a-z]* (?: (?:[A-Z]{1,4}\d?)? [A-Z][a-z]+ )+ (?:[A-Z]{1,4}\d?)? \z");
    static WORD: Pattern = Pattern::new(r"[A-Z]?[a-z]+");
    let words = Vec::from_iter(WORD.find_all(value).map(|word| value[word].to_ascii_lowercase()));
    let unpronounceable = words.iter().filter(|word| !word.contains(['a', 'e', 'i', 'o', 'u', 'y'])).count();
    let letters: usize = words.iter().map(String::len).sum();
    let vowels = value.to_ascii_lowercase().matches(['a', 'e', 'i', 'o', 'u', 'y']).count();
    let has_long_words = letters >= 4 * words.len() && letters * 3 >= value.len() * 2;
    CAMEL_CASE.is_match(value) && has_long_words && unpronounceable * 3 <= words.len() && vowels * 4 >= letters
}

/// Whether a long run of letters and digits is random. An identifier in camel case changes its class far less often.
pub(super) fn is_random(run: &str) -> bool {
    let count = |class: fn(&u8) -> bool| run.bytes().filter(class).count();
    let has_both_cases = count(u8::is_ascii_uppercase).min(count(u8::is_ascii_lowercase)) * 6 >= run.len();
    has_both_cases && count(u8::is_ascii_digit) > 0 && changes_of_class(run) * 4 >= run.len()
}

/// How often the text changes between digits, lower case and upper case. The start of a capitalized word counts once.
fn changes_of_class(text: &str) -> usize {
    let is_change = |pair: &&[u8]| match **pair {
        [one, next] if one.is_ascii_alphanumeric() && next.is_ascii_alphanumeric() => {
            one.is_ascii_digit() != next.is_ascii_digit() || one.is_ascii_lowercase() && next.is_ascii_uppercase()
        }
        _ => false,
    };
    text.as_bytes().windows(2).filter(is_change).count()
}
