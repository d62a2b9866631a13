//! The totals of many runs, as a table.

use std::collections::BTreeMap;
use std::fmt;

use super::drive::Record;
use super::plan::{HOUR, Plan};
use super::{Invariant, Subject, Tally, Violation};

pub(crate) struct Table {
    kind: &'static str,
    /// Keys and headings of what there was to do, what was done, and the rest.
    counts: [(&'static str, &'static str); 3],
    runs: u64,
    hits: u64,
    /// What there was to do in the seed that had the most.
    most_due: u64,
    /// Objects that users made, and of the seed that had the most.
    objects: (usize, usize),
    sum: Tally,
    /// Those that could act, by kind.
    troubles: BTreeMap<&'static str, u64>,
    violations: BTreeMap<Invariant, u64>,
}

impl Table {
    pub(crate) fn of<S: Subject>() -> Self {
        Self {
            kind: S::KIND,
            counts: S::COUNTS,
            runs: 0,
            hits: 0,
            most_due: 0,
            objects: (0, 0),
            sum: Tally::default(),
            troubles: BTreeMap::new(),
            violations: BTreeMap::new(),
        }
    }

    pub(crate) fn add<S: Subject>(&mut self, plan: &Plan<S>, tally: &Tally, record: &Record, violations: &[Violation]) {
        assert!(tally.done <= tally.due, "seed {}: more was done than there was to do: {tally:?}", plan.seed);
        self.runs += 1;
        self.hits += record.hits;
        self.most_due = self.most_due.max(tally.due);
        let objects = plan.deeds().filter(|deed| S::makes(deed)).count();
        self.objects = (self.objects.0 + objects, self.objects.1.max(objects));
        self.sum.due += tally.due;
        self.sum.done += tally.done;
        self.sum.again += tally.again;
        self.sum.requests += tally.requests;
        self.sum.changes += tally.changes;
        self.sum.calm += tally.calm;
        self.sum.length += tally.length;
        self.sum.busiest = self.sum.busiest.max(tally.busiest);
        for (case, count) in &tally.cases {
            *self.sum.cases.entry(case).or_default() += count;
        }
        for number in &record.acted {
            *self.troubles.entry(plan.troubles[*number].kind.name()).or_default() += 1;
        }
        for violation in violations {
            *self.violations.entry(violation.invariant).or_default() += 1;
        }
    }

    /// Whether there was something to judge.
    pub(crate) fn has_substance(&self) -> bool {
        self.sum.done > 0 && self.sum.calm > 0
    }

    pub(crate) fn into_cases(self) -> BTreeMap<&'static str, u64> {
        self.sum.cases
    }

    fn injected(&self) -> u64 {
        self.troubles.values().sum()
    }

    /// What was rightly not done.
    fn left(&self) -> u64 {
        self.sum.due - self.sum.done
    }

    fn found(&self) -> u64 {
        self.violations.values().sum()
    }

    /// The sums of a slice of seeds on one line, for adding up over slices. docs/development/simulation.md names the fields.
    pub(crate) fn slice(&self, seeds: &str, hours: u64, commit: &str, failed: &[u64]) -> String {
        let Self { runs, hits, most_due, sum, counts: [(due, _), (done, _), (left, _)], .. } = self;
        let (injected, found) = (self.injected(), self.found());
        let failed: Vec<String> = failed.iter().map(u64::to_string).collect();
        format!(
            "slice seeds={seeds} hours={hours} commit={commit} runs={runs} faults={injected} hits={hits} requests={} {due}={} \
             most_{due}={most_due} {done}={} again={} {left}={} violations={found} failed={}",
            sum.requests,
            sum.due,
            sum.done,
            sum.again,
            self.left(),
            failed.join(","),
        )
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, counts: [(_, due), (_, done), (_, left)], runs, hits, most_due, sum, .. } = self;
        let mean = |sum: u64| sum / (*runs).max(1);
        let hours = sum.length / HOUR;
        writeln!(f, "seeds {runs}, {hours} h of virtual time, {} h of it calm", sum.calm / HOUR)?;
        writeln!(f, "requests {} ({hits} hit by faults), changes in the store {}", sum.requests, sum.changes)?;
        writeln!(f, "most requests about one {kind} in a minute {}", sum.busiest)?;
        let (mean_due, mean_objects, most_objects) = (mean(sum.due), mean(self.objects.0 as u64), self.objects.1);
        writeln!(
            f,
            "{due} by seed: mean {mean_due}, most {most_due}; {kind}s made: mean {mean_objects}, most {most_objects}"
        )?;
        let (injected, found) = (self.injected(), self.found());
        writeln!(f, "| faults injected | {due} | {done} | {left} | violations |")?;
        writeln!(f, "|---|---|---|---|---|")?;
        writeln!(f, "| {injected} | {} | {} | {} | {found} |", sum.due, sum.done, self.left())?;
        if sum.again > 0 {
            writeln!(f, "{done} once more, since nobody could know of it: {}", sum.again)?;
        }
        let list: Vec<String> = self.troubles.iter().map(|(name, count)| format!("{name} {count}")).collect();
        writeln!(f, "faults by kind: {}", list.join(", "))?;
        if !sum.cases.is_empty() {
            let list: Vec<String> = sum.cases.iter().map(|(case, count)| format!("{case} {count}")).collect();
            writeln!(f, "cases: {}", list.join(", "))?;
        }
        if found > 0 {
            writeln!(f, "violations by invariant: {:?}", self.violations)?;
        }
        Ok(())
    }
}
