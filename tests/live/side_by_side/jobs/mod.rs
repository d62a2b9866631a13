//! Both Job controllers get the same Jobs, edits and Pod outcomes. The script writes what a kubelet would.
//!
//! The test compares the created, deleted and remaining Pods, and the events, status and metadata of each Job, without
//! uids, versions, times and random suffixes. Each case advances when its controller is ready, so speed is not
//! compared.

mod cases;
mod facts;
mod script;
mod stage;

use crate::side_by_side::plane::{Compared, Plane};
use crate::side_by_side::record::Record;
use crate::side_by_side::verdict::{Chance, Verdict};
use cases::Case;
use stage::Stage;

/// The cases that the built-in controller of 1.34 decides differently.
const CHANGED_SINCE_1_34: [&str; 3] = ["waits-with-one-ready", "refused-pods", "limit-lowered-while-suspended"];
const COMPARED: Compared = Compared {
    theirs: "job-controller,ttl-after-finished-controller",
    ours: &["--controllers=kubernetes-job,kubernetes-ttl-after-finished", "--job-controller=all"],
};
const NOTHING_BY_CHANCE: Chance = |_, _| false;
const BUILT_IN_REPLAYS: usize = 2;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn differences_to_the_real_controller_are_those_of_the_rules() {
    let [theirs, ours] = Plane::pair(&COMPARED).await;
    let (theirs, ours) = (Stage::begin(theirs), Stage::begin(ours));
    let cases = theirs.plane.comparable(cases::selected(), &CHANGED_SINCE_1_34).await;
    let cases: Vec<&Case> = cases.iter().collect();
    let (mut they_did, we_did) = tokio::join!(theirs.play_all(&cases), ours.play_all(&cases));
    drop(theirs);
    for _ in 0..BUILT_IN_REPLAYS {
        replay_differing_on_built_in(&cases, &mut they_did, &we_did).await;
    }
    let mut verdict = Verdict::new(NOTHING_BY_CHANCE);
    for ((case, theirs), ours) in cases.iter().zip(&they_did).zip(&we_did) {
        verdict.judge(case, theirs, ours);
    }
    verdict.conclude(&ours.plane);
}

/// Replaces the built-in controller's record of each case that would fail.
///
/// When one of its watches is late, the built-in controller of 1.34 repeats events, creates surplus Pods or counts them
/// differently. Ours must not depend on that timing, so its first record stands.
async fn replay_differing_on_built_in(cases: &[&Case], they_did: &mut [Record], we_did: &[Record]) {
    let mut differing = Vec::new();
    let mut outdated = Vec::new();
    for ((case, theirs), ours) in cases.iter().zip(they_did).zip(we_did) {
        let mut verdict = Verdict::new(NOTHING_BY_CHANCE);
        verdict.judge(case, theirs, ours);
        if !verdict.faults().is_empty() {
            println!("replaying {} on the built-in controller:\n{}", case.name, verdict.faults().join("\n"));
            differing.push(*case);
            outdated.push(theirs);
        }
    }
    if differing.is_empty() {
        return;
    }
    let stage = Stage::begin(Plane::built_in(&COMPARED).await);
    let replayed = stage.play_all(&differing).await;
    for (record, replacement) in outdated.into_iter().zip(replayed) {
        *record = replacement;
    }
}
