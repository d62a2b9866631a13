//! The manual's install for some namespaces, by a team that has only the `admin` role in them.

use serde_json::{Value, json};

use crate::node::client::{Node, has_condition};
use crate::node::installation::{JOB_CONTROLLER, NAME};
use crate::node::manual::{commands, run};
use crate::node::workload::cronjob;
use crate::support::process::text;

const PAGE: &str = "docs/operate/namespaces.md";
const REGISTRY: &str = "localhost/team";
const GROUP: &str = "shop-team";
const NAMESPACES: [&str; 2] = ["shop", "billing"];

pub(crate) fn a_team_installs_with_the_role_that_the_manual_prints(node: &Node) {
    node.import_controller(&format!("{REGISTRY}/{NAME}:{}", env!("CARGO_PKG_VERSION")));
    for namespace in NAMESPACES {
        let node = node.create_namespace(namespace);
        node.kubectl(&["create", "rolebinding", "admin", "--clusterrole=admin", "--group", GROUP]);
        node.create(&cronjob("report", "true"));
    }
    let as_team = format!("export KUBECONFIG={} REGISTRY={REGISTRY}", kubeconfig_of_team(node));
    let errors_of = |script: &str| {
        let output = node.command("bash").args(["-ec", &format!("{as_team}\n{script}")]).output().unwrap();
        assert!(!output.status.success(), "{script}: {}", text(&output.stdout));
        text(&output.stderr)
    };

    let [grant, install] = commands(PAGE, "Install as a team");
    let errors = errors_of(&install);
    assert!(errors.contains("attempting to grant RBAC permissions not currently held"), "{errors}");
    run(node, &as_team, &format!("helm uninstall {NAME} -n shop --no-hooks --wait"));
    run(node, "", &grant);
    run(node, &as_team, &install);
    // The Jobs in the controller's own namespace are left to the built-in Job controller.
    node.wait_until("a run of the adopted CronJob", || {
        let jobs = node.in_namespace("billing").list(&["jobs"]);
        jobs.iter().any(|job| job["spec"]["managedBy"] == JOB_CONTROLLER && has_condition(job, "Complete"))
    });

    for command in ["adopt --all", "doctor"] {
        let errors = errors_of(&format!("cronjob-controller {command} -n shop"));
        let finding = errors.lines().find(|line| line.starts_with("error:")).unwrap_or_default();
        let before_force = finding.split("--force").next().unwrap_or_default();
        assert!(before_force.contains("--lease"), "{errors}");
    }
    let release = format!("cronjob-controller release -n shop,billing --all --wait=3m --lease shop/{NAME}.shop");
    run(node, &as_team, &format!("{release}\nhelm uninstall {NAME} -n shop --wait"));
    node.kubectl(&[&["delete", "namespace"][..], &NAMESPACES].concat());
}

/// Writes a kubeconfig that impersonates a member of the team, and returns its path.
fn kubeconfig_of_team(node: &Node) -> String {
    let mut config: Value = node.kubectl(&["config", "view", "--flatten", "--minify", "-o=json"]).parse().unwrap();
    let user = &mut config["users"][0]["user"];
    user["as"] = json!("member");
    user["as-groups"] = json!([GROUP]);
    let path = node.directory().join("team.kubeconfig");
    std::fs::write(&path, config.to_string()).unwrap();
    path.display().to_string()
}
