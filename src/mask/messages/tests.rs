//! Messages in the forms that Kubernetes and its usual add-ons write. Each secret has the word `made-up`.

use crate::mask::Mask;

fn masked(message: &str) -> String {
    Mask::default().apply_to_message(message, message.len(), &[])
}

/// A message, and the words of it that a user needs.
const WITH_SECRETS: [(&str, &str); 21] = [
    ("couldn't parse image name \"bot:a/made-up+b==@host/app:1\": invalid reference format", "bot:***@host/app:1"),
    ("Back-off pulling image \"https://bot:12/made-up@host:5000/app:1\"", "/app:1"),
    ("denied the request: DB_PASSWORD has plain value made-up; use a Secret", "has plain value ***; use a Secret"),
    ("env 'API_TOKEN' contains a hard-coded value \"made-up two\" in container main", "in container main"),
    ("DB_PASSWORD is set to made-up, which is not allowed", "which is not allowed"),
    ("API_KEY must not have the literal value made-up-8", "must not have the literal value"),
    ("Failed to apply default image tag \"https://bot:made-up@host/app:1\": invalid reference format", "@host/app:1"),
    ("Back-off pulling image \"https://bot:made-up@host/app:1\"", "@host/app:1"),
    ("Failed to pull image \"bot:made-up@registry.example/app:1\": not found", "@registry.example/app:1"),
    ("MountVolume.SetUp failed for volume \"smb://bot:made-up@files/share\" : timed out", "@files/share"),
    ("hook failed: \u{1b}[31mpassword\u{1b}[0m=\u{1b}[1mmade-up\u{1b}[0m was refused", "was refused"),
    ("message: \"\\x1b[31mpass=made-up \\u001b[0mAuthorization: \\x1b[1mBearer made-up\"", "message: "),
    (
        "MountVolume.MountDevice failed for volume \"archive\" : rpc error: code = Internal desc = mount failed: exit \
         status 32\nMounting command: mount\nMounting arguments: -t cifs -o username=ledger,password=made-up-42 \
         //files/ledger /mnt/archive\nOutput: mount error(13): Permission denied",
        "//files/ledger /mnt/archive\nOutput: mount error(13): Permission denied",
    ),
    (
        "pods \"export-1-k2x9w\" is forbidden: ValidatingAdmissionPolicy 'no-plain-password' with binding \
         'no-plain-password' denied request: use a Secret for DB_PASSWORD=made-up-41",
        "'no-plain-password' denied request: use a Secret for DB_PASSWORD=",
    ),
    (
        "resource Pod/shop/sync-1 was blocked due to the following policies \n\nno-secrets:\n  check-password: \
         'validation error: the variable\n    password: made-up-1 is not from a Secret'\n",
        "no-secrets:\n  check-password: 'validation error: the variable",
    ),
    (
        "Liveness probe failed: Get \"http://10.0.0.7:8080/health?key=made-up-2\": context deadline exceeded",
        "context deadline exceeded",
    ),
    (
        "container create failed: executable file `/bin/backup made-up-3` not found in $PATH: No such file",
        "`/bin/backup ***` not found",
    ),
    (
        "container create failed: time=\"2026-03-02T08:00:00Z\" level=error msg=\"runc create failed: unable to start \
         container process: exec: \\\"mysql -pmade-up-4\\\": executable file not found in $PATH\"",
        "executable file not found",
    ),
    (
        "unable to start container process: exec: \"./backup.sh made-up-5\": stat ./backup.sh made-up-5: no such file \
         or directory",
        "stat ./backup.sh ***: no such file",
    ),
    (
        r#"Invalid value: core.PodSpec{Env:[]core.EnvVar{{Name:"API_TOKEN", Value:"made-up-6"}}}: field is immutable"#,
        "field is immutable",
    ),
    (r#"Invalid value: {"Env":[{"Name":"API_TOKEN","Value":"made-up-7"}]}: field is immutable"#, "field is immutable"),
];

const WITHOUT_SECRETS: [&str; 16] = [
    "DB_PASSWORD has a plain value instead of a secretKeyRef",
    "API_TOKEN has no value. Set it from a Secret",
    "Back-off pulling image \"token:1.2@sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08\"",
    "registry.example/app@sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08: not found",
    "admission webhook \"validate.kyverno.svc-fail\" denied the request: resource Pod/shop/sync-29984736-k2x9w was \
     blocked due to the following policies mounts: limit-api-token: 'validation error: Mount it as a volume.'",
    "resource Job/shop/sync-29984736 was blocked due to the following policies \n\nno-plain-password:\n  \
     autogen-check-secrets: Secrets must be mounted as volumes.\n  no-token: 'Set automountServiceAccountToken: false'\n",
    "admission webhook \"vpol.validate.kyverno.svc-fail\" denied the request: Policy no-plain-password failed: \
     DB_PASSWORD must come from a Secret.",
    "admission webhook \"validation.gatekeeper.sh\" denied the request: [no-token] Automounting the token is disallowed",
    "MountVolume.SetUp failed for volume \"pvc-7c1d0e52-41aa-4b0f-8d37-5e6f7a8b9c0d\" : vol-0f9e8d7c6b5a43210 is in use",
    "MountVolume.SetUp failed for volume \"api-token\" : hostPath type check failed: /etc/token is not a file",
    "MountVolume.SetUp failed for volume \"tls\" : secret \"tls-2026-a1b2c3d4e5\" not found",
    "Back-off pulling image \"vault-token:1.14.2\"",
    "couldn't find key DB_PASSWORD in Secret shop/db-credentials-v2",
    "pods \"rotate-password-29984736-k2x9w\" is forbidden: exceeded quota: compute, requested: cpu=2, used: cpu=7",
    "Operation cannot be fulfilled on cronjobs.batch \"rotate-token\": StorageError: invalid object, Code: 4",
    "0/3 nodes are available: 3 node(s) had untolerated taint {dedicated: secrets}.",
];

#[test]
fn secrets_are_masked_and_the_reason_stays() {
    for (message, reason) in WITH_SECRETS {
        let shown = masked(message);
        assert!(!shown.contains("made-up") && shown.contains(reason), "{shown}");
    }
}

#[test]
fn names_and_reasons_stay_whole() {
    for message in WITHOUT_SECRETS {
        assert_eq!(masked(message), message);
    }
}

#[test]
fn a_stored_message_that_was_masked_stays_as_it_is() {
    for message in WITH_SECRETS.map(|(message, _)| message).into_iter().chain(WITHOUT_SECRETS) {
        let stored = Vec::from_iter(masked(message).split_whitespace()).join(" ");
        // A cause does not keep the words that introduce the list of policies.
        let stored = stored.replace("the following policies", "");
        assert_eq!(Mask::default().update_message(&stored), None, "{stored}");
    }
}

#[test]
fn a_pattern_also_masks_a_name() {
    let (mask, message) = (Mask::new(&["acme-[0-9]+".to_owned()]).0, "no space for volume \"acme-4711\"");
    assert_eq!(mask.apply_to_message(message, message.len(), &[]), "no space for volume \"***\"");
}

#[test]
fn a_secret_is_masked_although_its_line_is_folded_before_it() {
    for words in ["API_TOKEN:", "password:", "mysqldump --password", "Authorization: Bearer", "DB_PASSWORD ="] {
        for (fold, end) in [("\n    ", ""), ("\r\n  ", ""), (" \n\t", ""), ("\n    ", ":")] {
            let message = format!(
                "was blocked due to the following policies \n\nno-plain-password:\n  env: 'validation\n    error: found \
                 {words}{fold}FAKEpassword60x9abcdef{end} in the template'\n  other-rule: is readable\n"
            );
            let masked = Mask::default().apply_to_message(&message, message.len(), &[]);
            assert!(!masked.contains("FAKE"), "{masked}");
            assert!(masked.contains("error: found ") && masked.contains("other-rule: is readable"), "{masked}");
        }
    }
}

#[test]
fn a_message_or_an_image_that_was_stored_with_a_secret_is_masked_again() {
    let mask = Mask::default();
    for (stored, expected) in [
        ("DB_PASSWORD has plain value made-up; use a Secret", "DB_PASSWORD has plain value ***; use a Secret"),
        ("image \"bot:a/made-up@host/app:1\" is invalid", "image \"bot:***@host/app:1\" is invalid"),
        ("hook failed: \\x1b[31mpass=made-up", "hook failed: \\x1b[31mpass=***"),
    ] {
        assert_eq!(mask.update_message(stored).as_deref(), Some(expected));
    }
    let masked = mask.apply_to_image("https://bot:made-up@host/app:1");
    assert_eq!([masked.as_str(), &mask.apply_to_image(&masked)], ["https://***@host/app:1"; 2]);
}
