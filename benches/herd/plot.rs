//! Figures over time as SVG, written by hand: a few lines of text that every browser shows.

use std::fmt::Write;

use super::figures::number;
use super::report::Curve;

const WIDTH: f64 = 900.0;
const HEIGHT: f64 = 480.0;
/// Room for axes and legend.
const MARGIN: f64 = 60.0;
const COLOURS: [&str; 7] = ["#7f7f7f", "#1f77b4", "#d62728", "#2ca02c", "#ff7f0e", "#9467bd", "#8c564b"];
/// A curve is drawn with no more points than that.
const POINTS: usize = 400;
const TICKS: u32 = 5;

/// How many of each curve had come by which time.
pub(crate) fn svg(title: &str, curves: &[Curve]) -> String {
    let end = curves.iter().filter_map(|curve| curve.at_s.last()).fold(1e-3, |a: f64, b| a.max(*b));
    let most = curves.iter().map(|curve| curve.at_s.len()).max().unwrap_or(1).max(1) as f64;
    let x = |at: f64| MARGIN + at.max(0.0) / end * (WIDTH - 2.0 * MARGIN);
    let y = |count: f64| HEIGHT - MARGIN - count / most * (HEIGHT - 2.0 * MARGIN);
    let (title, setup) = title.split_once("; ").unwrap_or((title, ""));
    let mut out = header(title, setup, HEIGHT);
    for tick in 0..=TICKS {
        let share = f64::from(tick) / f64::from(TICKS);
        let (at, count) = (end * share, most * share);
        out += &grid_line(y(count), count);
        out += &x_label(x(at), HEIGHT - MARGIN, &format!("{} s", number(at)));
    }
    for (number, curve) in curves.iter().enumerate() {
        let colour = COLOURS[number % COLOURS.len()];
        out += &polyline(colour, 2, &points(curve, x, y));
        // Writing to a String cannot fail.
        let _ = writeln!(
            out,
            "<text x=\"{}\" y=\"{}\" fill=\"{colour}\" font-size=\"15\">{}</text>",
            WIDTH - MARGIN - 200.0,
            HEIGHT - MARGIN - 14.0 - 18.0 * number as f64,
            curve.name,
        );
    }
    out + "</svg>\n"
}

fn points(curve: &Curve, x: impl Fn(f64) -> f64, y: impl Fn(f64) -> f64) -> String {
    let count = curve.at_s.len();
    let step = count.div_ceil(POINTS).max(1);
    let places = (0..count).step_by(step).chain(count.checked_sub(1));
    places.map(|at| format!("{:.1},{:.1} ", x(curve.at_s[at]), y((at + 1) as f64))).collect()
}

/// One quantity by minute.
pub(crate) struct Panel {
    pub(crate) title: &'static str,
    /// One for each name, from minute 1 on.
    pub(crate) series: Vec<Vec<f64>>,
}

/// Panels one below the other, with a common legend.
pub(crate) fn panels(title: &str, names: &[String], panels: &[Panel]) -> String {
    const PANEL: f64 = 250.0;
    const PLOT: f64 = 180.0;
    const PER_ROW: usize = 3;
    let top = MARGIN + 18.0 * names.len().div_ceil(PER_ROW) as f64;
    let mut out = header(title, "", top + PANEL * panels.len() as f64);
    let colour = |number: usize| COLOURS[(number + 1) % COLOURS.len()];
    for (number, name) in names.iter().enumerate() {
        let (x, y) = (MARGIN + 260.0 * (number % PER_ROW) as f64, 50 + 18 * (number / PER_ROW));
        let _ = writeln!(out, "<text x=\"{x}\" y=\"{y}\" fill=\"{}\" font-size=\"15\">{name}</text>", colour(number));
    }
    for (row, Panel { title, series }) in panels.iter().enumerate() {
        let bottom = top + PANEL * row as f64 + 25.0 + PLOT;
        let minutes = series.iter().map(Vec::len).max().unwrap_or_default().max(2);
        let most = series.iter().flatten().fold(f64::from(TICKS), |a, b| a.max(*b)) / f64::from(TICKS);
        let unit = 10f64.powf(most.log10().floor());
        let step = (most / unit).ceil() * unit;
        let x = |at: usize| MARGIN + at as f64 / (minutes - 1) as f64 * (WIDTH - 2.0 * MARGIN);
        let y = |value: f64| bottom - value / (step * f64::from(TICKS)) * PLOT;
        let _ = writeln!(out, "<text x=\"{MARGIN}\" y=\"{}\" fill=\"#555\">{title}</text>", bottom - PLOT - 14.0);
        for value in (0..=TICKS).map(|tick| step * f64::from(tick)) {
            out += &grid_line(y(value), value);
        }
        for at in (0..minutes).step_by(minutes.div_ceil(15)) {
            out += &x_label(x(at), bottom, &format!("{} min", at + 1));
        }
        for (number, values) in series.iter().enumerate() {
            let points = values.iter().enumerate().map(|(at, value)| format!("{:.1},{:.1} ", x(at), y(*value)));
            // The first stays visible where another lies on top of it.
            let width = if number == 0 { 6 } else { 2 };
            out += &polyline(colour(number), width, &points.collect::<String>());
        }
    }
    out + "</svg>\n"
}

fn header(title: &str, setup: &str, height: f64) -> String {
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {height}\" font-family=\"sans-serif\" font-size=\"12\">\n\
         <rect width=\"100%\" height=\"100%\" fill=\"white\"/>\n<text x=\"{MARGIN}\" y=\"24\" font-size=\"17\">{title}</text>\n\
         <text x=\"{MARGIN}\" y=\"43\" fill=\"#555\">{setup}</text>\n"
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
