//! Builds the command lines that messages suggest, so that the user can copy and run them unchanged.

use super::CronJobRecord;
use crate::model::Flavor;

/// Follows each advice to upgrade a Helm release. Not every GitOps tool can be detected, and not by every user.
pub(crate) const UNDER_GITOPS: &str = "Under a GitOps tool, change the values in Git instead";

/// How the user ran this program.
#[derive(Clone, Debug)]
pub(crate) struct Invocation {
    /// The name of the program, such as `kubectl cron` or `./cronjob-controller`.
    pub(crate) program: String,
    /// The connection flags, each with a leading space, that a command needs to reach the same cluster as the same
    /// user.
    pub(crate) flags: String,
    /// Those of them that Helm has, under its names.
    pub(crate) helm_flags: String,
}

impl Invocation {
    /// The command line that runs this program with `arguments`.
    pub(crate) fn own(&self, arguments: &str) -> String {
        format!("{} {arguments}{}", self.program, self.flags)
    }

    /// The command line that runs Helm with `arguments`.
    pub(crate) fn helm(&self, arguments: &str) -> String {
        format!("helm {arguments}{}", self.helm_flags)
    }

    /// The command line that runs kubectl with `arguments`.
    pub(crate) fn kubectl(&self, arguments: &str) -> String {
        format!("kubectl {arguments}{}", self.flags)
    }
}

impl CronJobRecord {
    /// The arguments that select this CronJob in a command of this program, such as `backup -n shop`.
    pub(crate) fn arguments(&self) -> String {
        format!("{} -n {}{}", self.key.name, self.key.namespace, self.api_flag())
    }

    /// The flag `--api` with a space before it, or nothing if a command does not need it.
    pub(crate) fn api_flag(&self) -> &'static str {
        match self.flavor {
            Flavor::Volcano => " --api volcano",
            Flavor::Kubernetes if self.may_have_namesake => " --api kubernetes",
            Flavor::Kubernetes => "",
        }
    }
}
