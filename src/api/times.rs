//! The compact form in which the run history stores a list of [`Series`].
//!
//! It is Base64 without padding, of signed LEB128 numbers. The first is the unit in seconds, 60 or 1. Each series adds
//! its distance from the end of the one before it, or from 1970, then its length, and then its number of times.

use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine};
use chrono::Datelike;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::model::{Series, TimeSet, WallTime};

#[derive(Default)]
pub(super) struct CompactSeries(pub(super) Vec<Series>);

impl CompactSeries {
    pub(super) fn of(set: &TimeSet) -> Self {
        Self(set.series().to_vec())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// `None` if the series are inconsistent or exceed the limits.
    pub(super) fn into_set(self) -> Option<TimeSet> {
        TimeSet::from_series(self.0)
    }

    pub(super) fn text(&self) -> String {
        let mut bounds = self.0.iter().flat_map(|series| [series.first, series.last]);
        let unit_s = if bounds.all(|at| at.timestamp() % 60 == 0) { 60 } else { 1 };
        let (mut numbers, mut end) = (vec![unit_s], 0);
        for series in &self.0 {
            let [first, last] = [series.first, series.last].map(|at| at.timestamp() / unit_s);
            numbers.extend([first - end, last - first, series.count.into()]);
            end = last;
        }
        let mut bytes = Vec::new();
        for number in numbers {
            // Writing to a vector cannot fail.
            _ = leb128::write::signed(&mut bytes, number);
        }
        BASE64_STANDARD_NO_PAD.encode(bytes)
    }

    fn parse(text: &str) -> Option<Self> {
        let bytes = BASE64_STANDARD_NO_PAD.decode(text).ok()?;
        let (mut rest, mut numbers) = (&bytes[..], Vec::new());
        while !rest.is_empty() {
            numbers.push(leb128::read::signed(&mut rest).ok()?);
        }
        let (unit_s, numbers) = numbers.split_first()?;
        let (triples, []) = numbers.as_chunks() else { return None };
        let time = |units: i64| {
            let time = WallTime::from_timestamp(units.checked_mul(*unit_s)?, 0)?;
            // The other fields, to which these times can move, are RFC 3339.
            (0..=9999).contains(&time.year()).then_some(time)
        };
        let (mut series, mut end) = (Vec::new(), 0_i64);
        for &[distance, length, count] in triples {
            let first = end.checked_add(distance)?;
            end = first.checked_add(length)?;
            series.push(Series { first: time(first)?, last: time(end)?, count: count.try_into().ok()? });
        }
        Some(Self(series))
    }
}

impl Serialize for CompactSeries {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.text())
    }
}

impl<'de> Deserialize<'de> for CompactSeries {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::parse(&String::deserialize(deserializer)?).ok_or_else(|| D::Error::custom("invalid series of times"))
    }
}
