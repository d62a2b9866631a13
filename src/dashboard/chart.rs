//! Computes the overview's chart of how many runs start in each minute of the next 24 hours. `templates/chart.html`
//! draws it as SVG.

use std::cmp::Reverse;

use chrono::{DurationRound, TimeDelta, Timelike};

use super::html::Times;
use crate::model::WallTime;

pub(super) const MINUTES: usize = 24 * 60;
const PEAKS: usize = 5;

pub(super) struct Chart {
    /// The value at the top of the y axis. It is even, so that the middle grid line has a whole number.
    pub(super) top: u32,
    pub(super) total: u64,
    /// An SVG path with one vertical line per minute, in a box of [`MINUTES`] by `top`.
    pub(super) path: String,
    /// The labels of the x axis, one at each even hour of local time.
    pub(super) ticks: Vec<Point>,
    /// The minutes with the most starts. Among equal ones, the earliest come first.
    pub(super) peaks: Vec<Point>,
}

/// One minute of the chart.
#[derive(Clone, Copy)]
pub(super) struct Point {
    index: u32,
    pub(super) at: WallTime,
    pub(super) count: u32,
}

impl Chart {
    /// `counts` has the number of starts in each minute, beginning with the current one.
    pub(super) fn new(counts: &[u32], times: Times) -> Self {
        let first = times.now.duration_trunc(TimeDelta::minutes(1)).unwrap_or(times.now);
        let point = |(index, &count): (u32, _)| Point { index, at: first + TimeDelta::minutes(index.into()), count };
        let points = (0..).zip(counts).map(point);
        let top = axis_top(counts.iter().copied().max().unwrap_or_default());
        let is_tick = |point: &Point| times.civil(&point.at).num_seconds_from_midnight().is_multiple_of(2 * 3600);
        let ticks = points.clone().filter(is_tick).collect();
        let mut peaks: Vec<_> = points.filter(|point| point.count > 0).collect();
        // A minimum height of 2 % keeps a single start visible beside a peak of thousands.
        let path = peaks.iter().map(|point| format!("M{} {top}v-{}", point.index, point.count.max(top / 50))).collect();
        peaks.sort_by_key(|point| Reverse(point.count));
        peaks.truncate(PEAKS);
        Self { top, total: counts.iter().copied().map(u64::from).sum(), path, ticks, peaks }
    }

    /// The y position and the value of each horizontal grid line.
    pub(super) fn grid(&self) -> [(&str, u32); 3] {
        [("0%", self.top), ("50%", self.top / 2), ("100%", 0)]
    }

    pub(super) fn y(&self, point: &Point) -> String {
        format!("{:.2}%", 100.0 - 100.0 * f64::from(point.count) / f64::from(self.top))
    }
}

impl Point {
    pub(super) fn x(&self) -> String {
        format!("{:.2}%", 100.0 * f64::from(self.index) / MINUTES as f64)
    }
}

/// Rounds `highest` up to a round, even number.
fn axis_top(highest: u32) -> u32 {
    let step = 10_u32.pow((highest / 2).max(1).ilog10()).max(2);
    highest.max(1).next_multiple_of(step)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::Zone;

    fn times(now: &str, zone: &str) -> Times {
        Times { now: now.parse().unwrap(), zone: Zone::load(zone, Zone::UTC).unwrap() }
    }

    #[test]
    fn the_axis_ends_at_a_round_even_number() {
        assert_eq!([0, 1, 7, 11, 21, 101, 20_000].map(axis_top), [2, 2, 8, 12, 30, 110, 20_000]);
    }

    #[test]
    fn peaks_are_ordered_by_count_and_then_by_time() {
        let chart = Chart::new(&[1, 0, 3, 1], times("2026-03-01T10:00:30Z", "UTC"));
        let peaks: Vec<_> = chart.peaks.iter().map(|peak| peak.at.time().to_string()).collect();
        assert_eq!(peaks, ["10:02:00", "10:00:00", "10:03:00"]);
        assert_eq!((chart.total, &*chart.path), (5, "M0 4v-1M2 4v-3M3 4v-1"));
    }

    #[test]
    fn ticks_follow_the_local_clock() {
        let ticks = |zone| {
            let chart = Chart::new(&[0; 240], times("2026-03-28T23:00:00Z", zone));
            chart.ticks.iter().map(|tick| tick.index).collect::<Vec<_>>()
        };
        assert_eq!(ticks("Europe/Berlin"), [0, 180], "02:00 does not exist in that night");
        assert_eq!(ticks("Asia/Kolkata"), [90, 210]);
    }
}
