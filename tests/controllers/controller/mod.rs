//! The controllers against the API server in the process, under virtual time.

mod apis;
mod basics;
mod blocked;
mod cleanup;
mod clock_changes;
mod crowds;
mod edges;
mod edits;
mod election;
mod forged;
mod herd;
mod history;
mod hostile;
mod marked;
mod missed;
mod policies;
mod policy_oracle;
mod replicas;
mod scale;
mod server;
mod silence;
mod stale;
mod strangers;
mod twice;
mod week;
pub(crate) mod world;
mod zones;
