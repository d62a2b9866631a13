//! What the supervisors of a CronJob controller are built from.

use std::sync::Arc;

use super::actor::{CronJobs, Message};
use super::failover::FailoverState;
use super::finalizers::Finalizers;
use super::shared::Shared;
use crate::controllers::term::{Blueprint, EngineSetup};
use crate::engine::Supervisor;

pub(super) struct CronJobBlueprint(pub(super) Arc<Shared>, pub(super) EngineSetup);

impl Blueprint for CronJobBlueprint {
    type Reconciler = CronJobs;

    fn supervisor(&self) -> Supervisor<CronJobs> {
        Supervisor::new(CronJobs { shared: self.0.clone(), failover: FailoverState::default() }, self.1.options())
    }

    /// Edits are facts about the objects and stay known.
    fn refill(&self, last: &Supervisor<CronJobs>, next: &Supervisor<CronJobs>) {
        self.0.reporter.reset_gauges();
        for cronjob in self.0.cronjobs.list() {
            let message = Message::Inherited(last.mail(&cronjob.key).flatten());
            next.send_existing(cronjob.key.clone(), message, |key| self.0.cronjobs.get(key).is_some());
        }
    }

    fn on_take_over(&self, supervisor: &Supervisor<CronJobs>) {
        supervisor.reconciler().failover.begin(&self.0);
    }
}

pub(super) struct FinalizerBlueprint(pub(super) Arc<Shared>, pub(super) EngineSetup);

impl Blueprint for FinalizerBlueprint {
    type Reconciler = Finalizers;

    fn supervisor(&self) -> Supervisor<Finalizers> {
        Supervisor::new(Finalizers(self.0.clone()), self.1.options())
    }

    /// A standby replica queues nothing. The held Jobs are listed when a term begins.
    fn refill(&self, _last: &Supervisor<Finalizers>, _next: &Supervisor<Finalizers>) {}
}
