//! Quantities (`500m`, `1536Mi`) in the one text that the API server keeps of each: a whole number with the largest unit that
//! leaves it whole.

/// The finest part that is kept of what containers, Pods and quotas may use, as a power of ten.
pub(crate) const MILLI: i64 = -3;
/// The finest part that is kept of other quantities.
pub(crate) const NANO: i64 = -9;

const NO_QUANTITY: &str = "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'";
const NO_UNIT: &str = "unable to parse quantity's suffix";

/// Each a thousand times the one before; the first is 10^[`NANO`].
const DECIMAL: [&str; 10] = ["n", "u", "m", "", "k", "M", "G", "T", "P", "E"];
/// Each 1,024 times the one before; the first is one.
const BINARY: [&str; 7] = ["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];

/// What a number counts. The text that is kept has a unit of the same sort, if it can.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Unit {
    /// A power of ten by its name.
    Decimal(i64),
    /// A power of ten in digits, as in `1e3`.
    Exponent(i64),
    /// So many, a power of 1,024.
    Binary(u128),
}

/// The text that the server keeps of the quantity `text`. Parts finer than `finest` are rounded up, away from zero. Exact for
/// numbers of up to 18 digits.
///
/// # Errors
/// What is wrong with a text that is no quantity, in the server's words.
pub(crate) fn canonical(text: &str, finest: i64) -> Result<String, &'static str> {
    let text = text.trim();
    let Parts { whole, number, places, unit } = parse(text)?;
    if number == 0 {
        return Ok("0".to_owned());
    }
    let sign = if text.starts_with('-') { "-" } else { "" };
    let told = match unit {
        Unit::Binary(size) => {
            let (amount, exponent) = rounded(number.saturating_mul(size), -places, finest);
            in_binary(amount, exponent)
        }
        Unit::Decimal(power) | Unit::Exponent(power) => {
            let exponent = power.saturating_sub(places);
            let begins = whole.bytes().any(|digit| digit != b'0');
            if begins && !number.is_multiple_of(1000) && exponent % 3 == 0 && exponent >= finest {
                // The server takes all these for texts of its own, though `1.250` and `+1` are not.
                return Ok(text.to_owned());
            }
            let (amount, exponent) = rounded(number, exponent, finest);
            in_decimal(amount, exponent, matches!(unit, Unit::Decimal(_)))
        }
    };
    Ok(format!("{sign}{told}"))
}

/// The amount in thousandths, rounded away from zero and at most what an `i128` holds. `None` if it is no quantity.
pub(crate) fn milli(text: &str) -> Option<i128> {
    let Parts { number, places, unit, .. } = parse(text.trim()).ok()?;
    let (amount, exponent) = match unit {
        Unit::Binary(size) => rounded(number.saturating_mul(size), -places, MILLI),
        Unit::Decimal(power) | Unit::Exponent(power) => rounded(number, power.saturating_sub(places), MILLI),
    };
    let amount = i128::try_from(amount.saturating_mul(ten_to(exponent - MILLI))).unwrap_or(i128::MAX);
    Some(if text.trim().starts_with('-') { -amount } else { amount })
}

struct Parts<'a> {
    /// The digits before the point.
    whole: &'a str,
    /// All digits, of which `places` follow the point.
    number: u128,
    places: i64,
    unit: Unit,
}

fn parse(text: &str) -> Result<Parts<'_>, &'static str> {
    let (whole, rest) = split_digits(text.strip_prefix(['+', '-']).unwrap_or(text));
    let (fraction, suffix) = rest.strip_prefix('.').map_or(("", rest), split_digits);
    if text.is_empty() || !has_form_of_unit(suffix) {
        return Err(NO_QUANTITY);
    }
    let unit = unit(suffix).ok_or(NO_UNIT)?;
    let digits = whole.bytes().chain(fraction.bytes()).map(|digit| u128::from(digit.saturating_sub(b'0')));
    let number = digits.fold(0_u128, |number, digit| number.saturating_mul(10).saturating_add(digit));
    Ok(Parts { whole, number, places: i64::try_from(fraction.len()).unwrap_or(i64::MAX), unit })
}

/// The digits that `text` begins with, and the rest.
fn split_digits(text: &str) -> (&str, &str) {
    let rest = text.trim_start_matches(|c: char| c.is_ascii_digit());
    (text.strip_suffix(rest).unwrap_or_default(), rest)
}

