//! How CronJobs, Jobs and Pods are watched; the same for every controller.

use std::sync::Arc;

use super::Deps;
use super::namespaces::qualified;
use crate::api::{
    ALL_PODS_PATH, DecodeError, decode_batch_job, decode_calendar, decode_labelled_cronjob, decode_pod_and_owners,
    job_name_label, pods_path, wire,
};
use crate::clock::Clock;
use crate::cluster::{Cached, Reflector, ReflectorMetrics, ReflectorOptions, Sink, Store};
use crate::diagnosis::{Attempt, Event};
use crate::model::{BatchJob, Flavor, Pod, PodTemplate, Uid};
use crate::plan::{CALENDAR_LABEL, Calendar, CronJobObject};

/// What reflectors are made from.
pub(super) struct Source<'a> {
    /// For lists and watches.
    pub(super) watches: &'a kube::Client,
    pub(super) clock: &'a Clock,
    pub(super) seed: u64,
    pub(super) metrics: &'a ReflectorMetrics,
    /// `None` for the whole cluster.
    pub(super) namespace: Option<&'a str>,
}

impl<'a> Source<'a> {
    pub(super) fn of(deps: &'a Deps) -> Self {
        let Deps { watches, clock, seed, metrics, .. } = deps;
        Source { watches, clock, seed: *seed, metrics: &metrics.reflectors, namespace: deps.namespace.as_deref() }
    }

    fn options(&self, path: String, resource: &str, seed: u64) -> ReflectorOptions {
        ReflectorOptions::new(path, qualified(resource, self.namespace), seed)
    }

    /// The reflector of CronJobs: fills `store` and tells `sink`. Of their labels it keeps `labels`, for notifications.
    pub(super) fn cronjobs<S: Sink<CronJobObject>>(
        &self,
        flavor: Flavor,
        labels: Vec<(Arc<str>, String)>,
        store: &Store<CronJobObject>,
        sink: S,
    ) -> Reflector<CronJobObject, S> {
        let resource = format!("cronjobs.{}", wire(flavor).group);
        let options = self.options(wire(flavor).cronjobs_path(self.namespace), &resource, self.seed);
        let decode = move |text: &str| decode_labelled_cronjob(text, &labels).map_err(|error| error.told());
        Reflector::of_text(self.watches.clone(), self.clock.clone(), options, decode, sink, self.metrics)
            .filling(store.clone())
    }

    /// The reflector of Jobs: fills `store` and tells `sink`.
    pub(super) fn jobs<T: Cached, S: Sink<T>>(
        &self,
        flavor: Flavor,
        decode_job: fn(Flavor, &str) -> Result<T, DecodeError>,
        store: &Store<T>,
        sink: S,
    ) -> Reflector<T, S> {
        let seed = self.seed.wrapping_add(1);
        let options = self.options(wire(flavor).jobs_path(self.namespace), wire(flavor).jobs_resource, seed);
        let decode = move |text: &str| decode_job(flavor, text).map_err(|error| error.told());
        Reflector::of_text(self.watches.clone(), self.clock.clone(), options, decode, sink, self.metrics)
            .filling(store.clone())
    }

    /// The reflector of `batch/v1` Jobs in full: fills `store` and tells `sink`. `controller` tells its metrics from
    /// those of other caches of Jobs. A Job that `has_a_use` for no template is kept without one.
    pub(super) fn batch_jobs<S: Sink<BatchJob>>(
        &self,
        controller: &str,
        has_a_use: impl Fn(&BatchJob) -> bool + Send + Sync + 'static,
        store: &Store<BatchJob>,
        sink: S,
    ) -> Reflector<BatchJob, S> {
        let wire = wire(Flavor::Kubernetes);
        let resource = format!("{} of {controller}", wire.jobs_resource);
        let options = self.options(wire.jobs_path(self.namespace), &resource, self.seed.wrapping_add(2));
        let none = Arc::new(PodTemplate::default());
        let decode = move |text: &str| {
            let mut job = decode_batch_job(text).map_err(|error| error.told())?;
            if !has_a_use(&job) {
                job.spec.template = none.clone();
            }
            Ok::<_, String>(job)
        };
        Reflector::of_text(self.watches.clone(), self.clock.clone(), options, decode, sink, self.metrics)
            .filling(store.clone())
    }

    /// The reflector of Pods: fills `store` with those that concern Jobs, and tells `sink` of them. Before that,
    /// those with several owners are passed to `on_co_owned`.
    pub(super) fn pods<S: Sink<Pod>>(
        &self,
        on_co_owned: impl Fn(&Uid) + Send + Sync + 'static,
        store: &Store<Pod>,
        sink: S,
    ) -> Reflector<Pod, S> {
        let path = self.namespace.map_or_else(|| ALL_PODS_PATH.to_owned(), pods_path);
        let options = self.options(path, "pods", self.seed.wrapping_add(3));
        let decode = move |text: &str| {
            let (pod, owners) = decode_pod_and_owners(text).map_err(|error| error.told())?;
            if owners > 1 && pod.is_kept() {
                on_co_owned(&pod.uid);
            }
            Ok::<_, String>(pod)
        };
        Reflector::of_text(self.watches.clone(), self.clock.clone(), options, decode, sink, self.metrics)
            .filling(store.clone())
    }

    /// The reflector of the Pods of one API's Jobs, reduced to what a diagnosis needs.
    pub(super) fn attempts<S: Sink<Attempt>>(
        &self,
        flavor: Flavor,
        store: &Store<Attempt>,
        sink: S,
    ) -> Reflector<Attempt, S> {
        let path = self.core_path(&format!("pods?labelSelector={}", job_name_label(flavor)));
        let options = self.options(path, &format!("pods of {}", wire(flavor).jobs_resource), self.seed.wrapping_add(5));
        let decode = Attempt::decode;
        Reflector::of_text(self.watches.clone(), self.clock.clone(), options, decode, sink, self.metrics)
            .filling(store.clone())
    }

    /// The reflector of the Warning events that can explain a run.
    pub(super) fn warnings<S: Sink<Event>>(
        &self,
        flavor: Flavor,
        store: &Store<Event>,
        sink: S,
    ) -> Reflector<Event, S> {
        let path = self.core_path("events?fieldSelector=type%3DWarning");
        let options =
            self.options(path, &format!("events of {}", wire(flavor).jobs_resource), self.seed.wrapping_add(6));
        let decode = Event::decode;
        Reflector::of_text(self.watches.clone(), self.clock.clone(), options, decode, sink, self.metrics)
            .filling(store.clone())
    }

    fn core_path(&self, resource: &str) -> String {
        let scope = self.namespace.map(|namespace| format!("/namespaces/{namespace}")).unwrap_or_default();
        format!("/api/v1{scope}/{resource}")
    }

    /// The reflector of the ConfigMaps that are labelled as calendars.
    pub(super) fn calendars<S: Sink<Calendar>>(
        &self,
        controller: &str,
        store: &Store<Calendar>,
        sink: S,
    ) -> Reflector<Calendar, S> {
        let path = self.core_path(&format!("configmaps?labelSelector={CALENDAR_LABEL}%3Dtrue"));
        let options = self.options(path, &format!("calendars of {controller}"), self.seed.wrapping_add(4));
        let decode = |text: &str| decode_calendar(text).map_err(|error| error.told());
        Reflector::of_text(self.watches.clone(), self.clock.clone(), options, decode, sink, self.metrics)
            .filling(store.clone())
    }
}
