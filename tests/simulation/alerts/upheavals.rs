//! Short-lived CronJobs that a user replaces, creates again, or takes the label from, and invariant `Upheavals`, which
//! judges them. Each lives for one [`Episode`], and is judged only if no fault comes near it.

use http::Method;
use serde_json::{Value, json};

use super::{ADOPTED, Action, Cron, Habit, OBSERVED, by_hand};
use crate::deeds::{Api, Deed, Named, cronjobs};
use crate::engine::{Dice, MINUTE, Ms, SECOND, World, collection};

pub(super) const LENGTH: Ms = 10 * MINUTE;
/// When the user acts, counted from the start of the episode.
const UPHEAVAL: Ms = 3 * MINUTE;

#[derive(Clone, Copy, Debug)]
enum Kind {
    /// `kubectl replace`, after a failed Job has expired.
    Rewritten,
    /// `kubectl replace --force`, after a failure.
    Recreated,
    /// An adopted CronJob is without its label for four minutes.
    Unlabelled,
}

pub(super) struct Episode {
    kind: Kind,
    pub(super) cron: Cron,
    pub(super) from: Ms,
}

pub(super) fn episodes(seed: u64, until: Ms) -> Vec<Episode> {
    let mut dice = Dice::new(seed, "upheavals");
    let starts = (MINUTE..until.saturating_sub(LENGTH)).step_by(12 * MINUTE as usize);
    let episode = |(index, from): (usize, Ms)| {
        let kind = [Kind::Rewritten, Kind::Recreated, Kind::Unlabelled][index % 3];
        let namespace = if matches!(kind, Kind::Unlabelled) { ADOPTED } else { *dice.pick(&[ADOPTED, OBSERVED]) };
        let (api, name) = (*dice.pick(&[Api::Kubernetes, Api::Volcano]), format!("{kind:?}{index}").to_lowercase());
        let cron = Cron {
            named: Named { api, namespace: namespace.into(), name },
            period: LENGTH,
            policy: "Allow",
            duration: SECOND,
            // Its schedule never comes.
            habit: Habit::IsObstructed,
            succeed_within: None,
            deadline_s: None,
        };
        Episode { kind, cron, from }
    };
    starts.enumerate().map(episode).collect()
}

/// Replaces the CronJob by one that lacks the history annotation.
pub(super) async fn replace(world: &mut World, cron: &Named) {
    let Some(mut object) = world.sandbox.get(cronjobs(cron.api), &cron.namespace, &cron.name) else { return };
    object["metadata"]["annotations"] = json!({});
    let path = format!("{}/{}", collection(cronjobs(cron.api), &cron.namespace), cron.name);
    world.request(Method::PUT, &path, object).await;
}

impl Episode {
    pub(super) fn actions(&self) -> Vec<(Ms, Action)> {
        let cron = || self.cron.named.clone();
        let create = || Action::User(Deed::Apply(vec![self.cron.manifest()]));
        let run = |at, outcome| (at, Action::ByHand(by_hand::single(&self.cron.named, at, outcome)));
        let label = |value: Value| {
            let patch = json!({"metadata": {"labels": {"cronjob-controller.dev/managed": value}}});
            Action::User(Deed::Edit { cron: cron(), patch })
        };
        let mut actions = vec![(0, create()), (LENGTH - SECOND, Action::User(Deed::Delete(cron())))];
        actions.extend(match self.kind {
            Kind::Rewritten => vec![
                run(10 * SECOND, "fail"),
                (2 * MINUTE, Action::User(Deed::DeleteJob { cron: cron(), pick: 0 })),
                (UPHEAVAL, Action::Replace(cron())),
                (UPHEAVAL + 30 * SECOND, Action::List),
                run(6 * MINUTE, "complete"),
            ],
            Kind::Recreated => {
                vec![run(10 * SECOND, "fail"), (UPHEAVAL, Action::User(Deed::Delete(cron()))), (UPHEAVAL + 1, create())]
            }
            Kind::Unlabelled => vec![(UPHEAVAL, label(Value::Null)), (UPHEAVAL + 4 * MINUTE, label("true".into()))],
        });
        actions.into_iter().map(|(after, action)| (self.from + after, action)).collect()
    }

    /// What is wrong with `said`, which has the time, the channel and the word of everything about this CronJob.
    pub(super) fn judge(&self, said: &[(Ms, &str, &str)]) -> Option<String> {
        let of = |channel: &'static str| said.iter().filter(move |it| it.1 == channel);
        let chat: Vec<&str> = of("chat").map(|it| it.2).collect();
        let expected = match self.kind {
            Kind::Rewritten => ["failed", "recovered"],
            Kind::Recreated => ["failed", "deleted"],
            Kind::Unlabelled => ["stuck", "recovered"],
        };
        if chat != expected {
            return Some(format!("chat was told {chat:?}, not {expected:?}"));
        }
        let upheaval = self.from + UPHEAVAL;
        match self.kind {
            Kind::Rewritten => {
                let shown = ["list", "counts"].map(|it| Some(of(it).find(|it| it.0 >= upheaval + 30 * SECOND)?.2));
                (shown != [Some("Failing"), Some("0/1")]).then(|| format!("after the replace, list shows {shown:?}"))
            }
            Kind::Unlabelled => {
                let after_s = of("chat").next()?.0.saturating_sub(upheaval) / SECOND;
                (!(115..=220).contains(&after_s)).then(|| format!("the lost label was announced after {after_s} s"))
            }
            Kind::Recreated => None,
        }
    }
}
