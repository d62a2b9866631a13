//! The same objects and the same edits, at the same time, on two fresh control planes: one with a controller of the real
//! kube-controller-manager, one with the binary under test. Both have the real garbage collector.
//!
//! [`cronjobs`] compares the CronJob controllers, [`jobs`] the Job controllers: each has its cases, does what they say ([`plane`]), and
//! writes down what it saw as facts ([`record`]). A difference passes only if its case expects it under a deviation rule of
//! `docs/parity.md`, and an expected difference must appear ([`verdict`]).

mod case;
mod cronjobs;
mod jobs;
mod plane;
mod record;
mod verdict;
