//! Tests of the validation of the `notifications` section, and of which receivers and kinds a CronJob is routed to.

use super::*;
use crate::model::NotificationKind::{Dismissed, Suspended};

/// What a CronJob's `notify` (`names`) and `notify-on` (`kinds`) annotations are parsed into.
fn subscription(names: Option<&[&str]>, kinds: Option<&[NotificationKind]>) -> Subscription {
    Subscription {
        receivers: names.map(|names| names.iter().map(|name| Arc::from(*name)).collect()),
        kinds: kinds.map(|kinds| kinds.iter().copied().collect()),
    }
}

fn fields(errors: &[ConfigError]) -> Vec<&str> {
    errors.iter().map(|error| error.field.strip_prefix("notifications.").unwrap()).collect()
}

#[test]
fn errors_are_reported_with_their_field() {
    let errors = config(json!({
        "receivers": [
            {"name": "ok", "type": "cloudevents", "urlFile": "/a", "allOutcomes": true, "namespaces": ["shop"]},
            {"name": "ok", "type": "slack", "urlFile": "/a", "allOutcomes": true},
            {"name": "none", "type": "slack", "urlFile": "https://example.com/secret", "namespaces": []},
            {"name": "a;b", "type": "slack", "urlFile": "/a", "namespaces": ["shop", "team-*"]},
        ],
        "heartbeat": {"urlFile": ""},
        "clusterName": "a\nb",
    }))
    .validate();
    let expected = "receivers[1].name receivers[1].allOutcomes receivers[2].name receivers[2].namespaces \
        receivers[3].name receivers[3].namespaces[1] clusterName receivers[2].urlFile heartbeat.urlFile";
    assert_eq!(fields(&errors).join(" "), expected);
    assert_eq!(errors[0].to_string(), r#"notifications.receivers[1].name: another receiver is also named "ok""#);
    assert!(!format!("{errors:?}").contains("secret"));
}

#[test]
fn unusable_files_are_reported_without_their_content() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str, content: &str| {
        std::fs::write(folder.path().join(name), content).unwrap();
        folder.path().join(name)
    };
    let (url, token, bad) = (file("url", " https://example.com/a\n"), file("token", "abc\n"), file("bad", "secret x"));
    let errors = config(json!({
        "receivers": [
            {"name": "a", "type": "slack", "urlFile": url, "tokenFile": token},
            {"name": "b", "type": "slack", "urlFile": bad, "tokenFile": bad, "caFile": bad},
            {"name": "c", "type": "slack", "urlFile": file("ftp", "ftp://example.com/secret")},
            {"name": "d", "type": "slack", "urlFile": "https://example.com/secret"},
        ],
        "heartbeat": {"urlFile": folder.path().join("missing"), "tokenFile": folder.path()},
    }))
    .check_files();
    let expected = "receivers[1].urlFile receivers[1].tokenFile receivers[1].caFile receivers[2].urlFile \
        receivers[3].urlFile heartbeat.urlFile heartbeat.tokenFile";
    assert_eq!(fields(&errors).join(" "), expected);
    assert!(!format!("{errors:?}").contains("secret"));
}

