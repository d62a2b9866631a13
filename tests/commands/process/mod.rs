//! The controller as a process: its configuration, and what its ports serve to which client.

mod config;
mod controlplane;
mod documents;
mod layers;
mod logs;
mod mode;
mod namespaces;
mod observe;
mod ports;
mod restore;
