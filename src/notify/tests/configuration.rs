use super::*;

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
fn mistakes_are_reported_with_their_field() {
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
        assert_eq!(rig.notifier.route("other", &subscription), Route::default());
        assert!(rig.notifier.route("shop", &subscription).kinds().contains(Failed));
    }
    assert_eq!(rig.notifier.route("shop", &subscription(Some(&[]), None)), Route::default());
    assert_eq!(&serde_json::from_value::<Directory>(json!(directory)).unwrap(), directory);
}

#[tokio::test(start_paused = true)]
async fn the_type_and_the_subscription_decide_the_kinds() {
    let mut value = receivers(&["slack", "alertmanager", "healthchecks", "cloudevents"]);
    let archive = json!({"name": "archive", "type": "cloudevents", "urlFile": "/a", "allOutcomes": true});
    value["receivers"].as_array_mut().unwrap().push(archive);
    let rig = Rig::new(value);
    let kinds = |names: &[&str], on| rig.notifier.route("shop", &subscription(Some(names), on)).kinds();
    let set = |kinds: &[NotificationKind]| kinds.iter().copied().collect::<crate::model::Kinds>();
    assert_eq!(kinds(&["slack", "cloudevents"], None), set(&[Failed, Missed, Stuck, Recovered]));
    assert_eq!(kinds(&["slack"], Some(&[Succeeded])), set(&[Succeeded, Recovered]));
    assert_eq!(kinds(&["alertmanager"], Some(&[Failed, Skipped])), set(&[Failed]));
    assert_eq!(kinds(&["healthchecks"], Some(&[Failed])), set(NotificationKind::ALL));
    assert_eq!(kinds(&["archive"], Some(&[Failed])), set(NotificationKind::ALL));
    assert!(!rig.notifier.route("shop", &Subscription::default()).wanting(Failed).any(|index| index == 4));
}
