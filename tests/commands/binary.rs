//! The binary's exit codes, its output and its shutdown.

use crate::support::process::{run, text};

#[test]
fn next_says_when_a_schedule_starts_in_its_zone_and_in_utc() {
    let output = run(&["next", "--schedule", "30 2 * * *", "--time-zone", "America/New_York", "--from", "2026-03-07"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    let shown = text(&output.stdout);
    assert!(shown.contains("Sat 2026-03-07 02:30:00 -05:00  2026-03-07T07:30:00Z"), "{shown}");
    assert!(!shown.contains("2026-03-08 02:30") && !shown.contains("2026-03-08T02:30"), "it does not exist: {shown}");
}

#[cfg(target_os = "linux")]
const LIBRARIES: &str = "/libraries";

/// A root directory with the program and the libraries that the linker wants for it, and nothing else: no zone data, like an image
/// from scratch.
#[cfg(target_os = "linux")]
fn bare_root() -> tempfile::TempDir {
    let (folder, program) = (tempfile::tempdir().unwrap(), env!("CARGO_BIN_EXE_cronjob-controller"));
    std::fs::copy(program, folder.path().join("cronjob-controller")).unwrap();
    let linked = text(&std::process::Command::new("ldd").arg(program).output().unwrap().stdout);
    for line in linked.lines() {
        let Some(library) = line.split_whitespace().find(|word| word.starts_with('/')) else { continue };
        // Only the loader keeps its path. The others may be in a directory that just `/etc/ld.so.conf` names.
        let place = match line.split_once("=>") {
            Some((name, _)) => format!("{LIBRARIES}/{}", name.trim()),
            None => library.to_owned(),
        };
        let place = folder.path().join(place.trim_start_matches('/'));
        std::fs::create_dir_all(place.parent().unwrap()).unwrap();
        std::fs::copy(library, place).unwrap();
    }
    folder
}

/// `chroot`, which other users than root can run only in a user namespace.
#[cfg(target_os = "linux")]
fn chroot() -> std::process::Command {
    let is_root = std::process::Command::new("id").arg("-u").output().unwrap().stdout == b"0\n";
    if is_root {
        return std::process::Command::new("chroot");
    }
    let mut command = std::process::Command::new("unshare");
    command.args(["--map-root-user", "chroot"]);
    command
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs root or user namespaces"]
fn zones_are_known_without_zone_data_and_an_unknown_one_affects_only_its_cronjob() {
    let folder = bare_root();
    let next = |zone: &str| {
        let mut command = chroot();
        command.arg(folder.path()).args([
            "/cronjob-controller",
            "next",
            "--schedule",
            "30 2 * * *",
            "--time-zone",
            zone,
        ]);
        command.args(["--from", "2026-01-10T00:00:00Z"]).env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
        command.env("LD_LIBRARY_PATH", LIBRARIES).output().unwrap()
    };
    for (zone, first) in
        [("America/New_York", "07:30:00"), ("Asia/Singapore", "18:30:00"), ("Europe/Berlin", "01:30:00")]
    {
        let output = next(zone);
        assert_eq!(output.status.code(), Some(0), "{zone}: {}", text(&output.stderr));
        assert!(text(&output.stdout).contains(first), "{zone}: {}", text(&output.stdout));
    }
    let output = next("Mars/Olympus");
    assert_eq!(output.status.code(), Some(2));
    assert!(text(&output.stderr).contains("unknown time zone Mars/Olympus"), "{}", text(&output.stderr));
}

#[test]
fn invalid_input_ends_with_code_2_and_the_message_of_the_controllers() {
    for (arguments, message) in [
        (["next", "--schedule", "61 * * * *"], "end of range (61) above maximum (59): 61"),
        (["next", "--schedule", "* * * *"], "expected exactly 5 fields, found 4: [* * * *]"),
        (["next", "-f", "config/samples/invalid-minute.yaml"], "end of range (61) above maximum (59): 61"),
        (["run", "--log-level", "loud=everything"], "invalid"),
        (["run", "--concurrent-cron-job-syncs", "0"], "concurrent-cron-job-syncs must be greater than 0, but got 0"),
    ] {
        let output = run(&arguments);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}");
        assert!(text(&output.stderr).contains(message), "{arguments:?}: {}", text(&output.stderr));
    }
}

#[test]
fn a_missing_kubeconfig_is_named_and_ends_with_code_1() {
    let output = run(&["run", "--cronjob-controller=all", "--kubeconfig", "no/such/file.yaml"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(text(&output.stderr).contains("no/such/file.yaml"), "{}", text(&output.stderr));
}

#[test]
fn the_version_names_the_data_of_the_zones() {
    let shown = text(&run(&["--version"]).stdout);
    assert!(shown.starts_with(concat!("cronjob-controller ", env!("CARGO_PKG_VERSION"), " (tzdb 20")), "{shown}");
}

#[test]
fn a_completion_script_knows_the_flags_and_an_unknown_shell_is_invalid_input() {
    let output = run(&["completions", "bash"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    assert!(text(&output.stdout).contains("--time-zone"));
    assert_eq!(run(&["completions", "sh"]).status.code(), Some(2));
}

#[cfg(feature = "sandbox")]
mod sandbox {
    use std::io::{BufRead, BufReader};
    use std::process::{Child, Command, Stdio};

    use super::*;
    use crate::support::process::{KillOnDrop, api_server, binary};

    /// Sends a signal as `kill` does.
    fn signal(child: &Child, name: &str) {
        let status = Command::new("kill").args([format!("-{name}"), child.id().to_string()]).status().unwrap();
        assert!(status.success());
    }

    /// Reads lines until one contains `needle`; all lines so far.
    fn read_until(lines: &mut impl Iterator<Item = std::io::Result<String>>, needle: &str) -> Vec<String> {
        let mut seen = Vec::new();
        for line in lines {
            let line = line.unwrap();
            let found = line.contains(needle);
            seen.push(line);
            if found {
                return seen;
            }
        }
        panic!("the output ended without {needle:?}: {seen:#?}");
    }

    #[test]
    fn the_sandbox_starts_jobs_of_both_apis_and_stops_on_request() {
        let mut child =
            KillOnDrop::spawn(binary().args(["sandbox", "--speed", "20000", "--seed", "1"]).stdout(Stdio::piped()));
        let mut lines = BufReader::new(child.0.stdout.take().unwrap()).lines();
        let head = read_until(&mut lines, "created 11 of 12 objects");
        assert!(head.iter().any(|line| line.contains("rejected CronJob shop/invalid-minute")), "{head:#?}");
        read_until(&mut lines, "shop/allow-metrics        started");
        read_until(&mut lines, "ml/gpu-training           started");
        signal(&child.0, "TERM");
        // The rest must be read, or the child may wait for room in the pipe.
        let rest = lines.count();
        assert_eq!(child.0.wait().unwrap().code(), Some(0), "after {rest} more lines");
    }

    /// Nobody else would run it: it names no manager, and there is no built-in controller.
    #[test]
    fn a_job_ends_in_the_sandbox_however_the_job_controller_was_enabled() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("job.yaml");
        let job = "{apiVersion: batch/v1, kind: Job, metadata: {name: once}, spec: {template: {spec: {restartPolicy: Never, \
                   containers: [{name: c, image: busybox}]}}}}";
        std::fs::write(&file, job).unwrap();
        for flag in ["--job-controller=marked", "--controllers=*,kubernetes-job"] {
            let mut command = binary();
            command.args(["sandbox", "--speed", "2000", flag, "-f"]).arg(&file).stdout(Stdio::piped());
            let mut child = KillOnDrop::spawn(&mut command);
            let mut lines = BufReader::new(child.0.stdout.take().unwrap()).lines();
            read_until(&mut lines, "Completed: Job completed");
            signal(&child.0, "TERM");
            lines.for_each(drop);
            assert_eq!(child.0.wait().unwrap().code(), Some(0), "{flag}");
        }
    }

    #[test]
    fn objects_are_accepted_as_kubectl_prints_them() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("got.yaml");
        let got = "{apiVersion: v1, kind: List, items: [{apiVersion: batch/v1, kind: CronJob, metadata: {name: got, resourceVersion: '77', uid: u, \
                   ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: d, uid: d}]}, spec: {schedule: '* * * * *', jobTemplate: {spec: \
                   {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}}}]}";
        std::fs::write(&file, got).unwrap();
        let output = run(&["sandbox", "--for", "1s", "-f", file.to_str().unwrap()]);
        assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
        assert!(text(&output.stdout).contains("created 1 of 1 objects"), "{}", text(&output.stdout));
    }

    #[test]
    fn a_closed_output_pipe_does_not_harm_the_sandbox() {
        let mut child =
            KillOnDrop::spawn(binary().args(["sandbox", "--speed", "20000", "--for", "1s"]).stdout(Stdio::piped()));
        drop(child.0.stdout.take());
        assert_eq!(child.0.wait().unwrap().code(), Some(0));
    }

    #[test]
    fn a_kubeconfig_that_the_sandbox_did_not_write_is_never_overwritten() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("config");
        let path = file.to_str().unwrap();
        // Not even text, as in a comment in Latin-1.
        let precious = b"precious: \xfc";
        std::fs::write(&file, precious).unwrap();
        let output = run(&["sandbox", "--for", "1s", "--kubeconfig", path]);
        assert_eq!(output.status.code(), Some(1));
        assert!(text(&output.stderr).contains("not overwritten"), "{}", text(&output.stderr));
        assert_eq!(std::fs::read(&file).unwrap(), precious);
        std::fs::remove_file(&file).unwrap();
        for _twice in 0..2 {
            assert_eq!(run(&["sandbox", "--for", "1s", "--kubeconfig", path]).status.code(), Some(0));
        }
    }

    #[test]
    fn run_works_against_a_server_over_http_and_ends_with_code_0_on_sigterm() {
        let folder = tempfile::tempdir().unwrap();
        let (mut server, kubeconfig) = api_server(folder.path(), &[]);
        let mut child = KillOnDrop::spawn(
            binary()
                .args(["run", "--cronjob-controller=all", "--kubeconfig", &kubeconfig, "--logging-format", "json"])
                .args(["--metrics-bind-address", "127.0.0.1:0", "--health-probe-bind-address", "127.0.0.1:0"])
                .stderr(Stdio::piped()),
        );
        let mut log = BufReader::new(child.0.stderr.take().unwrap()).lines();
        for _controller in 0..2 {
            read_until(&mut log, "caches have synced");
        }
        signal(&child.0, "TERM");
        let rest: Vec<_> = log.map(Result::unwrap).collect();
        assert_eq!(child.0.wait().unwrap().code(), Some(0), "{rest:#?}");
        assert!(rest.last().is_some_and(|line| line.contains("ended")), "{rest:#?}");
        signal(&server.0, "INT");
        assert_eq!(server.0.wait().unwrap().code(), Some(0));
    }
}

#[test]
fn next_reports_annotations_that_will_not_take_effect() {
    let sample = include_str!("../../config/policies/jitter.yaml");
    let file = tempfile::NamedTempFile::new().unwrap();
    for (key, value, expected) in [
        ("dev/run.a", "2026-12-31..2027-01-02", "run.a will be rejected: its range includes the future"),
        ("dev/run.a", "2020-01-01..2026-01-01", "its range has more than 1000"),
        ("io/jitter", "5m", "cronjob-controller.io/jitter is ignored"),
        ("dev/history", r#"{"v":1,"uid":"u","paused":"2026-12-31T00:00:00Z","runs":[]}"#, "paused after failures"),
    ] {
        let mut cronjob: serde_json::Value = serde_saphyr::from_str(sample).unwrap();
        cronjob["metadata"]["uid"] = "u".into();
        cronjob["metadata"]["annotations"]["cronjob-controller.dev/pause-after-failures"] = "1".into();
        cronjob["metadata"]["annotations"][format!("cronjob-controller.{key}")] = value.into();
        std::fs::write(&file, cronjob.to_string()).unwrap();
        let output = run(&["next", "-f", file.path().to_str().unwrap(), "--from", "2027-01-01"]);
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert!(printed.contains(expected), "{printed}");
    }
}

#[test]
fn next_applies_the_policies_of_the_samples() {
    let samples = concat!(env!("CARGO_MANIFEST_DIR"), "/config/policies");
    for (name, from, first) in [
        ("calendar", "2028-12-31T12:00:00Z", "2029-01-02T06:00:00+01:00"),
        ("dst", "2027-03-28", "2027-03-28T03:00:00+02:00"),
        ("exclude", "2026-12-24", "2027-01-04T00:00:00+01:00"),
        ("jitter", "2027-01-01", "2027-01-01T01:00:09.073+01:00"),
        ("period", "2026-12-24", "2027-01-05T06:00:00+01:00"),
        ("schedules", "2027-01-10", "2027-01-29T18:00:00+01:00"),
    ] {
        let output = run(&["next", "-f", samples, "--from", from, "-o", "json"]);
        assert_eq!(text(&output.stderr), "");
        let all: Vec<serde_json::Value> = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(all.iter().find(|it| it["name"] == name).unwrap()["starts"][0]["local"], first, "{name}");
    }
}
