//! Shadow mode on the sandbox in paused time, beside correct and faulty controllers.

mod beside;
mod common;
mod peers;
mod rules;
