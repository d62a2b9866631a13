//! Figures over time as SVG, written by hand: a few lines of text that every browser shows.

use std::fmt::Write;

const WIDTH: f64 = 900.0;
/// Room for axes and legend.
const MARGIN: f64 = 60.0;
const COLOURS: [&str; 6] = ["#1f77b4", "#d62728", "#2ca02c", "#ff7f0e", "#9467bd", "#8c564b"];
/// A curve is drawn with no more points than that.
const POINTS: usize = 400;
const TICKS: u32 = 5;

/// One quantity over time.
pub(crate) struct Panel {
    pub(crate) title: &'static str,
    /// For each name, its points of time and value, in the order of time.
    pub(crate) series: Vec<Vec<(f64, f64)>>,
}

/// Panels one below the other, with a common legend and a common time axis in `unit`.
pub(crate) fn panels(title: &str, unit: &str, names: &[String], panels: &[Panel]) -> String {
    const PANEL: f64 = 250.0;
    const PLOT: f64 = 180.0;
    const PER_ROW: usize = 3;
    let top = MARGIN + 18.0 * names.len().div_ceil(PER_ROW) as f64;
    let mut out = header(title, top + PANEL * panels.len() as f64);
    let colour = |number: usize| COLOURS[number % COLOURS.len()];
    for (number, name) in names.iter().enumerate() {
        let (x, y) = (MARGIN + 260.0 * (number % PER_ROW) as f64, 50 + 18 * (number / PER_ROW));
        let _ = writeln!(out, "<text x=\"{x}\" y=\"{y}\" fill=\"{}\" font-size=\"15\">{name}</text>", colour(number));
    }
    let time_step = tick_step(panels.iter().flat_map(|panel| &panel.series).flatten().map(|(time, _)| *time));
    let x = |time: f64| MARGIN + time / (time_step * f64::from(TICKS)) * (WIDTH - 2.0 * MARGIN);
    for (row, Panel { title, series }) in panels.iter().enumerate() {
        let bottom = top + PANEL * row as f64 + 25.0 + PLOT;
        let step = tick_step(series.iter().flatten().map(|(_, value)| *value));
        let y = |value: f64| bottom - value / (step * f64::from(TICKS)) * PLOT;
        let _ = writeln!(out, "<text x=\"{MARGIN}\" y=\"{}\" fill=\"#555\">{title}</text>", bottom - PLOT - 14.0);
        for tick in (0..=TICKS).map(f64::from) {
            out += &grid_line(y(step * tick), step * tick);
            out += &x_label(x(time_step * tick), bottom, &format!("{:.0} {unit}", time_step * tick));
        }
        for (number, points) in series.iter().enumerate() {
            let drawn = points.iter().step_by(points.len().div_ceil(POINTS).max(1)).chain(points.last());
            let drawn = drawn.map(|(time, value)| format!("{:.1},{:.1} ", x(*time), y(*value)));
            // The first stays visible where another lies on top of it.
            let width = if number == 0 { 4 } else { 2 };
            out += &polyline(colour(number), width, &drawn.collect::<String>());
        }
    }
    out + "</svg>\n"
}

/// A whole distance between ticks, with one significant digit, at which the axis covers `values`.
fn tick_step(values: impl Iterator<Item = f64>) -> f64 {
    let least = values.fold(f64::from(TICKS), f64::max) / f64::from(TICKS);
    let unit = 10f64.powf(least.log10().floor());
    (least / unit).ceil() * unit
}

fn header(title: &str, height: f64) -> String {
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {height}\" font-family=\"sans-serif\" font-size=\"12\">\n\
         <rect width=\"100%\" height=\"100%\" fill=\"white\"/>\n<text x=\"{MARGIN}\" y=\"24\" font-size=\"17\">{title}</text>\n"
    )
}

fn grid_line(y: f64, value: f64) -> String {
    let (left, right) = (MARGIN - 6.0, WIDTH - MARGIN);
    format!(
        "<line x1=\"{MARGIN}\" x2=\"{right}\" y1=\"{y:.1}\" y2=\"{y:.1}\" stroke=\"#ddd\"/>\
         <text x=\"{left}\" y=\"{y:.1}\" text-anchor=\"end\">{value:.0}</text>\n"
    )
}

fn x_label(x: f64, axis: f64, text: &str) -> String {
    format!("<text x=\"{x:.1}\" y=\"{}\" text-anchor=\"middle\">{text}</text>\n", axis + 18.0)
}

fn polyline(colour: &str, width: u8, points: &str) -> String {
    format!("<polyline fill=\"none\" stroke=\"{colour}\" stroke-width=\"{width}\" points=\"{points}\"/>\n")
}
