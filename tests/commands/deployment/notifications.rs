//! The chart's values for receivers, the heartbeat and proxies.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cronjob_controller::notify::ReceiverType;
use serde_json::{Value, json};

use crate::deployment::chart::{configuration, takes_its_flags};
use crate::deployment::objects::{CHART, charted, charted_text, name, object, parse, read, rejection, template, text};
use crate::support::process::run;

pub(crate) const NOTIFYING: [&str; 6] = [
    r#"notifications.receivers=[
        {"name":"team","type":"slack","secretName":"chat","namespaces":["123"],"default":true},
        {"name":"on","type":"cloudevents","secretName":"hooks","urlKey":"u","tokenKey":"t","caKey":"ca.crt"}]"#,
    r#"notifications.heartbeat={"secretName":"hooks","urlKey":"beat"}"#,
    r#"notifications.clusterName="prod""#,
    r#"notifications.labels={"team":"example.com/team"}"#,
    r#"proxy.httpsProxy="http://proxy:3128""#,
    "networkPolicy.create=true",
];

/// The Secret and the key that the Pod has at `path`.
fn mounted(pod: &Value, path: &str) -> String {
    let find = |list: &Value, key: &str, value: &str| list.as_array()?.iter().find(|it| it[key] == value).cloned();
    let (directory, file) = path.rsplit_once('/').unwrap();
    let mount = find(&pod["containers"][0]["volumeMounts"], "mountPath", directory).unwrap();
    let secret = &find(&pod["volumes"], "name", text(&mount["name"])).unwrap()["secret"];
    assert!(mount["subPath"].is_null(), "{path} would not rotate");
    assert_eq!(secret["optional"], true, "the Pod would not start without {path}");
    format!("{}/{}", text(&secret["secretName"]), text(&find(&secret["items"], "path", file).unwrap()["key"]))
}

#[test]
fn the_chart_accepts_exactly_the_types_of_receiver_that_the_controller_has() {
    let chart: Value = read(&format!("{CHART}/values.schema.json")).parse().unwrap();
    let receiver = &chart["properties"]["notifications"]["properties"]["receivers"]["items"];
    let code = schemars::schema_for!(ReceiverType);
    assert_eq!(&receiver["properties"]["type"]["enum"], code.get("enum").unwrap());
}

#[test]
#[ignore = "needs Helm"]
fn every_file_of_the_configuration_is_a_secret_that_can_rotate() {
    let objects = charted("cronjob-controller", &NOTIFYING);
    takes_its_flags(&objects);
    let file = configuration(&objects);
    let section = &parse(&file)[0]["notifications"];
    let files = [
        "receivers/0/urlFile",
        "receivers/1/urlFile",
        "receivers/1/tokenFile",
        "receivers/1/caFile",
        "heartbeat/urlFile",
    ];
    let sources =
        files.map(|it| mounted(&template(&objects)["spec"], text(section.pointer(&format!("/{it}")).unwrap())));
    assert_eq!(sources, ["chat/url", "hooks/u", "hooks/t", "hooks/ca.crt", "hooks/beat"]);
    assert_eq!((&section["receivers"][0]["namespaces"], &section["clusterName"]), (&json!(["123"]), &json!("prod")));
    assert_eq!(section["labels"], json!({"team": "example.com/team"}));

    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("config.yaml");
    std::fs::write(&path, &file).unwrap();
    let output = run(&["config", "validate", path.to_str().unwrap()]);
    let errors = String::from_utf8(output.stderr).unwrap();
    assert_eq!((output.status.code(), errors.matches("cannot read").count()), (Some(1), files.len()), "{errors}");
}

#[test]
#[ignore = "needs Helm"]
fn the_proxy_leaves_out_the_api_server_and_egress_opens_only_for_notifications() {
    let objects = charted("cronjob-controller", &NOTIFYING);
    let expected = json!([
        {"name": "HTTPS_PROXY", "value": "http://proxy:3128"},
        {"name": "NO_PROXY", "value": "$(KUBERNETES_SERVICE_HOST),localhost,.svc,.cluster.local"},
    ]);
    assert_eq!(template(&objects)["spec"]["containers"][0]["env"], expected);
    let egress = |objects: &[Value]| object(objects, "NetworkPolicy/cronjob-controller")["spec"]["egress"][2].clone();
    assert_eq!(egress(&objects)["ports"][1]["port"], 9093);
    assert_eq!(egress(&charted("cronjob-controller", &NOTIFYING[2..])), Value::Null);
}

