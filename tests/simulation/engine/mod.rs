//! The simulation engine: replicas of the production `Manager` in virtual time, users, faults, and a record of all that
//! happens. A [`Subject`] supplies the users' actions, the controllers and the oracle. Everything is drawn from one
//! seed.

#![allow(dead_code, unused_imports, reason = "each test crate uses its part")]

mod dice;
mod drive;
mod history;
mod invariant;
mod line;
mod pace;
mod plan;
pub(crate) mod seeds;
mod table;
mod times;
mod trace;
mod troubles;
mod versions;
mod wishes;
mod world;

use std::collections::BTreeMap;
use std::fmt::Debug;

use cronjob_controller::clock::Clock;
use cronjob_controller::controllers::{Options, Registration};
use cronjob_controller::notify::Notifier;
use cronjob_controller::sandbox::resources::Resource;
use cronjob_controller::sandbox::runner::RunnerOptions;
use serde_json::Value;

pub(crate) use self::dice::Dice;
pub(crate) use self::history::{Asked, Changed, Entry, Recorder, Said, What, text_of};
pub(crate) use self::invariant::Invariant;
pub(crate) use self::pace::Pace;
pub(crate) use self::plan::{Action, HOUR, MINUTE, Ms, Plan, SECOND, ms};
pub(crate) use self::times::{Times, Wall};
pub(crate) use self::troubles::Trouble;
pub(crate) use self::versions::Versions;
pub(crate) use self::world::{World, collection};

/// What is simulated.
pub(crate) trait Subject: Clone + Debug {
    /// Something that users do.
    type Deed: Clone + Debug;

    /// The kind whose objects the controllers look after, as people call it.
    const KIND: &'static str;
    /// A namespace that the subject creates itself, besides those of the plan.
    const OWN_NAMESPACE: Option<&'static str> = None;
    /// Its plural, and that of what the controllers make for such an object. Troubles strike both.
    const PLURALS: [&'static str; 2];
    /// Plurals of the kinds whose changes are recorded.
    const RECORDED: &'static [&'static str];
    /// What there was to do, what of it was done, what was rightly left: each as a key and as a heading.
    const COUNTS: [(&'static str, &'static str); 3];
    /// What runs it.
    const COMMAND: &'static str;
    /// Faults that set a clock by more are left out.
    const LONGEST_CLOCK_STEP_S: u64 = u64::MAX;

    /// What runs.
    fn setting(seed: u64) -> Setting;

    /// The notifier of one process.
    fn notifier(_seed: u64, _chaos: Ms, _clock: Clock, _recorder: Recorder) -> Notifier {
        Notifier::default()
    }

    /// What users do in a run, of which all but this has been drawn. In the order in which it happens where two times are the same.
    fn draw(dice: &mut Dice, plan: &Plan<Self>) -> Vec<(Ms, Self::Deed)>;

    /// Somebody does it.
    async fn act(world: &mut World, deed: Self::Deed);

    /// Whether it makes an object that the controllers look after.
    fn makes(deed: &Self::Deed) -> bool;

    /// Namespace and name of the one object that a deed is about.
    fn about(deed: &Self::Deed) -> Option<(&str, &str)>;

    /// The name of the object for which the one of this name was made, or the name itself.
    fn root(name: &str) -> &str;

    /// What a trace shows of an object.
    fn facts(resource: &Resource, object: &Value) -> String;

    /// Judges a run.
    fn judge(plan: &Plan<Self>, entries: &[Entry]) -> (Vec<Violation>, Tally);
}

/// What runs in a simulation.
pub(crate) struct Setting {
    pub(crate) controllers: Vec<&'static Registration>,
    pub(crate) options: Options,
    /// The stand-in for what runs Jobs or Pods.
    pub(crate) runner: RunnerOptions,
}

/// Something that must not be.
#[derive(Clone, Debug)]
pub(crate) struct Violation {
    pub(crate) invariant: Invariant,
    pub(crate) at: Ms,
    /// Namespace and name, or what else it is about.
    pub(crate) about: String,
    pub(crate) what: String,
}

/// What the oracle counted.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    /// What there was to do, in the sense of [`Subject::COUNTS`].
    pub(crate) due: u64,
    /// What of it was done.
    pub(crate) done: u64,
    /// And once more, where nobody could know.
    pub(crate) again: u64,
    /// Requests of the replicas.
    pub(crate) requests: u64,
    /// The most within a minute about one object.
    pub(crate) busiest: u64,
    /// Changes in the store.
    pub(crate) changes: u64,
    /// Virtual time in which all was calm.
    pub(crate) calm: Ms,
    pub(crate) length: Ms,
    /// How often the oracle met each case that it has a name for.
    pub(crate) cases: BTreeMap<&'static str, u64>,
}
