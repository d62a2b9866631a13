//! The `dashboard` command, over HTTP and in a browser.

mod chromium;
pub(crate) mod cluster;
mod command;
mod coordination;
mod grid;
mod history;
mod network;
mod outages;
mod pages;
pub(crate) mod pods;
mod runs;
pub(crate) mod served;
mod states;
