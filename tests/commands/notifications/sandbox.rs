//! `sandbox` prints its notifications.

use std::io::{BufRead, BufReader, ErrorKind};
use std::net::TcpListener;
use std::process::Stdio;

use crate::notifications::Directory;
use crate::support::process::KillOnDrop;

/// The first message for `team` about the sample, whose runs fail. The sandbox must then exit on SIGTERM.
fn first_message(directory: &Directory, flags: &str) -> String {
    directory.write("notify.yaml", include_str!("../../../config/policies/notify.yaml"));
    let mut command = directory.command(&format!("sandbox -f notify.yaml --speed=600 --for=60s{flags}"));
    let mut sandbox = KillOnDrop::spawn(command.stdout(Stdio::piped()));
    let mut lines = BufReader::new(sandbox.0.stdout.take().unwrap()).lines().map(Result::unwrap);
    let message = lines.find_map(|line| Some(line.split_once("  notify   team ")?.1.trim().to_owned()));
    std::process::Command::new("kill").arg(sandbox.0.id().to_string()).status().unwrap();
    lines.for_each(drop);
    assert!(sandbox.0.wait().unwrap().success());
    message.expect("a message")
}

#[test]
fn any_receiver_name_is_accepted_without_a_configuration() {
    let event: serde_json::Value = first_message(&Directory::new(""), "").parse().unwrap();
    assert_eq!(event["type"], "dev.cronjob-controller.run.failed");
    assert_eq!(event["subject"], "default/notify");
}

#[test]
fn a_configured_receiver_decides_the_format_and_gets_nothing() {
    let directory = Directory::new("  receivers: [{name: team, type: slack, urlFile: team.url}]\n");
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    directory.write("team.url", format!("http://{}/", listener.local_addr().unwrap()));
    let message: serde_json::Value = first_message(&directory, " --config=config.yaml").parse().unwrap();
    assert!(message["text"].as_str().unwrap().contains("default/notify"), "{message}");
    listener.set_nonblocking(true).unwrap();
    assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}
