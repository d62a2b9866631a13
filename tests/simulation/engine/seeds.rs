//! Runs the seeds that the environment selects, reports violations, and shrinks failing plans.

use std::collections::BTreeMap;
use std::hash::Hasher;
use std::ops::Range;
use std::process::Command;

use rustc_hash::FxHasher;

use super::drive;
use super::plan::Plan;
use super::table::Table;
use super::trace;
use super::wishes::{Seeds, Wish};
use super::world::RECONNECTED;
use super::{Subject, Violation, What};

/// How many violations of a seed are printed.
const SHOWN: usize = 12;

/// Runs the seeds that `SIM_SEEDS` wishes for, or the usual ones, and prints the table.
///
/// # Panics
/// A seed failed, or a wish cannot be met.
pub(crate) fn run_as_wished<S: Subject>() {
    let wished = |name: &str| std::env::var_os(name);
    let Wish { seeds, hours } = Wish::parse(wished("SIM_SEEDS").as_deref(), wished("SIM_HOURS").as_deref())
        .unwrap_or_else(|wrong| panic!("{wrong}"));
    let commit = commit();
    println!("{hours} h each of seeds {seeds}, commit {commit}");
    let mut table = Table::of::<S>();
    let mut failed = Vec::new();
    for seed in seeds.iter() {
        if let Some(text) = try_seed::<S>(seed, hours, &mut table) {
            println!("{text}");
            println!("again: SIM_SEEDS={seed}..{} SIM_HOURS={hours} {} at commit {commit}\n", seed + 1, S::COMMAND);
            failed.push(seed);
            if std::env::var_os("SIM_FAIL_FAST").is_some() {
                break;
            }
        }
    }
    println!("{table}{}", table.slice(&seeds.to_string(), hours, &commit, &failed));
    assert!(failed.is_empty(), "seeds {failed:?}");
    // A single seed that is wished for may be without.
    let must_tell = matches!(seeds, Seeds::Usual(_));
    assert!(!must_tell || table.has_substance(), "nothing was done or all was trouble: the oracle has judged nothing");
}

/// Runs plans that once failed, each given as seed and hours. A run with `SIM_SEEDS` leaves them out.
///
/// # Panics
/// One of them fails.
pub(crate) fn check_regressions<S: Subject>(plans: &[(u64, u64)]) {
    if std::env::var_os("SIM_SEEDS").is_some() {
        println!("SIM_SEEDS is set: the regression seeds are skipped");
        return;
    }
    let mut table = Table::of::<S>();
    let failures: Vec<_> = plans.iter().filter_map(|&(seed, hours)| try_seed::<S>(seed, hours, &mut table)).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Runs these seeds, and returns how often the oracle met each case.
///
/// # Panics
/// One of them fails.
pub(crate) fn cases_of<S: Subject>(seeds: Range<u64>, hours: u64) -> BTreeMap<&'static str, u64> {
    let mut table = Table::of::<S>();
    let failures: Vec<_> = seeds.filter_map(|seed| try_seed::<S>(seed, hours, &mut table)).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    table.into_cases()
}

/// What is run: as `SIM_COMMIT` says, for a binary that was built earlier, or as git knows these sources.
fn commit() -> String {
    let described = || {
        let arguments = ["-C", env!("CARGO_MANIFEST_DIR"), "describe", "--always", "--dirty", "--exclude=*"];
        let output = Command::new("git").args(arguments).output().ok().filter(|output| output.status.success())?;
        Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
    };
    std::env::var("SIM_COMMIT").ok().or_else(described).unwrap_or_else(|| "unknown".to_owned())
}

/// Runs each of these seeds twice, for two hours, and compares the traces.
///
/// # Panics
/// They differ, or show next to nothing.
pub(crate) fn check_repetition<S: Subject>(seeds: &[u64]) {
    for seed in seeds {
        let plan = Plan::<S>::draw(*seed, 2);
        let traces = [0, 1].map(|_| trace::whole(&plan, &drive::run(&plan).entries));
        let differs = traces[0].lines().zip(traces[1].lines()).find(|(one, other)| one != other);
        assert!(differs.is_none() && traces[0].len() == traces[1].len(), "seed {seed}: {differs:#?}");
        assert!(traces[0].lines().count() > 100);
    }
}

