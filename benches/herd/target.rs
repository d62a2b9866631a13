//! What is promised, and whether it held.

use std::fmt;

use serde_json::{Value, json};

use super::figures::number;
use super::herd::Row;

/// A number that is promised, or one to read beside it.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    pub(crate) what: &'static str,
    /// `None` where there is no data.
    pub(crate) value: Option<f64>,
    pub(crate) bound: Bound,
    /// The least and the most in any one pair, where there were several.
    spread: Option<(f64, f64)>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Bound {
    AtMost(f64),
    /// Nothing is promised.
    Open,
}

impl Bound {
    /// Open in every set-up but the one that the promise is about.
    pub(crate) fn only_if(self, promised: bool) -> Self {
        if promised { self } else { Self::Open }
    }
}

impl Target {
    pub(crate) fn new(what: &'static str, value: impl Into<Option<f64>>, bound: Bound) -> Self {
        Self { what, value: value.into(), bound, spread: None }
    }

    pub(crate) fn json(&self) -> Value {
        let (least, most) = self.spread.unzip();
        json!({ "what": self.what, "value": self.value, "holds": self.holds(), "least": least, "most": most })
    }

    /// `None` where nothing was measured or promised.
    fn holds(&self) -> Option<bool> {
        let value = self.value?;
        match self.bound {
            Bound::AtMost(bound) => Some(value <= bound),
            Bound::Open => None,
        }
    }

    /// Takes note of the value in one pair.
    fn saw(&mut self, value: f64) {
        let (least, most) = self.spread.unwrap_or((value, value));
        self.spread = Some((least.min(value), most.max(value)));
    }
}

/// The targets of all pairs together, and how far those of single pairs lie apart.
pub(crate) fn with_spread(rows: &[Row], targets: impl Fn(&[Row]) -> Vec<Target>) -> Vec<Target> {
    let mut all = targets(rows);
    let pairs = rows.iter().map(|row| row.runs.len()).min().unwrap_or_default();
    for pair in (0..pairs).filter(|_| pairs > 1) {
        let single: Vec<Row> = rows.iter().map(|row| row.only(pair)).collect();
        for (target, one) in all.iter_mut().zip(targets(&single)) {
            one.value.into_iter().for_each(|value| target.saw(value));
        }
    }
    all
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verdict = match (self.value, self.holds()) {
            (None, _) => "NOT MEASURED",
            (_, Some(true)) => "holds",
            (_, Some(false)) => "MISSED",
            (_, None) => "",
        };
        write!(f, "{verdict:6} {}", self.what)?;
        if let Some(value) = self.value {
            write!(f, ": {}", number(value))?;
        }
        let bound = match self.bound {
            Bound::AtMost(bound) => format!("at most {}", number(bound)),
            Bound::Open => "no target".to_owned(),
        };
        write!(f, " ({bound}")?;
        if let Some((least, most)) = self.spread {
            write!(f, "; {} to {} in single pairs", number(least), number(most))?;
        }
        f.write_str(")")
    }
}
