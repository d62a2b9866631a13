//! A watch event of a Pod costs the same however many siblings it has. Allocated bytes stand for the work, because they repeat.

use std::time::Duration;

use cronjob_controller::clock::Clock;
use cronjob_controller::sandbox::{Options, Sandbox};
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::Pod;
use kube::api::{Patch, PatchParams, PostParams};
use kube::{Api, Client, Resource};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::ALLOCATOR;
use crate::manager::{START, manager};

async fn create<K>(client: &Client, object: Value) -> K
where
    K: Resource<Scope = k8s_openapi::NamespaceResourceScope, DynamicType = ()>,
    K: Clone + Serialize + DeserializeOwned + std::fmt::Debug,
{
    let object = serde_json::from_value(object).unwrap();
    Api::<K>::default_namespaced(client.clone()).create(&PostParams::default(), &object).await.unwrap()
}

/// What the controller and the API server allocate while the `count` Pods of a Job without a CronJob start and succeed.
async fn allocated_for(count: usize) -> usize {
    let clock = Clock::starting_at(START.parse().unwrap());
    let sandbox = Sandbox::new(clock.clone(), 7, Options::default());
    let client = sandbox.client();
    let pod_spec = json!({"restartPolicy": "Never", "containers": [{"name": "main", "image": "work"}]});
    let job_spec = json!({"template": {"spec": pod_spec}});
    // Pods are watched only if there is a CronJob.
    let spec = json!({"schedule": "@yearly", "jobTemplate": {"spec": job_spec}});
    create::<CronJob>(&client, json!({"metadata": {"name": "other"}, "spec": spec})).await;
    let job: Job = create(&client, json!({"metadata": {"name": "wide"}, "spec": job_spec})).await;
    let stop = CancellationToken::new();
    let running = TaskTracker::new().spawn(manager(client.clone(), clock).run(stop.clone()));
    sleep(Duration::from_secs(5)).await;

    let before = ALLOCATOR.total_allocated();
    let owner =
        json!({"apiVersion": "batch/v1", "kind": "Job", "name": "wide", "uid": job.metadata.uid, "controller": true});
    let names = Vec::from_iter((0..count).map(|index| format!("wide-{index}")));
    for name in &names {
        let metadata = json!({"name": name, "labels": {"job-name": "wide"}, "ownerReferences": [owner]});
        create::<Pod>(&client, json!({"metadata": metadata, "spec": pod_spec})).await;
    }
    let pods: Api<Pod> = Api::default_namespaced(client);
    let ended = json!({"terminated": {"exitCode": 0, "startedAt": START, "finishedAt": START}});
    for (phase, state) in [("Running", json!({"running": {"startedAt": START}})), ("Succeeded", ended)] {
        let container =
            json!({"name": "main", "image": "work", "imageID": "", "ready": false, "restartCount": 0, "state": state});
        let patch = Patch::Merge(json!({"status": {"phase": phase, "containerStatuses": [container]}}));
        for name in &names {
            pods.patch_status(name, &PatchParams::default(), &patch).await.unwrap();
            // The controller handles each event while the siblings are still as they were.
            sleep(Duration::from_millis(1)).await;
        }
    }
    sleep(Duration::from_secs(1)).await;
    let allocated = ALLOCATOR.total_allocated() - before;
    stop.cancel();
    running.await.unwrap();
    allocated
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn four_times_the_pods_of_one_job_cost_four_times_as_much() {
    if crate::alone() {
        let (narrow, wide) = (allocated_for(750).await, allocated_for(3000).await);
        println!("{narrow} B for 750 Pods, {wide} B for 3,000");
        assert!(wide < narrow * 9 / 2, "{} times as much", wide as f64 / narrow as f64);
    }
}
