//! The requests that the server rejects, and its responses.

use serde_json::{Value, json};

use crate::sandbox::common::*;

#[tokio::test(start_paused = true)]
async fn every_rejection_is_a_status() {
    let sandbox = sandbox();
    post(&sandbox, JOBS, &job("a")).await;
    let cases = [
        ("GET", "/apis/batch/v1/namespaces/default/jobs/gone", 404, "NotFound"),
        ("GET", "/apis/batch/v1/namespaces/default/pumpkins", 404, "NotFound"),
        ("GET", "/apis/batch/v1/namespaces/default/jobs/a/scale", 404, "NotFound"),
        ("GET", "/apis/batch/v7/pumpkins", 404, "NotFound"),
        ("POST", "/apis/batch/v1/namespaces/default/jobs/a", 405, "MethodNotAllowed"),
        ("POST", "/apis/batch/v1/jobs", 405, "MethodNotAllowed"),
        ("PUT", "/apis/batch/v1/namespaces/default/jobs", 405, "MethodNotAllowed"),
        ("GET", "/apis/batch/v1/jobs?limit=many", 400, "BadRequest"),
        ("GET", "/apis/batch/v1/jobs?continue=rubbish", 400, "BadRequest"),
        ("GET", "/apis/batch/v1/jobs?resourceVersion=x", 400, "BadRequest"),
        ("GET", "/apis/batch/v1/jobs?labelSelector=a%20b", 400, "BadRequest"),
        ("GET", "/apis/batch/v1/jobs?watch=1&sendInitialEvents=true", 422, "Invalid"),
        ("POST", "/apis/batch/v1/namespaces/default/jobs?fieldValidation=Maybe", 422, "Invalid"),
    ];
    for (method, path, code, reason) in cases {
        let reply = try_send(&sandbox, request(method, path, "application/json", "{}")).await.unwrap();
        assert_eq!((reply.code, reply.text("/reason")), (code, reason), "{method} {path}: {}", reply.body);
        assert_eq!((reply.text("/kind"), reply.text("/status")), ("Status", "Failure"), "{method} {path}");
        assert_eq!(reply.body["code"], code);
        assert_eq!(reply.headers["content-type"], "application/json");
    }
    let nowhere = get(&sandbox, "/nowhere").await;
    assert_eq!((nowhere.code, nowhere.text("/message")), (404, "404 page not found"));
}

#[tokio::test(start_paused = true)]
async fn the_texts_are_those_of_the_real_server() {
    let sandbox = sandbox();
    let gone = get(&sandbox, &format!("{CRONJOBS}/x")).await;
    assert_eq!(gone.text("/message"), "cronjobs.batch \"x\" not found");
    let core = get(&sandbox, &format!("{CONFIGMAPS}/x")).await;
    assert_eq!(core.text("/message"), "configmaps \"x\" not found");
    let field = get(&sandbox, &format!("{JOBS}?fieldSelector=spec.foo%3D1")).await;
    assert_eq!((field.code, field.text("/message")), (400, "field label \"spec.foo\" not supported for Job"));
    let ahead = get(&sandbox, &format!("{JOBS}?resourceVersion=99999")).await;
    assert_eq!((ahead.code, ahead.text("/reason")), (504, "Timeout"));
    assert_eq!(ahead.text("/details/causes/0/reason"), "ResourceVersionTooLarge");
    assert_eq!(
        (&ahead.body["details"]["retryAfterSeconds"], &ahead.headers["retry-after"]),
        (&json!(1), &"1".parse().unwrap())
    );
}

#[tokio::test(start_paused = true)]
async fn bodies_must_be_json_of_the_right_kind_at_the_right_place() {
    let sandbox = sandbox();
    let protobuf = request("POST", JOBS, "application/vnd.kubernetes.protobuf", "k8s");
    assert_eq!(try_send(&sandbox, protobuf).await.unwrap().code, 415);
    let mut wanted = request("GET", JOBS, "application/json", "");
    wanted.headers_mut().insert("accept", "application/cbor".parse().unwrap());
    assert_eq!(try_send(&sandbox, wanted).await.unwrap().code, 406);
    let with = |pointer: &str, value: Value| {
        let mut object = job("a");
        object["kind"] = "Job".into();
        object["apiVersion"] = "batch/v1".into();
        object["metadata"]["namespace"] = "default".into();
        *object.pointer_mut(pointer).unwrap() = value;
        object
    };
    assert_eq!(post(&sandbox, JOBS, &json!([])).await.code, 400);
    assert_eq!(post(&sandbox, JOBS, &with("/kind", "Pod".into())).await.code, 400);
    assert_eq!(post(&sandbox, JOBS, &with("/apiVersion", "v1".into())).await.code, 400);
    assert_eq!(post(&sandbox, JOBS, &with("/metadata/namespace", "other".into())).await.code, 400);
    assert_eq!(post(&sandbox, JOBS, &with("/metadata/name", "".into())).await.code, 422);
    assert_eq!(post(&sandbox, JOBS, &with("/kind", "Job".into())).await.code, 201);
    assert_eq!(put(&sandbox, &format!("{JOBS}/a"), &with("/metadata/name", "b".into())).await.code, 400);
    assert_eq!(put(&sandbox, &format!("{JOBS}/z"), &with("/metadata/name", "z".into())).await.code, 404);
    let mut versioned = with("/metadata/name", "b".into());
    versioned["metadata"]["resourceVersion"] = "5".into();
    assert_eq!(post(&sandbox, JOBS, &versioned).await.code, 500);
}