/// Whether `suffix` is letters of units and then at most a number.
fn has_form_of_unit(suffix: &str) -> bool {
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

/// `amount` times 10^`exponent` with an exponent of at least `finest`.
fn rounded(amount: u128, exponent: i64, finest: i64) -> (u128, i64) {
    (amount.div_ceil(ten_to(finest.saturating_sub(exponent))), exponent.max(finest))
}

/// 1 where `exponent` is not above zero, and the greatest number in the place of greater ones.
fn ten_to(exponent: i64) -> u128 {
    10_u128.saturating_pow(u32::try_from(exponent.max(0)).unwrap_or(u32::MAX))
}

/// `amount` times 10^`exponent`, which is neither zero nor above one; at most what an `i64` holds.
fn in_binary(amount: u128, exponent: i64) -> String {
    let one = ten_to(-exponent);
    let mut whole = amount / one;
    if whole >= i64::MAX.unsigned_abs().into() {
        return i64::MAX.to_string();
    }
    if whole < 1024 || !amount.is_multiple_of(one) {
        return in_decimal(amount, exponent, true);
    }
    let mut unit = 0;
    while whole.is_multiple_of(1024) {
        whole /= 1024;
        unit += 1;
    }
    format!("{whole}{}", BINARY.get(unit).copied().unwrap_or_default())
}

/// `amount` times 10^`exponent`, which is not zero. The unit has its name if `named` and there is one.
fn in_decimal(mut amount: u128, mut exponent: i64, named: bool) -> String {
    while amount.is_multiple_of(10) {
        amount /= 10;
        exponent += 1;
    }
    while exponent % 3 != 0 {
        amount = amount.saturating_mul(10);
        exponent -= 1;
    }
    let name = usize::try_from((exponent - NANO) / 3).ok().and_then(|at| DECIMAL.get(at));
    match name.filter(|_| named || exponent == 0) {
        Some(name) => format!("{amount}{name}"),
        None => format!("{amount}e{exponent}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_way_to_write_an_amount_becomes_one() {
        for (text, kept) in [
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
            assert_eq!(canonical(text, MILLI).as_deref(), Ok(kept), "{text}");
        }
    }

    #[test]
    fn binary_units_stay_binary_where_they_count_a_whole_number() {
        for (text, kept) in [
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
            assert_eq!(canonical(text, MILLI).as_deref(), Ok(kept), "{text}");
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
        for (text, kept) in [("1e3", "1e3"), ("10e2", "1e3"), ("1.5e3", "1500"), ("1e22", "10e21"), ("2e-4", "1e-3")] {
            assert_eq!(canonical(text, MILLI).as_deref(), Ok(kept), "{text}");
        }
    }

    #[test]
    fn what_is_too_fine_is_rounded_up() {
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
    fn some_texts_that_are_no_shorter_stay_as_they_were_written() {
        for text in ["1.250", "+1", "05", "1.G", "1E3", "1e+3"] {
            assert_eq!(canonical(text, MILLI).as_deref(), Ok(text));
        }
    }

    #[test]
    fn what_is_kept_stays() {
        for text in ["0.1", "0.1Gi", "1536Mi", "1e4", "0.0001Ti", "12345678", "1000E", "8Ei"] {
            let kept = canonical(text, MILLI).unwrap();
            assert_eq!(canonical(&kept, MILLI).as_ref(), Ok(&kept), "{text}");
        }
    }

    #[test]
    fn other_texts_are_refused_in_the_words_of_the_server() {
        for text in ["", " ", "512MB", "512Mb", "1.2.3", "a", "1 Gi", "1e1.5", "1,5", "1µ"] {
            assert_eq!(canonical(text, MILLI), Err(NO_QUANTITY), "{text}");
        }
        for text in ["1K", "1ki", "--1", "1i", "1e", "1mm", "1M5", "1e99999999999"] {
            assert_eq!(canonical(text, MILLI), Err(NO_UNIT), "{text}");
        }
    }

    #[test]
    fn numbers_beyond_all_bounds_are_read_without_harm() {
        let nines = "9".repeat(60);
        for unit in ["", "n", "E", "Ei", "e2147483647", "e-2147483648"] {
            for text in [format!("{nines}{unit}"), format!("0.{nines}{unit}"), format!("{nines}0{unit}")] {
                assert!(canonical(&text, NANO).is_ok(), "{text}");
            }
        }
    }
}