#[test]
#[ignore = "needs Helm"]
fn the_controller_and_the_commands_get_the_patterns_to_mask() {
    let objects = charted("cronjob-controller", &[r#"notifications.mask=["ACME-\\d+"]"#]);
    let shared = parse(text(&object(&objects, "ConfigMap/cronjob-controller")["data"]["config.yaml"]));
    for config in [parse(&configuration(&objects)), shared] {
        assert_eq!(config[0]["notifications"], json!({"mask": [r"ACME-\d+"]}));
    }
}

#[test]
#[ignore = "needs Helm"]
fn the_commands_get_the_links_without_the_receivers() {
    let links = json!([{"name": "logs", "url": "https://logs.example/?c=${cluster}"}]);
    let value = format!("notifications.links={links}");
    let values = [NOTIFYING[0], NOTIFYING[2], &value];
    let objects = charted("cronjob-controller", &values);
    assert_eq!(parse(&configuration(&objects))[0]["notifications"]["links"], links);
    let shared = parse(text(&object(&objects, "ConfigMap/cronjob-controller")["data"]["config.yaml"]));
    assert_eq!(shared[0]["notifications"], json!({"clusterName": "prod", "links": links}));
}

const SLACK_URL: &str = "https://hooks.slack.example/services/made-up";

#[test]
#[ignore = "needs Helm"]
fn the_slack_url_becomes_a_secret_and_a_default_receiver_of_the_replicas_and_the_watchdog() {
    let value = format!("notifications.slackUrl={}", json!(format!("{SLACK_URL}\n")));
    for others in [&[][..], &NOTIFYING[..]] {
        let values = [&[r#"cronJobs="marked""#, &value], others].concat();
        let objects = charted("cronjob-controller", &values);
        let config = parse(&configuration(&objects)).remove(0);
        let receivers = config["notifications"]["receivers"].as_array().unwrap();
        assert_eq!(receivers.len(), if others.is_empty() { 1 } else { 3 });
        let file = "/etc/cronjob-controller/receivers/slack/url";
        assert_eq!(
            receivers.last(),
            Some(&json!({"name": "slack", "type": "slack", "default": true, "urlFile": file}))
        );
        for deployment in ["Deployment/cronjob-controller", "Deployment/cronjob-controller-watchdog"] {
            let pod = &object(&objects, deployment)["spec"]["template"]["spec"];
            assert_eq!(mounted(pod, file), "cronjob-controller-slack/url");
        }

        let encoded = STANDARD.encode(SLACK_URL);
        assert_eq!(object(&objects, "Secret/cronjob-controller-slack")["data"], json!({"url": encoded}));
        let with_hooks = parse(&charted_text("cronjob-controller", &values));
        let has_url = |object: &&Value| ["made-up", &encoded].iter().any(|form| object.to_string().contains(form));
        assert_eq!(Vec::from_iter(with_hooks.iter().filter(has_url).map(name)), ["Secret/cronjob-controller-slack"]);
    }
}

#[test]
#[ignore = "needs Helm"]
fn an_unusable_slack_url_is_rejected_without_being_printed() {
    let with = |other: &str| format!(r#"notifications.slackUrl="{SLACK_URL}",{other}"#);
    for (values, field) in [
        (r#"notifications.slackUrl="hooks.slack.example/made-up""#.to_owned(), "notifications.slackUrl: must be"),
        (format!(r#"notifications.slackUrl="{SLACK_URL} {SLACK_URL}""#), "notifications.slackUrl: must be"),
        (format!(r#"notifications.slackUrl=["{SLACK_URL}"]"#), "slackUrl"),
        (with(r#"notifications.receivers=[{"name":"slack","type":"slack","secretName":"a"}]"#), "receivers[0].name"),
        (with(r#"config={"notifications":{"clusterName":"a"}}"#), "config.notifications cannot be combined"),
    ] {
        let error = rejection(&values);
        assert!(error.contains(field) && !error.contains("made-up"), "{values}: {error}");
    }
}
