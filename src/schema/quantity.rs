//! Parses resource quantities such as `500m` and `1536Mi`, and converts them to the canonical form that the API server
//! stores: an integer with the largest suffix that keeps it an integer.

/// The precision of the resource amounts of containers, Pods and quotas, as a power of ten.
pub(crate) const MILLI: i64 = -3;
/// The precision of all other quantities, as a power of ten.
pub(crate) const NANO: i64 = -9;

const INVALID_QUANTITY: &str =
    "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'";
const INVALID_SUFFIX: &str = "unable to parse quantity's suffix";

/// The decimal suffixes. The first is 10^[`NANO`], and each is a thousand times the one before.
const DECIMAL: [&str; 10] = ["n", "u", "m", "", "k", "M", "G", "T", "P", "E"];
/// The binary suffixes. The first is 1, and each is 1,024 times the one before.
const BINARY: [&str; 7] = ["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];

/// The multiplier that a suffix stands for. The canonical form keeps the kind of suffix if it can.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Unit {
    /// A power of ten, written as an SI suffix such as `k`.
    Decimal(i64),
    /// A power of ten, written as an exponent as in `1e3`.
    Exponent(i64),
    /// A binary suffix such as `Ki`. The value is the multiplier itself, a power of 1,024.
    Binary(u128),
}

/// Returns the canonical form of the quantity `text`, rounded away from zero to a multiple of 10^`precision`. It is
/// exact for numbers of up to 18 digits.
///
/// # Errors
/// `text` is not a quantity. The error is the API server's message.
pub(crate) fn canonical(text: &str, precision: i64) -> Result<String, &'static str> {
    let text = text.trim();
    let Parts { whole, number, places, unit } = parse(text)?;
    if number == 0 {
        return Ok("0".to_owned());
    }
    let sign = if text.starts_with('-') { "-" } else { "" };
    let magnitude = match unit {
        Unit::Binary(size) => {
            let (amount, exponent) = rounded(number.saturating_mul(size), -places, precision);
            format_binary(amount, exponent)
        }
        Unit::Decimal(power) | Unit::Exponent(power) => {
            let exponent = power.saturating_sub(places);
            let has_whole_part = whole.bytes().any(|digit| digit != b'0');
            if has_whole_part && !number.is_multiple_of(1000) && exponent % 3 == 0 && exponent >= precision {
                // The API server assumes that such a string is canonical and stores it unchanged, even though some,
                // such as `1.250` and `+1`, are not.
                return Ok(text.to_owned());
            }
            let (amount, exponent) = rounded(number, exponent, precision);
            format_decimal(amount, exponent, matches!(unit, Unit::Decimal(_)))
        }
    };
    Ok(format!("{sign}{magnitude}"))
}

/// Returns the amount in thousandths, rounded away from zero and saturating at the range of `i128`. Returns `None` if
/// `text` is not a quantity.
pub(crate) fn milli(text: &str) -> Option<i128> {
    let Parts { number, places, unit, .. } = parse(text.trim()).ok()?;
    let (amount, exponent) = match unit {
        Unit::Binary(size) => rounded(number.saturating_mul(size), -places, MILLI),
        Unit::Decimal(power) | Unit::Exponent(power) => rounded(number, power.saturating_sub(places), MILLI),
    };
    let amount = i128::try_from(amount.saturating_mul(ten_to(exponent - MILLI))).unwrap_or(i128::MAX);
    Some(if text.trim().starts_with('-') { -amount } else { amount })
}

/// A parsed quantity, without its sign.
struct Parts<'a> {
    /// The digits before the point.
    whole: &'a str,
    /// All digits as one integer, ignoring the decimal point.
    number: u128,
    /// The number of digits after the decimal point.
    places: i64,
    unit: Unit,
}

