//! An adopted CronJob is no less safe than before: beside webhooks and other owners, and while the controller is down.

mod admission;
mod installed;
mod namespaces;
mod outage;
mod owners;
mod release_name;
mod status_writer;
mod stopping;
