//! The `process_*` metrics, with the names that Prometheus' client libraries use. They are read from `/proc` at each
//! scrape. Without `/proc`, only the start time is exported.

use std::fmt;
use std::fs;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

use crate::model::WallTime;

/// Clock ticks per second in `/proc/self/stat` (`USER_HZ`). It is 100 on every architecture that Linux still supports.
const TICKS_PER_S: f64 = 100.0;

/// The lines of `/proc/self/status` with the memory sizes, in kB. `/proc/self/statm` is not used, because it counts
/// pages, whose size differs between machines.
const RESIDENT: &str = "VmRSS:";
const VIRTUAL: &str = "VmSize:";

/// Collects the metrics of this process.
#[derive(Debug)]
pub(super) struct Process {
    start: WallTime,
}

impl Process {
    /// Creates a collector that reports `start` as the start time of the process.
    pub(super) fn started_at(start: WallTime) -> Self {
        Self { start }
    }
}

impl Collector for Process {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let start_s = self.start.timestamp_micros() as f64 / 1e6;
        let mut encode_metric = |name: &str, help: &str, metric: &dyn EncodeMetric| {
            metric.encode(encoder.encode_descriptor(name, help, None, metric.metric_type())?)
        };
        encode_metric(
            "process_start_time_seconds",
            "Start of the process in seconds since the Unix epoch",
            &ConstGauge::new(start_s),
        )?;
        if let Some(cpu_s) = fs::read_to_string("/proc/self/stat").ok().as_deref().and_then(cpu_seconds) {
            encode_metric(
                "process_cpu_seconds",
                "User and system CPU time spent in seconds",
                &ConstCounter::new(cpu_s),
            )?;
        }
        if let Ok(status) = fs::read_to_string("/proc/self/status") {
            if let Some(bytes) = bytes_of(&status, RESIDENT) {
                encode_metric(
                    "process_resident_memory_bytes",
                    "Resident memory size in bytes",
                    &ConstGauge::new(bytes),
                )?;
            }
            if let Some(bytes) = bytes_of(&status, VIRTUAL) {
                encode_metric("process_virtual_memory_bytes", "Virtual memory size in bytes", &ConstGauge::new(bytes))?;
            }
        }
        if let Ok(open) = fs::read_dir("/proc/self/fd") {
            encode_metric("process_open_fds", "Number of open file descriptors", &ConstGauge::new(open.count()))?;
        }
        if let Some(limit) = fs::read_to_string("/proc/self/limits").ok().as_deref().and_then(max_fds) {
            encode_metric("process_max_fds", "Maximum number of open file descriptors", &ConstGauge::new(limit))?;
        }
        Ok(())
    }
}

/// Returns the user plus system CPU time from `/proc/self/stat`. The command name is in parentheses and may itself
/// contain spaces and parentheses, so fields are counted from the last closing parenthesis.
fn cpu_seconds(stat: &str) -> Option<f64> {
    let (_, fields) = stat.rsplit_once(')')?;
    let mut times = fields.split_ascii_whitespace().skip(11).map(str::parse::<u64>);
    let user = times.next()?.ok()?;
    let system = times.next()?.ok()?;
    Some((user + system) as f64 / TICKS_PER_S)
}

/// Returns the size in bytes from the line of `/proc/self/status` that starts with `prefix`.
fn bytes_of(status: &str, prefix: &str) -> Option<u64> {
    let value = status.lines().find_map(|line| line.strip_prefix(prefix))?;
    value.trim().strip_suffix("kB")?.trim().parse::<u64>().ok()?.checked_mul(1024)
}

/// Returns the soft limit on open files from `/proc/self/limits`, or `None` if it is `unlimited`.
fn max_fds(limits: &str) -> Option<u64> {
    let line = limits.lines().find_map(|line| line.strip_prefix("Max open files"))?;
    line.split_ascii_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_is_found_after_a_command_with_spaces_and_parentheses() {
        let stat = "42 (a) b (c)) S 1 42 42 0 -1 4194560 100 0 0 0 250 50 7 8 20 0 3 0 100 1 2";
        assert_eq!(cpu_seconds(stat), Some(3.0));
        assert_eq!(cpu_seconds("nonsense"), None);
    }

    #[test]
    fn memory_is_read_in_bytes() {
        let status = "Name:\tx\nVmSize:\t    2000 kB\nVmRSS:\t     12 kB\n";
        assert_eq!(bytes_of(status, RESIDENT), Some(12 * 1024));
        assert_eq!(bytes_of(status, VIRTUAL), Some(2_048_000));
        assert_eq!(bytes_of("VmRSS: many kB", RESIDENT), None);
    }

    #[test]
    fn an_unlimited_number_of_files_is_not_reported() {
        assert_eq!(max_fds("Max open files            1024                 524288               files\n"), Some(1024));
        assert_eq!(max_fds("Max open files            unlimited            unlimited            files\n"), None);
    }
}
