//! The chart of the past 30 days.

use crate::query::{DayResults, PastDays, Results};

/// In percent of the chart. One failure among thousands of runs must stay visible.
const LEAST_HEIGHT: f64 = 8.0;

pub(super) struct DayChart {
    pub(super) total: Results,
    pub(super) bars: Vec<DayBar>,
    /// The runs of the busiest day.
    pub(super) top: u64,
    /// What it leaves out.
    pub(super) note: Option<String>,
}

/// In percent of the chart.
pub(super) struct DayBar {
    pub(super) day: DayResults,
    pub(super) x: f64,
    pub(super) width: f64,
    /// The tone, the top and the height of each.
    pub(super) parts: Vec<(&'static str, f64, f64)>,
}

impl DayChart {
    /// `None` if no run counts.
    pub(super) fn new(past: &PastDays, note: Option<String>) -> Option<Self> {
        let top = past.days.iter().map(|day| day.results.runs()).max().filter(|top| *top > 0)?;
        let slot = 100.0 / past.days.len() as f64;
        let bar = |(index, day): (usize, &DayResults)| {
            let Results { succeeded, failed, missed, .. } = day.results;
            let counts = [("bad", failed), ("warn", missed), ("good", succeeded)].into_iter().filter(|it| it.1 > 0);
            let heights = counts.map(|(tone, count)| (tone, (100.0 * count as f64 / top as f64).max(LEAST_HEIGHT)));
            let scale = 100.0 / heights.clone().map(|it| it.1).sum::<f64>().max(100.0);
            let parts = heights.scan(100.0, |y, (tone, height)| {
                *y -= height * scale;
                Some((tone, f64::max(*y, 0.0), height * scale))
            });
            DayBar { day: *day, x: slot * (index as f64 + 0.12), width: slot * 0.76, parts: parts.collect() }
        };
        Some(Self { total: past.total, bars: past.days.iter().enumerate().map(bar).collect(), top, note })
    }
}
