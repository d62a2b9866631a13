//! What building the image needs from a clone and from `deploy/Dockerfile`.

use std::path::Path;
use std::process::Command;

fn git(arguments: &[&str]) -> String {
    let output = Command::new("git").current_dir(env!("CARGO_MANIFEST_DIR")).args(arguments).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Git for Windows sets `core.autocrlf`. A script with CRLF does not start, and a fuzz seed must keep its CRLF.
#[test]
#[ignore = "needs Git"]
fn a_checkout_on_windows_has_the_same_bytes() {
    let checkout = |autocrlf: &str| {
        let folder = tempfile::tempdir().unwrap();
        let prefix = format!("--prefix={}/", folder.path().display());
        git(&["-c", &format!("core.autocrlf={autocrlf}"), "checkout-index", "--all", &prefix]);
        folder
    };
    let (windows, linux) = (checkout("true"), checkout("false"));
    for file in git(&["ls-files", "-z"]).split_terminator('\0') {
        let read = |folder: &Path| std::fs::read(folder.join(file)).unwrap();
        assert!(read(windows.path()) == read(linux.path()), "{file} differs");
    }
}

#[test]
#[ignore = "needs Git"]
fn git_adds_a_new_fuzz_seed_without_converting_it() {
    let seed = "fuzz/seeds/config/crlf";
    let as_new_seed = git(&["-c", "core.autocrlf=true", "hash-object", "--path=fuzz/seeds/config/new", seed]);
    assert_eq!(as_new_seed, git(&["hash-object", "--no-filters", seed]));
}

/// buildx builds the architectures at the same time, and cargo's lock on its registry is outside the mount.
#[test]
fn each_architecture_has_its_own_locked_caches() {
    let words = include_str!("../../deploy/Dockerfile").split_whitespace();
    let mounts: Vec<_> = words.filter(|word| word.starts_with("--mount=type=cache")).collect();
    assert!(!mounts.is_empty());
    for mount in mounts {
        let has_own_id = mount.split(',').any(|option| option.starts_with("id=") && option.ends_with("$TARGETARCH"));
        assert!(has_own_id && mount.contains(",sharing=locked"), "{mount}");
    }
}

/// Buildah 1.28 keeps the first of two locks of a step, so a later step that mounts the same cache waits for ever.
#[test]
fn only_one_step_locks_caches() {
    let dockerfile = include_str!("../../deploy/Dockerfile").replace("\\\n", "");
    let steps: Vec<_> = dockerfile.lines().filter(|line| line.contains(",sharing=locked")).collect();
    assert_eq!(steps.len(), 1, "{steps:#?}");
}
