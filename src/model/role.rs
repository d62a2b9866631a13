//! Whether an installation runs, observes or ignores a CronJob.

use super::{Adoption, Lapse};

/// What this controller does with one CronJob.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// This controller starts the runs.
    Runs,
    /// Another controller starts the runs, and this one records them.
    Observes,
    /// No controller starts the runs, because the adoption has a [`Lapse`]. This one reports that.
    Unattended,
    Ignores,
}

/// Which CronJobs the controller runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CronJobScope {
    /// All of them. The built-in controller must be off.
    All,
    /// The adopted ones, which have the label `cronjob-controller.dev/managed=true` and `startingDeadlineSeconds: 0`.
    Marked,
    /// None. The controller only observes CronJobs.
    None,
}

/// Selects the CronJobs to observe by the label `cronjob-controller.dev/observed`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Observe {
    /// All, except where the label is `false`.
    All,
    /// Only where the label is `true`.
    Labelled,
    /// No CronJob.
    None,
}

/// The flags `--cronjob-controller` and `--observe`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CronJobSelector {
    pub(crate) scope: CronJobScope,
    pub(crate) observe: Observe,
}

impl Default for CronJobSelector {
    fn default() -> Self {
        Self { scope: CronJobScope::All, observe: Observe::None }
    }
}

impl CronJobSelector {
    /// Runs the adopted CronJobs and observes the others.
    pub(crate) const MANAGED: Self = Self { scope: CronJobScope::Marked, observe: Observe::All };

    /// Whether the built-in CronJob controller runs too. It then does the housekeeping for all CronJobs, adopted ones
    /// included (rule `marked-only` in `docs/parity.md`).
    pub(crate) fn is_beside_built_in(self) -> bool {
        self.scope != CronJobScope::All
    }

    /// `observed_label` is the value of [`OBSERVED_LABEL`](super::OBSERVED_LABEL). A CronJob that has lost one of the
    /// two signs of adoption (`half_adoption`) is followed whatever `--observe` selects. `was_observed` is whether its
    /// run history is that of an observed CronJob.
    pub(crate) fn role(
        self,
        adoption: Adoption,
        half_adoption: Option<Lapse>,
        observed_label: Option<bool>,
        was_observed: bool,
    ) -> Role {
        let is_selected = match self.observe {
            Observe::All => observed_label != Some(false),
            Observe::Labelled => observed_label == Some(true),
            Observe::None => false,
        };
        match (self.scope, adoption) {
            (CronJobScope::All, _) | (CronJobScope::Marked, Adoption::Marked) => Role::Runs,
            (CronJobScope::None, Adoption::Marked) => Role::Unattended,
            (_, Adoption::DeadlineOnly) if half_adoption.is_some() => Role::Unattended,
            (_, Adoption::Unmarked | Adoption::LabelOnly) if is_selected || half_adoption.is_some() => Role::Observes,
            // With a starting deadline of 0, the built-in controller starts no run. That is reported only if it has
            // stopped the runs of an observed CronJob.
            (_, Adoption::DeadlineOnly) if is_selected && was_observed => Role::Observes,
            _ => Role::Ignores,
        }
    }
}
