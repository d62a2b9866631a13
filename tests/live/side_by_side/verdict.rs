//! Which differences there are, and whether each is one that a rule explains.

use std::collections::{BTreeMap, BTreeSet};

use crate::side_by_side::case::{Case, Expected};
use crate::side_by_side::plane::Plane;
use crate::side_by_side::record::Record;
use crate::support::pattern::fits;

fn is_rule(name: &str) -> bool {
    include_str!("../../../docs/parity.md").contains(&format!("| `{name}` |"))
}

/// Whether a line of the real controller, given all of its lines, comes only now and then.
pub(crate) type Chance = fn(&str, &BTreeSet<String>) -> bool;

pub(crate) struct Verdict {
    chance: Chance,
    cases: usize,
    lines: usize,
    /// Rule to the differences it explains, as `case: side line`.
    explained: BTreeMap<&'static str, Vec<String>>,
    /// What the real controller says only now and then, by the state of its caches.
    by_chance: Vec<String>,
    faults: Vec<String>,
}

impl Verdict {
    pub(crate) fn new(chance: Chance) -> Self {
        let (explained, by_chance, faults) = Default::default();
        Self { chance, cases: 0, lines: 0, explained, by_chance, faults }
    }

    /// Compares what both sides did with one object.
    pub(crate) fn judge<S>(&mut self, case: &Case<S>, theirs: &Record, ours: &Record) {
        let unknown = case.expected.iter().filter(|expected| !is_rule(expected.rule));
        self.faults.extend(unknown.map(|expected| format!("{}: no rule {}", case.name, expected.rule)));
        // This rule only adds an event, so the other events stay comparable.
        if case.expected.iter().all(|expected| expected.rule == "skips-reported") {
            let more = ours.said_more_often_than(theirs);
            self.faults.extend(more.into_iter().map(|line| format!("{}: said too often: {line}", case.name)));
        }
        let (theirs, ours) = (theirs.lines(), ours.lines());
        self.cases += 1;
        self.lines += theirs.intersection(&ours).count();
        let sides = [
            (
                "real",
                theirs.difference(&ours).cloned().collect::<Vec<_>>(),
                (|e: &Expected| e.theirs) as fn(&Expected) -> _,
            ),
            ("ours", ours.difference(&theirs).cloned().collect::<Vec<_>>(), |e: &Expected| e.ours),
        ];
        for (side, lines, patterns) in sides {
            for line in &lines {
                let rule =
                    case.expected.iter().find(|expected| patterns(expected).iter().any(|p: &&str| fits(p, line)));
                match rule {
                    Some(expected) => {
                        self.explained.entry(expected.rule).or_default().push(format!("{}: {side}: {line}", case.name));
                    }
                    None if side == "real" && (self.chance)(line, &theirs) => {
                        self.by_chance.push(format!("{}: {line}", case.name));
                    }
                    None => self.faults.push(format!("{}: only {side}: {line}", case.name)),
                }
            }
            for expected in &case.expected {
                for pattern in patterns(expected).iter().filter(|pattern| !lines.iter().any(|line| fits(pattern, line)))
                {
                    let what = format!("{} expects of {side}, but there is not: {pattern}", expected.rule);
                    self.faults.push(format!("{}: {what}", case.name));
                }
            }
        }
    }

    /// The differences that no rule explains, and the expected ones that did not occur.
    pub(crate) fn faults(&self) -> &[String] {
        &self.faults
    }

    /// Prints the summary; fails for what no rule explains, with what `ours` has logged.
    pub(crate) fn conclude(&self, ours: &Plane) {
        println!("{}", self.summary());
        assert!(self.faults.is_empty(), "{}\n\nlog of ours:\n{}", self.faults.join("\n"), ours.log_tail());
    }

    /// Counts, and every explained difference under its rule.
    fn summary(&self) -> String {
        let mut text = format!("{} cases, {} facts alike; differences by rule:", self.cases, self.lines);
        for (rule, lines) in &self.explained {
            text += &format!("\n{rule}: {}", lines.len());
            for line in lines {
                text += &format!("\n    {}", line.chars().take(160).collect::<String>());
            }
        }
        for line in &self.by_chance {
            text += &format!("\nonly now and then: {line}");
        }
        text
    }
}
