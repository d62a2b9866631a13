//! The registry of controllers: the names that `--controllers` accepts, and the feature gates that each one needs.

use crate::model::Flavor;

/// A controller that can be enabled by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Registration {
    /// The name in `--controllers`, logs and metrics.
    pub name: &'static str,
    /// The names of the upstream controller. `cronjob-controller` selects both CronJob controllers.
    pub aliases: &'static [&'static str],
    /// Whether `--controllers=*` includes it.
    pub on_by_default: bool,
    /// Feature gates that must all be on for it to start.
    pub gates: &'static [Gate],
    /// The objects that it reconciles.
    pub serves: Serves,
}

/// The objects that a controller reconciles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Serves {
    /// Starts the Jobs of the CronJobs of this API.
    CronJobs(Flavor),
    /// Runs the Pods of `batch/v1` Jobs.
    Jobs,
    /// Deletes finished `batch/v1` Jobs once their `ttlSecondsAfterFinished` has passed.
    ExpiredJobs,
}

/// All controllers, in the order in which they start.
pub static REGISTRY: [Registration; 4] = [
    Registration {
        name: "kubernetes-cronjob",
        aliases: &["cronjob-controller"],
        on_by_default: true,
        gates: &[],
        serves: Serves::CronJobs(Flavor::Kubernetes),
    },
    Registration {
        name: "volcano-cronjob",
        aliases: &["cronjob-controller"],
        on_by_default: true,
        gates: &[Gate::VolcanoJobSupport, Gate::CronVolcanoJobSupport],
        serves: Serves::CronJobs(Flavor::Volcano),
    },
    Registration {
        name: "kubernetes-job",
        aliases: &["job-controller"],
        on_by_default: false,
        gates: &[],
        serves: Serves::Jobs,
    },
    Registration {
        name: "kubernetes-ttl-after-finished",
        aliases: &["ttl-after-finished-controller"],
        on_by_default: false,
        gates: &[],
        serves: Serves::ExpiredJobs,
    },
];

impl Registration {
    /// The controllers that `--controllers=*` includes.
    #[cfg(feature = "sandbox")]
    pub fn by_default() -> Vec<&'static Self> {
        REGISTRY.iter().filter(|controller| controller.on_by_default).collect()
    }

    /// Whether `name` is this controller's name or one of its aliases.
    pub fn answers_to(&self, name: &str) -> bool {
        self.name == name || self.aliases.contains(&name)
    }
}

/// A feature gate. All are on by default, as in Volcano.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Gate {
    /// Volcano's feature gate for its Jobs.
    VolcanoJobSupport,
    /// Volcano's feature gate for its CronJobs.
    CronVolcanoJobSupport,
}

impl Gate {
    /// Every gate.
    pub const ALL: [Self; 2] = [Self::VolcanoJobSupport, Self::CronVolcanoJobSupport];

    /// Its name in `--feature-gates`.
    pub fn name(self) -> &'static str {
        match self {
            Self::VolcanoJobSupport => "VolcanoJobSupport",
            Self::CronVolcanoJobSupport => "CronVolcanoJobSupport",
        }
    }
}
