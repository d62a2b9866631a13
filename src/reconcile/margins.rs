//! Margins for timers and clocks.

use chrono::TimeDelta;

/// Added to the delay of a requeue for a scheduled time, so that the run is due even if the timer fires slightly early.
pub const WAKE_DELAY: TimeDelta = TimeDelta::milliseconds(100);

/// The largest assumed clock skew between replicas and the API server. A Job whose scheduled time is further in the
/// future than this is not taken for a run that this controller started.
pub(crate) const CLOCKS_DIFFER_BY: TimeDelta = TimeDelta::hours(3);