#[tokio::test(start_paused = true)]
async fn a_receiver_of_another_namespace_is_like_one_that_does_not_exist() {
    let private = json!({"name": "team", "type": "slack", "urlFile": "/a", "namespaces": ["shop"], "default": true});
    let rig = Rig::new(json!({"receivers": [private]}));
    let (chosen, directory) = (subscription(Some(&["team"]), None), rig.notifier.directory());
    let unknown = directory.unknown("other", &chosen);
    assert_eq!(unknown, Directory::default().unknown("other", &chosen));
    assert_eq!(unknown[0].to_string(), r#"namespace other has no receiver named "team""#);
    assert_eq!(directory.unknown("shop", &chosen), []);
    for subscription in [chosen, Subscription::default()] {
        assert_eq!(rig.notifier.route("other", &subscription), NotificationRoute::default());
        assert!(rig.notifier.route("shop", &subscription).0[0].changes.contains(Failed));
    }
    assert_eq!(rig.notifier.route("shop", &subscription(Some(&[]), None)), NotificationRoute::default());
    assert_eq!(&serde_json::from_value::<Directory>(json!(directory)).unwrap(), directory);
}

#[tokio::test(start_paused = true)]
async fn the_type_and_the_subscription_decide_the_kinds() {
    let mut value = receivers(&["slack", "alertmanager", "healthchecks", "cloudevents"]);
    let archive = json!({"name": "archive", "type": "cloudevents", "urlFile": "/a", "allOutcomes": true});
    value["receivers"].as_array_mut().unwrap().push(archive);
    let rig = Rig::new(value);
    let kinds = |name: &str, on| {
        let recipient = rig.notifier.route("shop", &subscription(Some(&[name]), on)).0.remove(0);
        [recipient.runs, recipient.changes, recipient.alerts].map(|kinds| Vec::from_iter(kinds.iter()))
    };
    let (all, changes) = (NotificationKind::ALL, &[Failed, Missed, Stuck, Behind, Recovered][..]);
    assert_eq!(kinds("slack", None), [&[Suspended], changes, &[]]);
    assert_eq!(kinds("cloudevents", None), [&[changes, &[Suspended]].concat()[..], changes, &[]]);
    assert_eq!(kinds("slack", Some(&[Succeeded])), [&[Succeeded][..], &[Recovered], &[]]);
    assert_eq!(kinds("alertmanager", Some(&[Failed, Skipped])), [&[][..], &[], &[Failed]]);
    assert_eq!(
        kinds("healthchecks", None),
        [&[changes, &[Succeeded, Skipped]].concat()[..], &[changes, &[Dismissed]].concat(), &[]]
    );
    assert_eq!(
        kinds("healthchecks", Some(&[Failed])),
        [&[Failed, Recovered, Succeeded, Skipped][..], &[Failed, Recovered, Dismissed], &[]]
    );
    assert_eq!(kinds("archive", Some(&[Failed])), [all, changes, &[]]);
    assert!(
        rig.notifier.route("shop", &Subscription::default()).0.iter().all(|recipient| &*recipient.name != "archive")
    );
}

#[test]
fn labels_that_prometheus_rejects_or_that_identify_an_alert_are_errors() {
    let labels = json!({"team": "example.com/team", "severity": "severity", "my-team": "a", "1st": "a", "__name__": "a",
        "namespace": "a", "tier": "not a key"});
    let errors = config(json!({"labels": labels})).validate();
    assert_eq!(fields(&errors), ["labels.1st", "labels.__name__", "labels.my-team", "labels.namespace", "labels.tier"]);
    let eleven = serde_json::Map::from_iter((0..11).map(|index| (format!("l{index}"), "a".into())));
    assert_eq!(fields(&config(json!({"labels": eleven})).validate()), ["labels"]);
}

#[test]
fn a_byte_order_mark_is_dropped_and_only_the_heartbeat_takes_the_url_of_one_check() {
    let folder = tempfile::tempdir().unwrap();
    let (url, token) = (folder.path().join("url"), folder.path().join("token"));
    std::fs::write(&url, "\u{feff}https://example.com/5bf66975-d4c7-4bf5-bcc8-b8d8a82ea278\r\n").unwrap();
    std::fs::write(&token, "\u{feff}abc\r\n").unwrap();
    let files = json!({"urlFile": url, "tokenFile": token});
    let config =
        config(json!({"receivers": [{"name": "a", "type": "healthchecks", "urlFile": url}], "heartbeat": files}));
    let errors = Vec::from_iter(config.check_files().into_iter().map(|error| error.problem));
    assert_eq!(errors, [ConfigProblem::File(FileError::UrlOfOneCheck(url))]);
    assert_eq!(config.heartbeat.unwrap().files().authorization().unwrap().unwrap(), "Bearer abc");
}
