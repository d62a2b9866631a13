//! Why a CronJob cannot run.

/// Why a CronJob cannot run: label `reason` of `cron_invalid`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvalidReason {
    /// `spec.schedule` does not parse.
    Schedule,
    /// `spec.timeZone` is not a zone.
    TimeZone,
    /// `status.lastScheduleTime` lies ahead of the clock, so that nothing is due.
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
