//! The commands that messages suggest.

use super::CronJobRecord;
use crate::model::Flavor;

/// How the user ran this program.
#[derive(Clone, Debug)]
pub(crate) struct Invocation {
    /// Such as `kubectl cron` or `./cronjob-controller`.
    pub(crate) program: String,
    /// What a command must end with to reach the same cluster as the same user.
    pub(crate) flags: String,
}

impl Invocation {
    /// A command of this program.
    pub(crate) fn own(&self, arguments: &str) -> String {
        format!("{} {arguments}{}", self.program, self.flags)
    }

    pub(crate) fn kubectl(&self, arguments: &str) -> String {
        format!("kubectl {arguments}{}", self.flags)
    }
}

impl CronJobRecord {
    /// The arguments that select it in a command of this program.
    pub(crate) fn arguments(&self) -> String {
        let api = if self.flavor == Flavor::Volcano { " --api volcano" } else { "" };
        format!("{} -n {}{api}", self.key.name, self.key.namespace)
    }
}
