//! Checks of the sources and documents themselves.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

mod architecture;
mod documents;
mod image;
mod release;
mod version;
mod workflows;
