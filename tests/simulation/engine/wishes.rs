//! Reads the seeds and the length of a run from the environment.
//!
//! An invalid value is an error that names the variable and what it accepts. None is ignored, and none leads to an
//! empty run.

use std::ffi::OsStr;
use std::fmt;
use std::ops::{Range, RangeInclusive};

/// Seeds that are run where none are wished for, for so many hours where none are wished for either.
const FIXED: Range<u64> = 0..8;
const FIXED_HOURS: u64 = 2;
/// Hours of seeds that are wished for.
const HOURS: u64 = 24;
/// A month at most: an hour of a large seed leaves some thousand entries in memory, and a seed must come to an end.
const POSSIBLE_HOURS: RangeInclusive<u64> = 1..=744;

/// What to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Wish {
    pub(crate) seeds: Seeds,
    /// Hours of virtual time with troubles.
    pub(crate) hours: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Seeds {
    /// `SIM_SEEDS`; never empty.
    Wished(Range<u64>),
    /// The fixed ones.
    Usual(Range<u64>),
}

impl Wish {
    /// Reads the texts of `SIM_SEEDS` and `SIM_HOURS`.
    ///
    /// # Errors
    /// A text that is not understood, or that asks for nothing or for more than is possible, as a sentence.
    pub(crate) fn parse(seeds: Option<&OsStr>, hours: Option<&OsStr>) -> Result<Self, String> {
        let seeds = seeds.map(parse_seeds).transpose()?;
        let hours = hours.map(parse_hours).transpose()?;
        let usual_hours = if seeds.is_some() { HOURS } else { FIXED_HOURS };
        let seeds = seeds.map_or(Seeds::Usual(FIXED), Seeds::Wished);
        Ok(Self { seeds, hours: hours.unwrap_or(usual_hours) })
    }
}

impl Seeds {
    pub(crate) fn iter(&self) -> Range<u64> {
        let (Self::Wished(range) | Self::Usual(range)) = self;
        range.clone()
    }
}

impl fmt::Display for Seeds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.iter())
    }
}

fn parse_seeds(text: &OsStr) -> Result<Range<u64>, String> {
    let range = || {
        let (from, to) = text.to_str()?.split_once("..")?;
        let range = from.parse().ok()?..to.parse().ok()?;
        (!range.is_empty()).then_some(range)
    };
    range().ok_or_else(|| {
        format!("SIM_SEEDS={} is not A..B, two whole numbers with A below B: {{A, …, B-1}}", text.display())
    })
}

fn parse_hours(text: &OsStr) -> Result<u64, String> {
    let hours = text.to_str().and_then(|text| text.parse().ok()).filter(|hours| POSSIBLE_HOURS.contains(hours));
    let (least, most) = POSSIBLE_HOURS.into_inner();
    hours.ok_or_else(|| format!("SIM_HOURS={} is not a whole number of hours from {least} to {most}", text.display()))
}

#[test]
fn seeds_and_hours_come_from_the_environment() {
    let parse = |seeds: Option<&str>, hours: Option<&str>| {
        let wish = Wish::parse(seeds.map(OsStr::new), hours.map(OsStr::new)).unwrap();
        (wish.seeds.iter().collect::<Vec<_>>(), wish.hours)
    };
    assert_eq!(parse(Some("3..5"), Some("6")), (vec![3, 4], 6));
    assert_eq!(parse(Some("3..5"), None), (vec![3, 4], 24));
    assert_eq!(parse(Some("3..4"), Some("744")), (vec![3], 744));
    assert_eq!(parse(None, None), ((0..8).collect(), 2));
    assert_eq!(parse(None, Some("7")), ((0..8).collect(), 7));
}

#[test]
fn an_invalid_variable_is_reported_with_the_values_that_it_accepts() {
    for text in ["", "5", "..", "5..", "..5", "5..5", "10..5", "-1..5", "a..b", "1..=5", "0..99999999999999999999"] {
        let said = Wish::parse(Some(OsStr::new(text)), None).unwrap_err();
        assert!(said.starts_with(&format!("SIM_SEEDS={text} is not A..B")), "{said}");
    }
    for text in ["", "0", "-1", "1.5", "24h", "745", "18446744073709551615", "99999999999999999999"] {
        for seeds in [None, Some(OsStr::new("0..1"))] {
            let said = Wish::parse(seeds, Some(OsStr::new(text))).unwrap_err();
            assert_eq!(said, format!("SIM_HOURS={text} is not a whole number of hours from 1 to 744"));
        }
    }
}
