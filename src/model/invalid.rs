//! The reasons for which a CronJob cannot run, as its metric reports them.

/// Why a CronJob cannot run. This is the label `reason` of the metric `cron_invalid`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvalidReason {
    /// `spec.schedule` does not parse.
    Schedule,
    /// `spec.timeZone` is not a known time zone.
    TimeZone,
    /// `status.lastScheduleTime` is in the future, so no run is due.
    LastScheduleTime,
}

impl InvalidReason {
    pub(crate) const ALL: [Self; 3] = [Self::Schedule, Self::TimeZone, Self::LastScheduleTime];

    /// The text of the label.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Schedule => "schedule",
            Self::TimeZone => "time_zone",
            Self::LastScheduleTime => "last_schedule_time",
        }
    }
}