fn parse(text: &str) -> Result<Parts<'_>, &'static str> {
    let (whole, rest) = split_digits(text.strip_prefix(['+', '-']).unwrap_or(text));
    let (fraction, suffix) = rest.strip_prefix('.').map_or(("", rest), split_digits);
    if text.is_empty() || !matches_suffix_pattern(suffix) {
        return Err(INVALID_QUANTITY);
    }
    let unit = unit(suffix).ok_or(INVALID_SUFFIX)?;
    let digits = whole.bytes().chain(fraction.bytes()).map(|digit| u128::from(digit.saturating_sub(b'0')));
    let number = digits.fold(0_u128, |number, digit| number.saturating_mul(10).saturating_add(digit));
    Ok(Parts { whole, number, places: i64::try_from(fraction.len()).unwrap_or(i64::MAX), unit })
}

/// Splits `text` into its leading digits and the rest.
fn split_digits(text: &str) -> (&str, &str) {
    let rest = text.trim_start_matches(|c: char| c.is_ascii_digit());
    (text.strip_suffix(rest).unwrap_or_default(), rest)
}

/// Whether `suffix` matches the API server's pattern: letters that occur in suffixes, followed by an optional number.
fn matches_suffix_pattern(suffix: &str) -> bool {
    let number = suffix.trim_start_matches(|c| "eEinumkKMGTP".contains(c));
    split_digits(number.strip_prefix(['+', '-']).unwrap_or(number)).1.is_empty()
}

fn unit(suffix: &str) -> Option<Unit> {
    if let Some((_, power)) = DECIMAL.iter().zip((NANO..).step_by(3)).find(|(name, _)| **name == suffix) {
        return Some(Unit::Decimal(power));
    }
    if let Some((_, bits)) = BINARY.iter().zip((0..).step_by(10)).find(|(name, _)| **name == suffix) {
        return Some(Unit::Binary(1 << bits));
    }
    let power: i32 = suffix.strip_prefix(['e', 'E'])?.parse().ok()?;
    Some(Unit::Exponent(power.into()))
}

/// Rounds `amount` × 10^`exponent` up to a multiple of 10^`precision`. Returns the new amount and exponent.
fn rounded(amount: u128, exponent: i64, precision: i64) -> (u128, i64) {
    (amount.div_ceil(ten_to(precision.saturating_sub(exponent))), exponent.max(precision))
}

/// Returns 10^`exponent`, saturating at `u128::MAX`. A negative `exponent` counts as zero.
fn ten_to(exponent: i64) -> u128 {
    10_u128.saturating_pow(u32::try_from(exponent.max(0)).unwrap_or(u32::MAX))
}

/// Formats `amount` × 10^`exponent` with a binary suffix, or in decimal if it is below 1,024 or not an integer. The
/// value is capped at `i64::MAX`. `amount` must not be zero, and `exponent` must not be positive.
fn format_binary(amount: u128, exponent: i64) -> String {
    let one = ten_to(-exponent);
    let mut whole = amount / one;
    if whole >= i64::MAX.unsigned_abs().into() {
        return i64::MAX.to_string();
    }
    if whole < 1024 || !amount.is_multiple_of(one) {
        return format_decimal(amount, exponent, true);
    }
    let mut unit = 0;
    while whole.is_multiple_of(1024) {
        whole /= 1024;
        unit += 1;
    }
    format!("{whole}{}", BINARY.get(unit).copied().unwrap_or_default())
}

