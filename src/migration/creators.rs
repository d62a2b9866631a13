//! Checks whether admission treats a CronJob's Jobs and Pods differently when this controller creates them instead of
//! the built-in controllers. `adopt` and `doctor` use it.
//!
//! Sidecar injectors and policies often trust only the service accounts of kube-system. So the Job and its Pod are
//! created in server-side dry runs, impersonating the built-in controllers and this one in turn, and the results are
//! compared.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use chrono::TimeDelta;
use dashmap::DashMap;
use futures::{StreamExt, stream};
use serde_json::{Value, json};

use super::difference::{Change, differences};
use super::installation::user_name;
use super::{Client, CommandReporter, CronJobRecord, Installation};
use crate::api::{NewPod, decode_batch_job, new_job_body, pod_body, pod_path, pods_path, wire};
use crate::client::MERGE_PATCH;
use crate::jobs::PodAdditions;
use crate::model::{ApiFailure, CREATED_BY_ANNOTATION, Flavor, JobController, NewJob, ObjectKey, job_name};
use crate::util::percent;

/// The number of CronJobs that are checked at once. It is low because the dry runs call the cluster's webhooks.
const CONCURRENCY: usize = 4;
/// The maximum number of differing fields that one message names.
const MAX_PATHS: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Job(Flavor),
    Pod,
}

/// A result of the dry runs for one CronJob, with its message.
pub(super) enum AdmissionFinding {
    /// Only this controller's request is rejected.
    Rejected(String),
    /// Both requests are admitted, but the resulting specs differ.
    Altered(String),
    /// Only metadata differs, or the comparison was not possible.
    Remark(String),
}

/// Clients that impersonate the creators of one kind of object in one namespace.
struct Creators {
    /// `None` if the built-in controller cannot be impersonated, or may not create this kind.
    built_in: Option<Client>,
    ours: Client,
}

/// Returns the findings for each of `entries`, in the same order. Warns once for each reason why CronJobs could not be
/// checked.
pub(super) async fn compare_creators(
    client: &Client,
    installation: &Installation,
    entries: &[&CronJobRecord],
    report: &dyn CommandReporter,
) -> Vec<Vec<AdmissionFinding>> {
    let (mut creators, mut unchecked) = (BTreeMap::new(), Vec::new());
    for entry in client.progress.count("Checking who may create Jobs and Pods", entries.iter()) {
        let namespace = &entry.key.namespace;
        for kind in
            [Kind::Job(entry.flavor)].into_iter().chain((entry.flavor == Flavor::Kubernetes).then_some(Kind::Pod))
        {
            if let Entry::Vacant(slot) = creators.entry((namespace.clone(), kind)) {
                slot.insert(Creators::of(client, installation, namespace, kind, &mut unchecked).await);
            }
        }
    }
    for why in unchecked {
        report.warning(format!(
            "unchecked: whether admission webhooks and policies treat the Jobs and Pods of service account {} like those \
             of the built-in controllers, because {why}",
            installation.service_account
        ));
    }
    let comparison = Comparison { installation, creators, unresponsive: DashMap::new() };
    let findings = stream::iter(entries).map(|entry| comparison.check(entry)).buffered(CONCURRENCY);
    let findings = client.progress.count_stream("Checking admission", findings).collect().await;
    for (namespace, failure) in BTreeMap::from_iter(comparison.unresponsive) {
        report.warning(format!(
            "unchecked: admission in namespace {namespace}, because a dry run failed: {}. An admission webhook that hangs \
             also delays the runs there",
            quote(&failure)
        ));
    }
    findings
}

impl Kind {
    fn name(self) -> &'static str {
        if self == Self::Pod { "Pod" } else { "Job" }
    }

    fn built_in_account(self) -> ObjectKey {
        match self {
            Self::Job(Flavor::Kubernetes) => ObjectKey::new("kube-system", "cronjob-controller"),
            Self::Job(Flavor::Volcano) => ObjectKey::new("volcano-system", "volcano-controllers"),
            Self::Pod => ObjectKey::new("kube-system", "job-controller"),
        }
    }

    /// A dry run client that impersonates `account`, or `None` if the account may not create this kind in `namespace`.
    /// The error explains why that could not be determined.
    async fn creator(self, client: &Client, account: &ObjectKey, namespace: &str) -> Result<Option<Client>, String> {
        let client = client.dry_run_as(user_name(account)).ok_or("you are impersonating a user already")?;
        let (group, resource) = if let Self::Job(flavor) = self { (wire(flavor).group, "jobs") } else { ("", "pods") };
        let attributes = json!({"namespace": namespace, "group": group, "resource": resource, "verb": "create"});
        let review = json!({"spec": {"resourceAttributes": attributes}});
        // Every user may create a SelfSubjectAccessReview, so a 403 means that the impersonation was denied.
        match client.review("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", &review).await {
            Ok(review) => Ok((review["status"]["allowed"] == true).then_some(client)),
            Err(failure) if failure.code == 403 => Err(format!("you may not impersonate service account {account}")),
            Err(failure) => Err(format!("an access review failed: {failure}")),
        }
    }
}

