//! The measurements of one subject at one rate, as --save writes them, and whether the rate held.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::super::figures::{median, number};
use super::Subject;

/// CronJobs that the built-in controllers run beside each subject.
pub(super) const OTHERS: usize = 5;
/// The name of our leader's process.
pub(super) const OURS: &str = "ours";
/// Growth per minute, as a share of the rate, that counts as level.
const LEVEL: f64 = 0.02;
/// Growth in each of three minutes, as a share of the rate, that ends a run early.
const STEEP: f64 = 0.1;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) subject: Subject,
    pub(crate) rate: usize,
    pub(crate) setup: String,
    pub(crate) planned_minutes: usize,
    pub(crate) minutes: Vec<Minute>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Minute {
    pub(crate) load: Starts,
    pub(crate) others: Starts,
    /// A CronJob in a namespace of the load that is due in this minute only.
    pub(crate) daily: Starts,
    /// The longest time until a plain Pod that was requested in this minute had a node.
    pub(crate) plain_pod_s: Option<f64>,
    /// The notifications that the receiver got.
    pub(crate) alarms: usize,
    pub(crate) jobs: Stored,
    pub(crate) pods: Stored,
    /// Of all clients, the fake kubelet included, by `VERB resource code`.
    pub(crate) requests: BTreeMap<String, u64>,
    pub(crate) kubelet_requests: BTreeMap<String, u64>,
    pub(crate) server_allocated_bytes: f64,
    /// By reason, with repeats.
    pub(crate) warnings: BTreeMap<String, u64>,
    pub(crate) cpu_s: BTreeMap<String, f64>,
    pub(crate) resident_mib: BTreeMap<String, f64>,
}

/// The runs scheduled for one minute whose Pod has a node. Times count from the scheduled time.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Starts {
    pub(crate) started: usize,
    pub(crate) node_p99_s: Option<f64>,
}

/// Objects in the API server during one minute.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Stored {
    pub(crate) peak: usize,
    pub(crate) end: usize,
}

impl Record {
    pub(super) fn name(&self) -> String {
        format!("{} {}", self.subject.name(), self.rate)
    }

    /// Why the rate did not hold.
    pub(crate) fn failure(&self) -> Option<String> {
        let mut reasons = Vec::new();
        let (load, others) = self.missing(&self.minutes);
        if load + others > 0 {
            reasons.push(format!("{load} runs and {others} of the others' did not start"));
        }
        let alarms: usize = self.minutes.iter().map(|minute| minute.alarms).sum();
        if alarms > 0 {
            reasons.push(format!("{alarms} alarms"));
        }
        for (kind, ends) in self.stored() {
            let growth = growth(&ends);
            if growth > self.share(LEVEL) {
                reasons.push(format!("{kind} grow by {} a minute", number(growth)));
            }
        }
        if self.minutes.len() < self.planned_minutes {
            reasons.push(format!("stopped after {} of {} minutes", self.minutes.len(), self.planned_minutes));
        }
        (!reasons.is_empty()).then(|| reasons.join(", "))
    }

    /// Whether a run is two minutes overdue, or stored objects have grown steeply for three minutes.
    pub(crate) fn is_hopeless(&self) -> bool {
        let is_steep = |ends: &[f64]| {
            ends.last_chunk::<4>().is_some_and(|last| last.windows(2).all(|two| two[1] - two[0] > self.share(STEEP)))
        };
        let earlier = self.minutes.split_last().map_or(&[][..], |(_, earlier)| earlier);
        self.missing(earlier) != (0, 0) || self.stored().iter().any(|(_, ends)| is_steep(ends))
    }

    /// Runs of the load and of the others that have no Pod on a node.
    fn missing(&self, minutes: &[Minute]) -> (usize, usize) {
        let lack = |due: usize, of: Starts| due.saturating_sub(of.started);
        let load = minutes.iter().map(|minute| lack(self.rate, minute.load)).sum();
        (load, minutes.iter().map(|minute| lack(OTHERS, minute.others)).sum())
    }

    fn stored(&self) -> [(&'static str, Vec<f64>); 2] {
        let ends = |of: fn(&Minute) -> Stored| self.minutes.iter().map(|minute| of(minute).end as f64).collect();
        [("Jobs", ends(|minute| minute.jobs)), ("Pods", ends(|minute| minute.pods))]
    }

    fn share(&self, share: f64) -> f64 {
        share * (self.rate + OTHERS) as f64
    }
}

/// Per minute, from the median of the middle third to that of the last. The first third may still fill up.
fn growth(ends: &[f64]) -> f64 {
    let third = (ends.len() / 3).max(1);
    let mut medians = ends.rchunks_exact(third).map(|chunk| median(chunk.iter().copied()));
    medians.next().zip(medians.next()).map_or(0.0, |(last, middle)| (last - middle) / third as f64)
}
