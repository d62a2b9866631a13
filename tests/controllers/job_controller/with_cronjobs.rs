//! The Job controller in one process with the other controllers.

use cronjob_controller::controllers::REGISTRY;
use cronjob_controller::jobs::Mandate;
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::resources::find;
use http::Method;
use serde_json::{Value, json};

use crate::job_controller::world::*;

const CRONJOBS: &str = "/apis/batch/v1/namespaces/default/cronjobs";

/// Starts all controllers beside the CronJob `tick`, with `more` merged into its Job template.
async fn with_cronjob(more: Value, annotations: Value) -> World {
    let mut world = World::new();
    world.kill().await;
    (world.options.mandate, world.options.job_managed_by) = (Mandate::marked(OURS), Some(OURS.into()));
    let pod = json!({"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}});
    let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob",
        "metadata": {"name": "tick", "annotations": annotations},
        "spec": {"schedule": "* * * * *", "concurrencyPolicy": "Forbid", "jobTemplate": {"spec": {"template": pod}}}});
    let mut cronjob = world.request(Method::POST, CRONJOBS, &cronjob).await.unwrap();
    json_patch::merge(&mut cronjob["spec"]["jobTemplate"], &more);
    assert!(world.sandbox.store_unvalidated(find("batch", "v1", "cronjobs").unwrap(), &cronjob));
    world.sandbox.requests().reset();
    world.start_these(&Vec::from_iter(&REGISTRY));
    world.pass(70).await;
    world
}

async fn only_job(world: &World) -> Value {
    let list = world.request(Method::GET, "/apis/batch/v1/namespaces/default/jobs", &Value::Null).await;
    let [job] = <[Value; 1]>::try_from(list.unwrap()["items"].as_array().unwrap().clone()).unwrap();
    job
}

#[tokio::test(start_paused = true)]
async fn each_kind_is_watched_once_and_its_metrics_keep_their_names() {
    let world = with_cronjob(json!({}), json!({})).await;
    let watches = [("batch", "jobs"), ("", "pods"), ("", "events")];
    assert_eq!(watches.map(|(group, plural)| world.sandbox.requests().of(Verb::Watch, group, plural)), [1; 3]);
    for resource in [
        "jobs.batch",
        "jobs.batch of kubernetes-job",
        "jobs.batch of kubernetes-ttl-after-finished",
        "pods",
        "pods of jobs.batch",
    ] {
        assert_eq!(world.metric(&format!(r#"reflector_objects{{resource="{resource}"}}"#)), 1.0, "{resource}");
    }
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_only_the_job_controller_cannot_decode_still_holds_back_its_cronjob() {
    let world = with_cronjob(json!({}), json!({})).await;
    let mut job = only_job(&world).await;
    job["spec"]["parallelism"] = "two".into();
    assert!(world.sandbox.store_unvalidated(jobs(), &job));
    world.pass(130).await;
    assert_eq!(only_job(&world).await["metadata"]["uid"], job["metadata"]["uid"]);
    assert!(world.events(&job).await.contains(&"UnreadableObject".to_owned()));
    assert_eq!(world.counts().iter().map(|it| it.jobs).next(), Some(1));
    assert_eq!(world.metric(r#"reflector_unreadable_objects{resource="jobs.batch of kubernetes-job"}"#), 1.0);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_template_with_a_field_that_is_not_implemented_is_left_to_the_built_in_controller() {
    let rule = json!({"name": "fatal", "action": "FailJob", "onExitCodes": {"operator": "In", "values": [3]}});
    let insists = json!({"cronjob-controller.dev/job-controller": "cronjob-controller"});
    for template in [
        json!({"spec": {"scheduling": {"policy": {"gang": {}}}}}),
        json!({"spec": {"podFailurePolicy": {"rules": [rule]}}}),
        json!({"metadata": {"annotations": {"scheduling.k8s.io/workload-name": "training"}}}),
        json!({"metadata": {"annotations": {"scheduling.k8s.io/group-template-name": "workers"}}}),
    ] {
        for (annotations, manager) in [(json!({}), Value::Null), (insists.clone(), OURS.into())] {
            let world = with_cronjob(template.clone(), annotations).await;
            assert_eq!(only_job(&world).await["spec"]["managedBy"], manager, "{template}");
            world.end().await;
        }
    }
}
