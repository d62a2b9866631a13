//! The process from outside: how it is configured, and what its ports show to whom.

mod config;
mod controlplane;
mod documents;
mod layers;
mod logs;
mod namespaces;
mod observe;
mod ports;
mod restore;
