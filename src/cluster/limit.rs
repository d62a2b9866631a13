//! The adaptive limit on API requests in flight, which uses additive increase and multiplicative decrease.
//!
//! On real API servers the best limit was measured to be between 16 and 128. It depends on the server's size, which a
//! client cannot look up. So while requests are waiting for a slot, a limit of N grows by one after N timely responses.
//! It is halved when the server reports overload. Overload responses to requests that were sent before the last
//! decrease do not lower it again.

/// The API server accepts 100 concurrent streams on a connection, unless `--http2-max-streams-per-connection` is set.
/// Further requests wait in the transport in FIFO order, which would defeat the slots reserved for other namespaces. A
/// few streams are left for TokenReviews and SubjectAccessReviews.
const MAX_IN_FLIGHT: usize = 96;

/// The bounds of the number of requests in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Concurrency {
    /// The initial limit.
    pub start: usize,
    /// The lowest limit.
    pub min: usize,
    /// The highest limit.
    pub max: usize,
}

impl Default for Concurrency {
    fn default() -> Self {
        Self { start: 64, min: 16, max: MAX_IN_FLIGHT }
    }
}

/// The current limit on requests in flight.
#[derive(Clone, Debug)]
pub(crate) struct Limit {
    bounds: Concurrency,
    current: usize,
    /// The number of decreases so far.
    epoch: u64,
    /// The timely responses since the limit last changed, counted only while requests were waiting.
    responses: usize,
    /// The number of reserved slots, if it is not the default of an eighth.
    reserved: Option<usize>,
}

impl Limit {
    pub(crate) fn new(bounds: Concurrency) -> Self {
        let min = bounds.min.max(1);
        let bounds = Concurrency { min, max: bounds.max.max(min), ..bounds };
        Self { current: bounds.start.clamp(bounds.min, bounds.max), bounds, epoch: 0, responses: 0, reserved: None }
    }

    /// A limit that never changes.
    pub(crate) fn fixed(number: usize) -> Self {
        Self::new(Concurrency { start: number, min: number, max: number })
    }

    /// Reserves this many slots for tenants that have few requests in flight.
    pub(crate) fn with_reserved(self, slots: usize) -> Self {
        Self { reserved: Some(slots), ..self }
    }

    pub(crate) fn current(&self) -> usize {
        self.current
    }

    /// The number of slots that any tenant may use.
    pub(crate) fn shared(&self) -> usize {
        self.current.saturating_sub(self.reserved())
    }

    /// The number of slots that are reserved for tenants with few requests in flight.
    pub(crate) fn reserved(&self) -> usize {
        self.reserved.unwrap_or(self.current / 8)
    }

    pub(crate) fn epoch(&self) -> u64 {
        self.epoch
    }

    /// Records a timely response. It counts only if requests are waiting for a slot (`busy`), because otherwise it does
    /// not show that the server can handle the current limit.
    pub(crate) fn on_response(&mut self, busy: bool) {
        if !busy {
            return;
        }
        self.responses += 1;
        if self.responses >= self.current {
            self.responses = 0;
            self.current = (self.current + 1).min(self.bounds.max);
        }
    }

    /// Records an overload response to a request that was sent in `epoch`.
    pub(crate) fn on_congestion(&mut self, epoch: u64) {
        if epoch == self.epoch {
            self.epoch += 1;
            self.responses = 0;
            self.current = (self.current / 2).max(self.bounds.min);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn congestion_in_one_epoch_halves_the_limit_once_and_never_below_the_minimum() {
        let mut limit = Limit::new(Concurrency::default());
        let sent = limit.epoch();
        for _ in 0..10 {
            limit.on_congestion(sent);
        }
        assert_eq!(limit.current(), 32);
        for _ in 0..5 {
            limit.on_congestion(limit.epoch());
        }
        assert_eq!(limit.current(), 16);
    }

    #[test]
    fn the_limit_grows_by_one_per_round_of_responses_and_only_while_requests_wait() {
        let mut limit = Limit::new(Concurrency::default());
        (0..1000).for_each(|_| limit.on_response(false));
        assert_eq!(limit.current(), 64);
        (0..64).for_each(|_| limit.on_response(true));
        assert_eq!(limit.current(), 65);
        (0..100_000).for_each(|_| limit.on_response(true));
        assert_eq!(limit.current(), 96);
    }

    #[test]
    fn invalid_bounds_are_corrected() {
        assert_eq!(Limit::new(Concurrency { start: 5, min: 0, max: 0 }).current(), 1);
        assert_eq!(Limit::fixed(1).reserved(), 0);
    }
}
