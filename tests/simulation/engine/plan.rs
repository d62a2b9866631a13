//! The plan of a run, drawn from its seed in advance: the replicas, the objects, and every action with its time. A plan
//! can be printed, repeated and shrunk.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use cronjob_controller::cluster::Timing;
use cronjob_controller::model::WallTime;

use super::Subject;
use super::dice::Dice;
use super::troubles::{self, Trouble};

/// Milliseconds since the run began.
pub(crate) type Ms = u64;

pub(crate) const SECOND: Ms = 1000;
pub(crate) const MINUTE: Ms = 60 * SECOND;
pub(crate) const HOUR: Ms = 60 * MINUTE;

/// What happens at some time.
#[derive(Clone, Debug)]
pub(crate) enum Action<D> {
    /// Somebody does something.
    Deed(D),
    /// A trouble begins; its number is the place in the plan.
    Begin(usize),
    /// It ends.
    End(usize),
    /// A replica starts (again).
    Start(usize),
}

/// One run.
#[derive(Clone, Debug)]
pub(crate) struct Plan<S: Subject> {
    pub(crate) seed: u64,
    pub(crate) start: WallTime,
    /// Until then troubles happen; afterwards everything must come right.
    pub(crate) chaos: Ms,
    pub(crate) replicas: usize,
    /// The durations of the election, if there is one.
    pub(crate) timing: Option<Timing>,
    pub(crate) namespaces: Vec<String>,
    pub(crate) troubles: Vec<Trouble>,
    /// In order of time.
    pub(crate) actions: Vec<(Ms, Action<S::Deed>)>,
}

/// Days around which offsets change somewhere, or leap days; runs begin on the day or the day before.
const DAYS: [&str; 9] = [
    "2026-03-07",
    "2026-03-28",
    "2026-04-04",
    "2026-10-24",
    "2026-10-31",
    "2028-02-28",
    "2026-06-15",
    "2026-12-31",
    "2027-02-28",
];

impl<S: Subject> Plan<S> {
    /// The plan of `seed` for a run of so many hours.
    pub(crate) fn draw(seed: u64, hours: u64) -> Self {
        let mut dice = Dice::new(seed, "world");
        let day: DateTime<Utc> = format!("{}T00:00:00Z", dice.pick(&DAYS)).parse().unwrap();
        // On a full minute, so that minutes of the run are those of the clock: `Dice::time` aims at them.
        let start = day + TimeDelta::minutes(i64::try_from(dice.between(0, 30 * 60)).unwrap());
        let chaos = hours * HOUR;
        let elects = dice.percent(60);
        let replicas = if elects { usize::try_from(dice.between(1, 3)).unwrap() } else { 1 };
        let timing = elects.then(|| timing(&mut dice, hours));
        let namespaces: Vec<String> = (0..dice.between(1, 5)).map(|number| format!("n{number}")).collect();
        let settle = timing.map_or(0, |timing| ms(timing.lease_duration) * 4);
        let mut troubles = troubles::draw(&mut Dice::new(seed, "troubles"), S::PLURALS, chaos, replicas, settle);
        troubles.retain(|trouble| trouble.clock_step_s() <= S::LONGEST_CLOCK_STEP_S);
        let mut plan = Self { seed, start, chaos, replicas, timing, namespaces, troubles, actions: Vec::new() };
        let deeds = S::draw(&mut dice, &plan);
        plan.actions.extend(deeds.into_iter().map(|(at, deed)| (at, Action::Deed(deed))));
        for (number, trouble) in plan.troubles.iter().enumerate() {
            plan.actions.push((trouble.at, Action::Begin(number)));
            plan.actions.push((trouble.at + trouble.lasts, Action::End(number)));
        }
        for replica in 0..replicas {
            plan.actions.push((dice.between(0, 3 * SECOND), Action::Start(replica)));
        }
        // Stable: what is due at one time happens in the order in which it was drawn.
        plan.actions.sort_by_key(|(at, _)| *at);
        plan
    }

    /// Whether this is one of the few seeds with very many objects.
    pub(crate) fn is_large(&self) -> bool {
        self.seed % 50 == 49
    }

    /// The same without some of the troubles: for finding out which of them it takes.
    pub(crate) fn without(&self, dropped: &[usize]) -> Self {
        let mut plan = self.clone();
        plan.actions.retain(|(_, action)| !matches!(action, Action::Begin(n) | Action::End(n) if dropped.contains(n)));
        plan
    }

    /// The same with these deeds only.
    pub(crate) fn only(&self, keep: impl Fn(&S::Deed) -> bool) -> Self {
        let mut plan = self.clone();
        plan.actions.retain(|(_, action)| !matches!(action, Action::Deed(deed) if !keep(deed)));
        plan
    }

    pub(crate) fn deeds(&self) -> impl Iterator<Item = &S::Deed> {
        self.actions.iter().filter_map(|(_, action)| match action {
            Action::Deed(deed) => Some(deed),
            _ => None,
        })
    }
}

/// Long runs get long leases: renewals cost time, and hand-overs are the same but for their length.
fn timing(dice: &mut Dice, hours: u64) -> Timing {
    let lease_s = if hours <= 3 { *dice.pick(&[15, 30, 60]) } else { *dice.pick(&[120, 240, 300, 300]) };
    Timing {
        lease_duration: Duration::from_secs(lease_s),
        renew_deadline: Duration::from_secs(lease_s * 2 / 3),
        retry_period: Duration::from_secs((lease_s / 4).max(2)),
    }
}

pub(crate) fn ms(duration: Duration) -> Ms {
    Ms::try_from(duration.as_millis()).unwrap()
}