/// Whether a leader replaces a connection in this plan.
pub(crate) fn has_reconnect<S: Subject>(plan: &Plan<S>) -> bool {
    drive::run(plan).entries.iter().any(|entry| matches!(&entry.what, What::Note(note) if note == RECONNECTED))
}

/// Runs a plan and judges it.
pub(crate) fn judged<S: Subject>(plan: &Plan<S>) -> Vec<Violation> {
    S::judge(plan, &drive::run(plan).entries).0
}

/// One number for a text: the same for the same text, in every process.
fn hash(text: &str) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write(text.as_bytes());
    hasher.finish()
}

/// What there is to say about a seed that failed.
fn report(seed: u64, violations: &[Violation]) -> String {
    let mut text = format!("seed {seed}:\n");
    for Violation { invariant, at, about, what } in violations.iter().take(SHOWN) {
        text += &format!("  invariant {invariant:?} at {at} ms, {about}: {what}\n");
    }
    match violations.len().saturating_sub(SHOWN) {
        0 => text,
        more => text + &format!("  and {more} more\n"),
    }
}

/// What it takes for a run to fail in the same way: the deeds about one object are left out if they can be, and then one trouble after
/// the other.
fn shrunk<S: Subject>(plan: &Plan<S>, first: &Violation) -> String {
    let fails = |plan: &Plan<S>| {
        let same = |v: &Violation| v.invariant == first.invariant && v.about == first.about;
        judged(plan).iter().any(same)
    };
    let alone = object_of::<S>(first)
        .map(|about| plan.only(|deed| S::about(deed).is_none_or(|it| it == about)))
        .filter(|alone| fails(alone));
    let others = if alone.is_some() { "no" } else { "some" };
    let mut text = format!("  it fails so with {others} other objects and these troubles alone:\n");
    let plan = alone.as_ref().unwrap_or(plan);
    let mut dropped: Vec<usize> = Vec::new();
    for number in 0..plan.troubles.len() {
        dropped.push(number);
        if !fails(&plan.without(&dropped)) {
            dropped.pop();
        }
    }
    for number in (0..plan.troubles.len()).filter(|number| !dropped.contains(number)) {
        text += &format!("    {number} {:?}\n", plan.troubles[number]);
    }
    if dropped.len() == plan.troubles.len() { text + "    none\n" } else { text }
}

/// Namespace and name of the object that a violation is about.
fn object_of<S: Subject>(violation: &Violation) -> Option<(&str, &str)> {
    let (namespace, name) = violation.about.split(' ').next()?.split_once('/')?;
    Some((namespace, S::root(name)))
}

/// Runs a seed; what is wrong, as text.
fn try_seed<S: Subject>(seed: u64, hours: u64, table: &mut Table) -> Option<String> {
    let plan = Plan::<S>::draw(seed, hours);
    let record = drive::run(&plan);
    let (violations, tally) = S::judge(&plan, &record.entries);
    table.add(&plan, &tally, &record, &violations);
    if std::env::var_os("SIM_HASHES").is_some() {
        println!("hash {seed} {:016x}", hash(&trace::whole(&plan, &record.entries)));
    }
    if std::env::var_os("SIM_TRACE").is_some() {
        let path = std::env::temp_dir().join(format!("simulation-{}-{seed}.trace", S::KIND.to_lowercase()));
        std::fs::write(&path, trace::whole(&plan, &record.entries)).unwrap();
        println!("the whole trace of seed {seed} is in {}", path.display());
    }
    let first = violations.first()?;
    let mut text = report(seed, &violations);
    if std::env::var_os("SIM_SHRINK").is_some() {
        text += &shrunk(&plan, first);
    }
    if let Some((namespace, name)) = object_of::<S>(first) {
        let history = trace::about(&plan, &record.entries, namespace, name);
        let lines: Vec<&str> = history.lines().collect();
        let until = lines
            .partition_point(|line| line.trim_start().split(' ').next().unwrap().parse::<u64>().unwrap() <= first.at);
        for line in &lines[until.saturating_sub(60)..(until + 4).min(lines.len())] {
            text += &format!("    {line}\n");
        }
    }
    Some(text)
}
