//! A child process: started, asked by way of the kernel, and ended with this value or with us.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, ensure};
use nix::time::ClockId;
use nix::unistd::Pid;
use tempfile::TempDir;

use super::support::guardian::Guardian;

/// What the kernel says of processes at one moment.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Usage {
    /// User and system time since they began.
    pub(crate) cpu_s: f64,
    /// Resident now.
    pub(crate) resident_mib: f64,
    /// Resident at most so far.
    pub(crate) peak_mib: f64,
    /// Resident now, without the mapped files such as the binary.
    pub(crate) own_mib: f64,
}

/// A process of ours with a folder of its own.
pub(crate) struct Process {
    name: String,
    child: Child,
    folder: TempDir,
    _guardian: Guardian,
}

impl Process {
    /// Starts `command`; what it logs goes to a file in its folder.
    pub(crate) fn start(name: &str, command: &mut Command) -> anyhow::Result<Self> {
        let folder = tempfile::Builder::new().prefix("herd-").tempdir()?;
        let mut guardian = Guardian::new(folder.path());
        let log = File::create(folder.path().join("log"))?;
        let child =
            command.stdin(Stdio::null()).stderr(log).spawn().with_context(|| format!("{name} does not start"))?;
        guardian.guard(&child);
        Ok(Self { name: name.to_owned(), child, folder, _guardian: guardian })
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// The first line on its standard output, which must have been piped.
    pub(crate) fn first_line(&mut self) -> anyhow::Result<String> {
        let mut line = String::new();
        if let Some(out) = self.child.stdout.take() {
            BufReader::new(out).read_line(&mut line)?;
        }
        ensure!(!line.is_empty(), "{} says nothing: {}", self.name, self.log());
        Ok(line)
    }

    /// Fails when it has ended.
    pub(crate) fn check(&mut self) -> anyhow::Result<()> {
        let ended = self.child.try_wait()?;
        ensure!(ended.is_none(), "{} has ended: {}", self.name, self.log());
        Ok(())
    }

    /// The end of what it logged.
    fn log(&self) -> String {
        let text = std::fs::read_to_string(self.folder.path().join("log")).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(20)..].join("\n")
    }

    /// Copies its log to `folder`.
    pub(crate) fn keep_log(&self, folder: &Path) -> anyhow::Result<()> {
        std::fs::create_dir_all(folder)?;
        let to = folder.join(format!("{}-{}.log", self.name, self.pid()));
        std::fs::copy(self.folder.path().join("log"), to)?;
        Ok(())
    }

    /// Lets the greatest resident size count from now on.
    pub(crate) fn forget_peak(&self) -> anyhow::Result<()> {
        Ok(std::fs::write(format!("/proc/{}/clear_refs", self.pid()), "5")?)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _gone = self.child.kill();
        let _code = self.child.wait();
    }
}

/// Measures the CPU time of some processes.
pub(crate) struct CpuTimer {
    pids: Vec<u32>,
    start_s: f64,
}

impl CpuTimer {
    pub(crate) fn start(pids: Vec<u32>) -> anyhow::Result<Self> {
        Ok(Self { start_s: usage(&pids)?.cpu_s, pids })
    }

    pub(crate) fn elapsed_s(&self) -> anyhow::Result<f64> {
        Ok(usage(&self.pids)?.cpu_s - self.start_s)
    }
}

/// The sum over `pids`.
pub(crate) fn usage(pids: &[u32]) -> anyhow::Result<Usage> {
    let mut sum = Usage::default();
    for pid in pids {
        let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
        sum.cpu_s += cpu_s(*pid)?;
        sum.resident_mib += mib(&status, "VmRSS:").unwrap_or_default();
        sum.own_mib += mib(&status, "RssAnon:").unwrap_or_default();
        sum.peak_mib += mib(&status, "VmHWM:").unwrap_or_default();
    }
    Ok(sum)
}

/// User and system time of all threads, also of those that have ended. In nanoseconds, where /proc has ticks of 10 ms.
fn cpu_s(pid: u32) -> anyhow::Result<f64> {
    let clock = ClockId::pid_cpu_clock_id(Pid::from_raw(pid.try_into()?))?;
    Ok(Duration::from(clock.now()?).as_secs_f64())
}

fn mib(status: &str, field: &str) -> Option<f64> {
    let line = status.lines().find_map(|line| line.strip_prefix(field))?;
    line.split_whitespace().next()?.parse::<f64>().ok().map(|kib| kib / 1024.0)
}

/// Waits until `pids` together use less than a twentieth of a core for two seconds; at most `patience`. Whether they did.
pub(crate) async fn calm(pids: &[u32], patience: Duration) -> anyhow::Result<bool> {
    let mut before = usage(pids)?.cpu_s;
    let mut calm = 0;
    for _ in 0..patience.as_secs() {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let now = usage(pids)?.cpu_s;
        calm = if now - before < 0.05 { calm + 1 } else { 0 };
        before = now;
        if calm == 2 {
            return Ok(true);
        }
    }
    Ok(false)
}
