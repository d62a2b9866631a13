//! Computes the stacked bar chart of succeeded, failed and missed runs on each of the past 30 days.
//! `templates/days.html` draws it as SVG.

use crate::query::{DayResults, PastDays, Results};

/// The minimum height of a part of a bar, in percent of the chart. It keeps one failure among thousands of runs
/// visible.
const MIN_HEIGHT: f64 = 8.0;

pub(super) struct DayChart {
    pub(super) total: Results,
    pub(super) bars: Vec<DayBar>,
    /// The number of runs on the busiest day, which is the top of the y axis.
    pub(super) top: u64,
    /// A note for the legend, if the chart covers only some of the CronJobs.
    pub(super) note: Option<String>,
}

/// The bar of one day. Positions and sizes are in percent of the chart.
pub(super) struct DayBar {
    pub(super) day: DayResults,
    pub(super) x: f64,
    pub(super) width: f64,
    /// The CSS class, the y position and the height of each stacked part.
    pub(super) parts: Vec<(&'static str, f64, f64)>,
}

impl DayChart {
    /// Returns `None` if no day has a run.
    pub(super) fn new(past: &PastDays, note: Option<String>) -> Option<Self> {
        let top = past.days.iter().map(|day| day.results.runs()).max().filter(|top| *top > 0)?;
        let slot = 100.0 / past.days.len() as f64;
        let bar = |(index, day): (usize, &DayResults)| {
            let Results { succeeded, failed, missed, .. } = day.results;
            let counts =
                [("bad", failed), ("warn", missed), ("good", succeeded)].into_iter().filter(|(_, count)| *count > 0);
            let heights = counts.map(|(tone, count)| (tone, (100.0 * count as f64 / top as f64).max(MIN_HEIGHT)));
            // The minimum heights can make a bar taller than the chart. It is then scaled down to fit.
            let scale = 100.0 / heights.clone().map(|(_, height)| height).sum::<f64>().max(100.0);
            let parts = heights.scan(100.0, |y, (tone, height)| {
                *y -= height * scale;
                Some((tone, f64::max(*y, 0.0), height * scale))
            });
            DayBar { day: *day, x: slot * (index as f64 + 0.12), width: slot * 0.76, parts: parts.collect() }
        };
        Some(Self { total: past.total, bars: past.days.iter().enumerate().map(bar).collect(), top, note })
    }
}
