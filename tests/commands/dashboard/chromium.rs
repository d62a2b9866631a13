//! Starts a dashboard in each state and runs the tests in `browser/` against them.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use cronjob_controller::sandbox::faults::Fault;
use serde_json::json;

use crate::dashboard::cluster::Cluster;
use crate::dashboard::states::hang;
use crate::support::process::{binary, text};

fn on_path(name: &str) -> Option<PathBuf> {
    env::split_paths(&env::var_os("PATH")?).map(|folder| folder.join(name)).find(|path| path.is_file())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a browser"]
async fn the_pages_work_in_a_browser() {
    let package = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/commands/dashboard/browser");
    let preferred = env::var("CHROMIUM").unwrap_or_else(|_| "chromium".to_owned());
    let chromium = [&*preferred, "chromium-browser", "google-chrome"].into_iter().find_map(on_path);
    let (Some(chromium), Some(node), true) = (chromium, on_path("node"), package.join("node_modules").is_dir()) else {
        panic!("needs Node.js, Chromium and the npm packages: run .ci/web install");
    };

    let offline = Cluster::start().await;
    let stale = offline.dashboard(&["-A"]).synced().await;
    offline.disconnect();
    let cluster = Cluster::start().await;
    cluster.add_bulk().await;
    let failures = Cluster::start().await;
    failures.add_export().await;
    failures.add_invoices().await;
    failures.add_periods().await;
    let restricted = Cluster::start().await;
    for fault in [
        Fault::refuse(403, None).namespace("ml"),
        Fault::refuse(403, None).namespace("shop").resource("batch", "jobs"),
        Fault::refuse(500, None).namespace("failed"),
        hang().namespace("slow"),
    ] {
        restricted.sandbox.faults().install(fault);
    }
    let setup = json!({
        "chromium": chromium,
        "binary": binary().get_program().to_str(),
        "api": format!("http://{}", cluster.address),
        "kubeconfig": cluster.kubeconfig.path(),
        "restricted": restricted.kubeconfig.path(),
        "failures": failures.kubeconfig.path(),
        "failuresApi": format!("http://{}", failures.address),
        "stale": stale.url,
    });
    let mut command = Command::new(node);
    command.args(["--test", "--test-concurrency=1", "--test-reporter=spec"]).current_dir(package);
    let output = command.env("DASHBOARD_SETUP", setup.to_string()).output().unwrap();
    println!("{}{}", text(&output.stdout), text(&output.stderr));
    assert!(output.status.success());
}
