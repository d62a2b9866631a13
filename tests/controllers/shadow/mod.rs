//! Shadow mode beside a controller in charge: the sandbox's server, paused time, and peers that do right and wrong.

mod beside;
mod common;
mod peers;
mod rules;