#[tokio::test(start_paused = true)]
async fn a_full_quota_rejects_creates_and_counts_existing_objects() {
    let sandbox = sandbox();
    let quota = json!({ "metadata": { "name": "q" }, "spec": { "hard": { "count/jobs.batch": "1" } } });
    assert_eq!(post(&sandbox, "/api/v1/namespaces/default/resourcequotas", &quota).await.code, 201);
    assert_eq!(post(&sandbox, JOBS, &job("a")).await.code, 201);
    let full = post(&sandbox, JOBS, &job("b")).await;
    assert_eq!((full.code, full.text("/reason")), (403, "Forbidden"));
    assert_eq!(
        full.text("/message"),
        "jobs.batch \"b\" is forbidden: exceeded quota: q, requested: count/jobs.batch=1, used: count/jobs.batch=1, \
         limited: count/jobs.batch=1"
    );
    assert_eq!(post(&sandbox, JOBS, &job("a")).await.code, 403, "before the name is looked at");
    delete(&sandbox, &format!("{JOBS}/a?propagationPolicy=Background"), &Value::Null).await;
    assert_eq!(post(&sandbox, JOBS, &job("b")).await.code, 201);
}

#[tokio::test(start_paused = true)]
async fn pods_that_have_ended_use_up_no_quota_of_pods() {
    let sandbox = sandbox();
    let quota = json!({ "metadata": { "name": "q" }, "spec": { "hard": { "pods": "1" } } });
    assert_eq!(post(&sandbox, "/api/v1/namespaces/default/resourcequotas", &quota).await.code, 201);
    let pods = "/api/v1/namespaces/default/pods";
    let pod = |name: &str| json!({ "metadata": { "name": name }, "spec": pod_spec() });
    assert_eq!(post(&sandbox, pods, &pod("a")).await.code, 201);
    assert_eq!(post(&sandbox, pods, &pod("b")).await.code, 403);
    let ended = json!({ "status": { "phase": "Succeeded" } }).to_string();
    let patched = request("PATCH", &format!("{pods}/a/status"), "application/merge-patch+json", &ended);
    assert_eq!(try_send(&sandbox, patched).await.unwrap().code, 200);
    assert_eq!(post(&sandbox, pods, &pod("b")).await.code, 201);
}

#[tokio::test(start_paused = true)]
async fn small_patches_make_no_object_that_grows_without_end() {
    let sandbox = sandbox();
    post(&sandbox, CONFIGMAPS, &configmap("a", &"x".repeat(1 << 20))).await;
    let mut codes = Vec::new();
    for number in 0..5 {
        let copy = json!([{"op": "copy", "from": "/data/k", "path": format!("/data/k{number}")}]).to_string();
        let sent = request("PATCH", &format!("{CONFIGMAPS}/a"), "application/json-patch+json", &copy);
        codes.push(try_send(&sandbox, sent).await.unwrap().code);
    }
    assert_eq!(codes, [200, 500, 500, 500, 500]);
}

#[tokio::test(start_paused = true)]
async fn no_patch_makes_an_object_deeper_or_larger_than_a_request_could() {
    let sandbox = sandbox();
    post(&sandbox, CONFIGMAPS, &configmap("a", "x")).await;
    let patch = async |operations: Vec<Value>| {
        let body = Value::from(operations).to_string();
        let path = format!("{CONFIGMAPS}/a");
        try_send(&sandbox, request("PATCH", &path, "application/json-patch+json", &body)).await.unwrap()
    };
    let first = json!({"op": "add", "path": "/x", "value": {"b": {}}});
    let copy = |path: String| json!({"op": "copy", "from": "/x", "path": path});
    let nested = |levels: u32| (0..levels).map(|level| copy(format!("/x{}", "/b".repeat(1 << level))));
    let twice_as_large = (0..40).map(|number| copy(format!("/x/k{number}")));
    let nest_by_moves = (0..200).flat_map(|_| {
        let step = |op: &str, from: &str, path: &str| json!({"op": op, "from": from, "path": path, "value": {}});
        [step("move", "/x", "/y"), step("add", "", "/x"), step("move", "/y", "/x/b")]
    });
    for operations in [nested(14).collect::<Vec<_>>(), twice_as_large.collect(), nest_by_moves.collect()] {
        let reply = patch(std::iter::once(first.clone()).chain(operations).collect()).await;
        assert_eq!((reply.code, reply.text("/reason")), (422, "Invalid"), "{}", reply.body);
    }
    let many = patch(vec![json!({"op": "test", "path": "/kind", "value": "ConfigMap"}); 10_001]).await;
    assert_eq!(
        (many.code, many.text("/message")),
        (413, "Request entity too large: The allowed maximum operations in a JSON patch is 10000, got 10001")
    );
    let label = json!({"op": "copy", "from": "/metadata/name", "path": "/data/name"});
    assert_eq!(patch(vec![label]).await.text("/data/name"), "a", "the object is as it was, and can be patched");
}

#[tokio::test(start_paused = true)]
async fn a_body_beyond_three_megabytes_is_rejected() {
    let sandbox = sandbox();
    let reply = post(&sandbox, CONFIGMAPS, &configmap("a", &"x".repeat(3 * 1024 * 1024))).await;
    assert_eq!((reply.code, reply.text("/reason")), (413, "RequestEntityTooLarge"));
    assert_eq!(reply.text("/message"), "Request entity too large: limit is 3145728");
}
