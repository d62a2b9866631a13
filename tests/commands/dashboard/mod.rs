//! The `dashboard` command, over HTTP and in a browser.

mod chromium;
mod cluster;
mod command;
mod pages;
mod served;
mod states;
