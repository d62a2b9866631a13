//! Login prompts of credential plugins, and what kubectl accepts but these binaries reject.

use std::net::TcpListener;
use std::os::unix::process::CommandExt;
use std::process::{Command, Output};

use serde_json::{Value, json};

use crate::support::process::{api_server, binary, run, text};

const PROMPT: &str = "open the login page and enter ABCD";

/// A kubeconfig in block style, as kubectl writes it. Its last line is line 12.
fn kubeconfig(cluster: &Value, user: &Value) -> String {
    format!(
        "current-context: c\nclusters:\n- name: c\n  cluster: {cluster}\nusers:\n- name: c\n  user: {user}\n\
         contexts:\n- name: c\n  context:\n    cluster: c\n    user: c\n"
    )
}

fn output(command: &mut Command, kubeconfig: &str) -> Output {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, kubeconfig).unwrap();
    command.env("KUBECONFIG", file.path()).output().unwrap()
}

#[track_caller]
fn assert_list_fails(kubeconfig: &str, parts: &[&str]) {
    let output = output(binary().arg("list"), kubeconfig);
    let error = text(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{error}");
    assert!(parts.iter().all(|part| error.contains(part)) && !error.contains("secret"), "{error}");
}

/// A cluster whose server never responds, as long as the listener lives.
fn silent_cluster() -> (TcpListener, Value) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = format!("https://{}", listener.local_addr().unwrap());
    (listener, json!({"server": server, "insecure-skip-tls-verify": true}))
}

fn cluster_in(kubeconfig: &str) -> Value {
    let written: Value = serde_saphyr::from_str(&std::fs::read_to_string(kubeconfig).unwrap()).unwrap();
    written["clusters"][0]["cluster"].clone()
}

/// A user whose plugin prints [`PROMPT`], and then runs `script`.
fn prompting_user(script: &str) -> Value {
    json!({"exec": {"apiVersion": "client.authentication.k8s.io/v1", "interactiveMode": "Never",
        "command": "/bin/sh", "args": ["-c", format!("echo {PROMPT} >&2; {script}")]}})
}

#[test]
fn a_login_prompt_goes_to_standard_error_and_leaves_json_intact() {
    let folder = tempfile::tempdir().unwrap();
    let (_server, path) = api_server(folder.path(), &[]);
    let config = kubeconfig(&cluster_in(&path), &prompting_user(r#"echo '{"status": {"token": "secret"}}'"#));
    let output = output(binary().args(["list", "-A", "-o", "json"]), &config);
    assert_eq!(text(&output.stderr), format!("{PROMPT}\n"));
    assert!(output.status.success());
    serde_json::from_slice::<Value>(&output.stdout).unwrap();
}

#[test]
fn the_commands_for_users_show_a_login_prompt_once_and_do_not_copy_it_into_the_error() {
    let (_listener, cluster) = silent_cluster();
    let config = kubeconfig(&cluster, &prompting_user("exit 1"));
    for line in ["list", "trigger x", "next x", "doctor", "lint -A", "dashboard --port=0"] {
        let output = output(binary().args(line.split(' ')), &config);
        let printed = text(&output.stderr) + &text(&output.stdout);
        let error = printed.strip_prefix(PROMPT).unwrap_or_else(|| panic!("{line}: {printed}"));
        assert!(error.contains("credential plugin") && !error.contains(PROMPT), "{line}: {printed}");
    }
}

#[test]
fn run_the_watchdog_and_completion_show_no_login_prompt() {
    let (_listener, cluster) = silent_cluster();
    let config = kubeconfig(&cluster, &prompting_user("exit 1"));
    for line in ["run --cronjob-controller=none", "watchdog --config=config/default.yaml"] {
        let error = text(&output(binary().args(line.split(' ')), &config).stderr);
        assert!(error.contains("credential plugin") && !error.contains(PROMPT), "{line}: {error}");
    }
    let mut completer = Command::new(env!("CARGO_BIN_EXE_kubectl-cron"));
    let output = output(completer.arg0("kubectl_complete-cron").env_clear().args(["explain", ""]), &config);
    assert_eq!((text(&output.stdout), text(&output.stderr)), (":4\n".to_owned(), String::new()));
}

#[test]
fn the_errors_for_a_context_without_a_cluster_and_a_repeated_key_give_the_line_and_the_repair() {
    let (_listener, cluster) = silent_cluster();
    let valid = kubeconfig(&cluster, &json!({"token": "secret"}));
    for (more, parts) in [
        ("- {name: typo, context: {namespace: x}}", ["line 13 has no cluster", "kubectl config delete-context"]),
        ("- name: typo\n  context:\n    namespace: x", ["line 15 has no cluster", "kubectl config delete-context"]),
        ("preferences: {}\npreferences: {}", ["line 14 repeats a key", "remove"]),
        ("    user: secret", ["line 13 repeats a key", "remove"]),
        ("secret: 1\nsecret: 2", ["line 14 repeats a key", "remove"]),
    ] {
        assert_list_fails(&format!("{valid}{more}\n"), &parts);
    }
}

#[test]
fn a_long_label_in_tls_server_name_is_rejected_with_a_repair_that_works() {
    let (_listener, mut cluster) = silent_cluster();
    cluster["tls-server-name"] = json!(format!("{}.example.test", "a".repeat(64)));
    let config = kubeconfig(&cluster, &json!({"token": "secret"}));
    assert_list_fails(&config, &["at most 63", "kubectl proxy"]);

    // Like `kubectl proxy`, the sandbox serves plain HTTP.
    let folder = tempfile::tempdir().unwrap();
    let (_server, path) = api_server(folder.path(), &[]);
    let output = output(binary().args(["list", "--server", cluster_in(&path)["server"].as_str().unwrap()]), &config);
    assert!(output.status.success(), "{}", text(&output.stderr));
}

#[test]
fn the_error_for_the_flag_token_gives_the_repair_and_not_the_token() {
    for line in ["list --token secret", "explain x --token=secret", "--token secret list", "--token=secret doctor"] {
        let output = run(&line.split(' ').collect::<Vec<_>>());
        let error = text(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{error}");
        assert!(error.contains("kubectl config set-credentials"), "{error}");
        assert!(!error.contains("secret") && !error.contains("-- --token"), "{error}");
    }
}
