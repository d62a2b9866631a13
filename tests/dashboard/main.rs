//! The `dashboard` command, over HTTP and in a browser.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

mod chromium;
mod cluster;
mod command;
mod pages;
mod served;
mod states;
#[path = "../support/mod.rs"]
mod support;
