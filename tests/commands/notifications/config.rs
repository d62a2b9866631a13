//! The section `notifications` in `config validate` and `run`.

use crate::notifications::{Directory, RECEIVERS};

#[test]
fn validate_finds_files_that_cannot_be_used() {
    let directory = Directory::new(RECEIVERS);
    directory.write("audit.url", "secret");
    let expected = [
        "config.yaml:5: notifications.receivers[0].urlFile: cannot read \"team.url\"",
        "config.yaml:6: notifications.receivers[1].urlFile: \"audit.url\" must contain one http",
    ];
    assert!(!directory.check("config validate config.yaml", 1, &expected).contains("secret"));
    for name in ["team.url", "audit.url"] {
        directory.write(name, "http://127.0.0.1/\n");
    }
    directory.check("config validate config.yaml", 0, &["config.yaml is valid"]);
}

#[test]
fn an_empty_section_and_null_fields_are_unset() {
    for section in ["", "  receivers:\n  heartbeat: ~\n", "  receivers: []\n"] {
        Directory::new(section).check("config validate config.yaml", 0, &["is valid"]);
    }
}

#[test]
fn an_invalid_pattern_is_reported_with_its_line_and_without_its_text() {
    Directory::new("  mask: ['ACME-[0-9]+']\n").check("config validate config.yaml", 0, &["is valid"]);
    let expected = [
        ":6: notifications.mask[1]: not a valid regular expression: unclosed group",
        ":7: notifications.mask[2]: must not match the empty text",
    ];
    for line in ["config validate config.yaml", "run --config config.yaml"] {
        let shown = Directory::new("  mask:\n  - a\n  - 'hunter(2'\n  - 'b*'\n").check(line, 2, &expected);
        assert!(!shown.contains("hunter"), "{shown}");
    }
}

#[test]
fn every_invalid_receiver_is_reported_with_its_line_and_without_its_url() {
    let shapes = "  receivers:
    - {name: a, type: mail, urlFile: a}
    - {name: b, type: slack, url: 'https://hooks.example/secret'}
    - {name: c, type: slack}
    - {name: d, name: e, type: slack, urlFile: d}
  heartbeat: https://hooks.example/secret
";
    let values = "  receivers:
    - {name: a, type: slack, urlFile: 'https://hooks.example/secret'}
    - {name: a, type: slack, urlFile: a, namespaces: [Shop]}
";
    let of_shapes = [
        ":5: notifications.receivers[0].type: unknown variant `mail`",
        ":6: notifications.receivers[1].url: unknown field",
        ":7: notifications.receivers[2]: missing field `urlFile`",
        ":8: notifications.receivers[3].name: duplicate field",
        ":9: notifications.heartbeat: invalid type",
    ];
    let of_values = [
        ":5: notifications.receivers[0].urlFile: must be the path",
        ":6: notifications.receivers[1].name: another receiver",
        ":6: notifications.receivers[1].namespaces[0]: \"Shop\"",
    ];
    for (section, expected) in [(shapes, &of_shapes[..]), (values, &of_values)] {
        for line in ["config validate config.yaml", "run --config config.yaml", "notify test a --config config.yaml"] {
            let shown = Directory::new(section).check(line, 2, expected);
            assert!(shown.lines().count() == expected.len() && !shown.contains("secret"), "{shown}");
        }
    }
}

#[cfg(feature = "sandbox")]
#[test]
fn a_missing_file_does_not_stop_the_controller() {
    use crate::support::process::{Running, api_server};

    let directory = Directory::new(RECEIVERS);
    let (_server, kubeconfig) = api_server(directory.0.path(), &[]);
    let flags = "run --cronjob-controller=all --config=config.yaml --logging-format=json \
                 --metrics-bind-address=0 --health-probe-bind-address=0";
    let mut running = Running::start(directory.command(flags).args(["--kubeconfig", &kubeconfig]));
    running.logged("caches have synced; starting workers", |_| true);
    assert!(running.seen.iter().any(|line| line["level"] == "WARN" && line["error"].to_string().contains("team.url")));
}

#[test]
fn a_bad_link_is_reported_with_its_field() {
    let section = "  links:
    - {name: logs, url: 'https://logs.example/?pod=${pod}'}
    - {name: wiki, url: 'https://user:secret@wiki.example/'}
";
    let expected = [
        ":5: notifications.links[0].url: has the unknown variable \"pod\"",
        ":6: notifications.links[1].url: must not",
    ];
    for line in ["config validate config.yaml", "run --config config.yaml"] {
        assert!(!Directory::new(section).check(line, 2, &expected).contains("secret"));
    }
}
