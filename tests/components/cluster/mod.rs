//! The client side of the API server: against real sockets (`stack`, `connect`) and against the sandbox with faults (`watches`, `writes`).

#[cfg(feature = "sandbox")]
mod common;
mod connect;
mod stack;
#[cfg(feature = "sandbox")]
mod watches;
#[cfg(feature = "sandbox")]
mod writes;