/// Formats `amount` × 10^`exponent` with an SI suffix if `use_suffix` is set and one exists, and otherwise with an
/// exponent. `amount` must not be zero.
fn format_decimal(mut amount: u128, mut exponent: i64, use_suffix: bool) -> String {
    while amount.is_multiple_of(10) {
        amount /= 10;
        exponent += 1;
    }
    while exponent % 3 != 0 {
        amount = amount.saturating_mul(10);
        exponent -= 1;
    }
    let name = usize::try_from((exponent - NANO) / 3).ok().and_then(|index| DECIMAL.get(index));
    match name.filter(|_| use_suffix || exponent == 0) {
        Some(name) => format!("{amount}{name}"),
        None => format!("{amount}e{exponent}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimal_quantities_are_canonicalized() {
        for (text, expected) in [
            ("1", "1"),
            ("1000m", "1"),
            ("0.5", "500m"),
            (".5", "500m"),
            ("1.5", "1500m"),
            ("1.0", "1"),
            ("0", "0"),
            ("-0.0Gi", "0"),
            (" 5 ", "5"),
            ("5000", "5k"),
            ("100000", "100k"),
            ("1024", "1024"),
            ("1500M", "1500M"),
            ("-2000", "-2k"),
            ("1000E", "1e21"),
        ] {
            assert_eq!(canonical(text, MILLI).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn binary_suffixes_are_kept_if_the_amount_is_a_whole_number() {
        for (text, expected) in [
            ("128Mi", "128Mi"),
            ("1024Mi", "1Gi"),
            ("1000Ki", "1000Ki"),
            ("1.5Gi", "1536Mi"),
            ("0.5Ki", "512"),
            ("0.1Gi", "107374182400m"),
            ("-0.3Gi", "-322122547200m"),
            ("1.5Ei", "1536Pi"),
            ("8Ei", "9223372036854775807"),
            ("-9000Ei", "-9223372036854775807"),
        ] {
            assert_eq!(canonical(text, MILLI).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn amounts_are_counted_in_thousandths() {
        let amounts = ["256m", "0.5", "-1.5Ki", "1e3", "1n", "0e99", "1e99", "1MB"].map(milli);
        let expected = [256, 500, -1_536_000, 1_000_000, 1, 0, i128::MAX].map(Some);
        assert_eq!((&amounts[..7], amounts[7]), (&expected[..], None));
    }

    #[test]
    fn exponents_stay_exponents() {
        for (text, expected) in
            [("1e3", "1e3"), ("10e2", "1e3"), ("1.5e3", "1500"), ("1e22", "10e21"), ("2e-4", "1e-3")]
        {
            assert_eq!(canonical(text, MILLI).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn amounts_below_the_precision_are_rounded_away_from_zero() {
        for (text, milli, nano) in [
            ("0.1m", "1m", "100u"),
            ("1n", "1m", "1n"),
            ("0.1n", "1m", "1n"),
            ("-0.1m", "-1m", "-100u"),
            ("0.0001Gi", "107374183m", "107374182400u"),
            ("1e-2147483648", "1e-3", "1e-9"),
        ] {
            assert_eq!(canonical(text, MILLI).as_deref(), Ok(milli), "{text}");
            assert_eq!(canonical(text, NANO).as_deref(), Ok(nano), "{text}");
        }
    }

    #[test]
    fn strings_that_the_api_server_assumes_canonical_are_unchanged() {
        for text in ["1.250", "+1", "05", "1.G", "1E3", "1e+3"] {
            assert_eq!(canonical(text, MILLI).as_deref(), Ok(text));
        }
    }

    #[test]
    fn canonicalization_is_idempotent() {
        for text in ["0.1", "0.1Gi", "1536Mi", "1e4", "0.0001Ti", "12345678", "1000E", "8Ei"] {
            let stored = canonical(text, MILLI).unwrap();
            assert_eq!(canonical(&stored, MILLI).as_ref(), Ok(&stored), "{text}");
        }
    }

    #[test]
    fn invalid_quantities_are_rejected_with_the_api_servers_message() {
        for text in ["", " ", "512MB", "512Mb", "1.2.3", "a", "1 Gi", "1e1.5", "1,5", "1µ"] {
            assert_eq!(canonical(text, MILLI), Err(INVALID_QUANTITY), "{text}");
        }
        for text in ["1K", "1ki", "--1", "1i", "1e", "1mm", "1M5", "1e99999999999"] {
            assert_eq!(canonical(text, MILLI), Err(INVALID_SUFFIX), "{text}");
        }
    }

    #[test]
    fn huge_numbers_and_exponents_do_not_overflow() {
        let nines = "9".repeat(60);
        for unit in ["", "n", "E", "Ei", "e2147483647", "e-2147483648"] {
            for text in [format!("{nines}{unit}"), format!("0.{nines}{unit}"), format!("{nines}0{unit}")] {
                assert!(canonical(&text, NANO).is_ok(), "{text}");
            }
        }
    }
}
