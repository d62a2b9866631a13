//! Fails a test that has installed a fault which no request has hit, because that test has checked nothing.

use cronjob_controller::sandbox::Sandbox;

/// Checks when it is dropped.
pub(crate) struct FaultGuard {
    sandbox: Sandbox,
    /// How many faults may stay without a hit.
    pub(crate) tolerated: usize,
}

impl FaultGuard {
    pub(crate) fn new(sandbox: &Sandbox) -> Self {
        Self { sandbox: sandbox.clone(), tolerated: 0 }
    }
}

impl Drop for FaultGuard {
    fn drop(&mut self) {
        let unfired = self.sandbox.faults().unfired();
        assert!(
            unfired.len() <= self.tolerated || std::thread::panicking(),
            "these faults never hit a request: {unfired:?}"
        );
    }
}
