//! Compares the production code with recorded results of the upstream controllers and their schedule library.
//! `README.md` beside this file describes the recordings.

#![allow(clippy::unwrap_used, reason = "a vector that cannot be read has failed")]

mod compare;
mod handlers;
mod helpers;
mod loader;
mod oracle;
mod outdated;
mod peers;
mod schedule;
mod server;
mod sync;