impl Creators {
    /// Returns `None` if this controller may not create `kind` in `namespace`, or cannot be impersonated. The reasons
    /// that prevent a comparison are added to `unchecked`.
    async fn of(
        client: &Client,
        installation: &Installation,
        namespace: &str,
        kind: Kind,
        unchecked: &mut Vec<String>,
    ) -> Option<Self> {
        let mut note = |why: String| unchecked.extend((!unchecked.contains(&why)).then_some(why));
        let ours = kind.creator(client, &installation.service_account, namespace).await.map_err(&mut note).ok()??;
        let account = kind.built_in_account();
        let built_in = kind.creator(client, &account, namespace).await;
        let built_in = built_in
            .and_then(|client| client.ok_or(format!("service account {account} may not create {}s", kind.name())));
        Some(Self { built_in: built_in.map_err(note).ok(), ours })
    }
}

/// The state that the checks of all CronJobs share.
struct Comparison<'a> {
    installation: &'a Installation,
    creators: BTreeMap<(Arc<str>, Kind), Option<Creators>>,
    /// The namespaces where a dry run got no response. They are not tried again, because each further dry run would
    /// take as long.
    unresponsive: DashMap<Arc<str>, ApiFailure>,
}

impl Comparison<'_> {
    async fn check(&self, entry: &CronJobRecord) -> Vec<AdmissionFinding> {
        let (cronjob, kind, installation) = (entry, Kind::Job(entry.flavor), self.installation);
        let namespace = &cronjob.key.namespace;
        let creators = |kind| self.creators.get(&(namespace.clone(), kind))?.as_ref();
        let Some(jobs) = creators(kind) else { return Vec::new() };
        let default =
            JobController::default_for(&cronjob.spec.template, *namespace == installation.service_account.namespace);
        let manages_pods = entry.marks().managed_by.as_ref().map_or_else(
            || cronjob.job_controller.unwrap_or(default) == JobController::Configured,
            |name| *name == installation.job_controller,
        );
        let pods = creators(Kind::Pod).filter(|_| manages_pods && entry.flavor == Flavor::Kubernetes);

        // A Job is named after its scheduled time, so a time in the future avoids a conflict with an existing Job.
        let plain = NewJob::plain(cronjob.cronjob.clone(), installation.clock.wall() + TimeDelta::days(1), 0);
        let managed_by = pods.map(|_| &*installation.job_controller);
        let ours = new_job_body(entry.flavor, &NewJob { signed: true, ..plain.clone() }, managed_by);
        let bodies = [new_job_body(entry.flavor, &plain, None), ours];
        let (job, finding) = self.compare(kind, jobs, namespace, bodies).await;
        let mut findings = Vec::from_iter(finding);
        if let Some((pods, body)) = pods.zip(job.as_ref().and_then(first_pod)) {
            findings.extend(self.compare(Kind::Pod, pods, namespace, [body.clone(), body]).await.1);
        }
        if let Some(pods) = pods.filter(|_| findings.is_empty() && !self.unresponsive.contains_key(namespace)) {
            findings.extend(self.check_pod_update(entry, pods).await);
        }
        findings
    }

    /// Checks that this controller may patch a Pod, as a Job controller does to remove the tracking finalizer. That can
    /// only be tried on an existing Pod, so it uses one of the last scheduled run.
    async fn check_pod_update(&self, entry: &CronJobRecord, creators: &Creators) -> Option<AdmissionFinding> {
        let (key, built_in) = (&entry.key, creators.built_in.as_ref()?);
        let selector = format!("job-name={}", job_name(&key.name, entry.status.last_schedule_time?));
        let pods = built_in
            .get(&format!("{}?limit=1&labelSelector={}", pods_path(&key.namespace), percent::encode(&selector)))
            .await;
        let path = pod_path(&key.namespace, pods.ok()?["items"][0]["metadata"]["name"].as_str()?);
        let patch = async |client: &Client| {
            let patch = json!({"metadata": {"finalizers": null}}).to_string().into_bytes();
            client.patch(&path, MERGE_PATCH, patch).await
        };
        let failure = patch(&creators.ours).await.err().filter(ApiFailure::is_rejection)?;
        patch(built_in).await.is_ok().then(|| self.rejected(Kind::Pod, "updates", &failure))
    }

    /// Creates one object as the built-in controller, as this controller, and as the built-in controller again. Returns
    /// the object that was admitted for this controller, if any, and the finding, if any.
    async fn compare(
        &self,
        kind: Kind,
        creators: &Creators,
        namespace: &Arc<str>,
        [built_in_body, our_body]: [Vec<u8>; 2],
    ) -> (Option<Value>, Option<AdmissionFinding>) {
        let path = match kind {
            Kind::Job(flavor) => wire(flavor).jobs_path(Some(namespace)),
            Kind::Pod => pods_path(namespace),
        };
        let create = async |client: &Client, body: &[u8]| self.dry_run(client, namespace, &path, body).await;
        let as_built_in = async || Some(create(creators.built_in.as_ref()?, &built_in_body).await);
        // Our request goes between the other two. A timestamp that differs in our result then also differs between
        // those two, and so is ignored.
        let (first, ours, second) = (as_built_in().await, create(&creators.ours, &our_body).await, as_built_in().await);
        if self.unresponsive.contains_key(namespace) {
            return (None, None);
        }
        let finding = match (&ours, first, second) {
            (Err(failure), Some(Ok(_)), Some(Ok(_))) if failure.is_rejection() => {
                Some(self.rejected(kind, "creates", failure))
            }
            (Err(failure), ..) => Some(AdmissionFinding::Remark(format!(
                "a dry run of its {} fails, so its admission is unchecked: {}",
                kind.name(),
                quote(failure)
            ))),
            (Ok(ours), Some(Ok(first)), Some(Ok(second))) => self.altered(kind, &first, &second, ours),
            (Ok(_), Some(Err(failure)), _) | (Ok(_), _, Some(Err(failure))) => Some(AdmissionFinding::Remark(format!(
                "its {} is admitted for this controller, but not for {}: {}",
                kind.name(),
                kind.built_in_account(),
                quote(&failure)
            ))),
            (Ok(_), ..) => None,
        };
        (ours.ok(), finding)
    }

    async fn dry_run(
        &self,
        client: &Client,
        namespace: &Arc<str>,
        path: &str,
        body: &[u8],
    ) -> Result<Value, ApiFailure> {
        if let Some(failure) = self.unresponsive.get(namespace) {
            return Err(failure.clone());
        }
        let created = client.create(path, body.to_vec()).await;
        if let Err(failure) = &created
            && failure.is_ambiguous()
        {
            self.unresponsive.insert(namespace.clone(), failure.clone());
        }
        created.map(Option::unwrap_or_default)
    }

    fn rejected(&self, kind: Kind, verb: &str, failure: &ApiFailure) -> AdmissionFinding {
        let (name, built_in, ours) = (kind.name(), kind.built_in_account(), &self.installation.service_account);
        AdmissionFinding::Rejected(format!(
            "its {name} is admitted when {built_in} {verb} it, but rejected for {ours}: {}. {}",
            quote(failure),
            remedy(kind)
        ))
    }

    /// Describes how `ours` differs from the built-in controller's results `first` and `second`, if it does.
    fn altered(&self, kind: Kind, first: &Value, second: &Value, ours: &Value) -> Option<AdmissionFinding> {
        let mut found = differences(first, second, ours);
        let own = ["spec.managedBy".to_owned(), format!("metadata.annotations.{CREATED_BY_ANNOTATION}")];
        // This controller adds these two fields itself, so they are ignored if only our Job has them. A
        // `spec.managedBy` that a webhook sets on the built-in controller's Job is a real difference.
        found.retain(|(path, change)| *change != Change::Added || !own.contains(path));
        let is_metadata = |path: &str| path.starts_with("metadata.") || path.contains(".metadata.");
        found.sort_by_key(|(path, _)| is_metadata(path));
        let finding = if is_metadata(&found.first()?.0) { AdmissionFinding::Remark } else { AdmissionFinding::Altered };
        let describe = |(path, change): &(String, Change)| match change {
            Change::Missing => format!("lacks {path}"),
            Change::Added => format!("gains {path}"),
            Change::Changed => format!("differs in {path}"),
        };
        let mut list: Vec<_> = found.iter().take(MAX_PATHS).map(describe).collect();
        list.extend((found.len() > MAX_PATHS).then(|| format!("and differs in {} more", found.len() - MAX_PATHS)));
        let (name, built_in, ours) = (kind.name(), kind.built_in_account(), &self.installation.service_account);
        Some(finding(format!(
            "when {ours} creates its {name} instead of {built_in}, the {name} {}. {}",
            list.join(", "),
            remedy(kind)
        )))
    }
}

fn remedy(kind: Kind) -> &'static str {
    match kind {
        Kind::Job(_) => "Allow that service account in the webhook or policy",
        Kind::Pod => {
            "Allow that service account in the webhook or policy, or annotate the CronJob with \
             cronjob-controller.dev/job-controller=built-in"
        }
    }
}

/// The failure's message, shortened and without a final period, for use inside a sentence.
fn quote(failure: &ApiFailure) -> String {
    failure.brief().trim_end_matches(['.', '\n']).to_owned()
}

/// The Pod that a Job controller would create for `job`, apart from a completion index.
fn first_pod(job: &Value) -> Option<Vec<u8>> {
    let job = decode_batch_job(&job.to_string()).ok()?;
    let PodAdditions { generate_name, owner, .. } = PodAdditions::new(&job, None);
    let (labels, annotations, hostname, variable) = Default::default();
    let template_json = &job.spec.template.json;
    pod_body(&NewPod {
        template_json,
        generate_name: &generate_name,
        owner: &owner,
        labels,
        annotations,
        hostname,
        variable,
    })
    .ok()
}
