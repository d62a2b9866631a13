//! Decides how long a simulated Job or Pod runs and how it ends. Annotations take precedence. Without them,
//! [`RunnerOptions`] supplies the defaults, which can include a random spread and a failure rate.

use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;

use super::{Outcome, RunnerOptions};
use crate::schedule::parse_duration_ns;

/// The annotation for the run's duration, such as `90s`.
pub(super) const DURATION: &str = "sandbox.cronjob-controller.dev/duration";
/// The annotation for the run's outcome: `complete`, `fail` or `hang`.
pub(super) const OUTCOME: &str = "sandbox.cronjob-controller.dev/outcome";
/// The annotation for the exit code of a failing Pod's containers.
const EXIT_CODE: &str = "sandbox.cronjob-controller.dev/exit-code";

/// The parsed sandbox annotations of a Job or Pod.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::sandbox) struct RunAnnotations {
    duration: Option<Duration>,
    outcome: Option<Outcome>,
    /// From 1 to 255.
    pub(in crate::sandbox) exit_code: Option<i32>,
}

impl RunAnnotations {
    /// Parses the annotations, which `annotation` looks up by name. `who` is the object's key, for log messages.
    pub(in crate::sandbox) fn read(who: &str, annotation: impl Fn(&str) -> Option<String>) -> Self {
        let code = |text: &str| text.parse().ok().filter(|code| (1..=255).contains(code));
        let duration = |text: &str| u64::try_from(parse_duration_ns(text).ok()?).ok().map(Duration::from_nanos);
        Self {
            duration: read(who, DURATION, annotation(DURATION), duration),
            outcome: read(who, OUTCOME, annotation(OUTCOME), Outcome::parse),
            exit_code: read(who, EXIT_CODE, annotation(EXIT_CODE), code),
        }
    }
}

/// The duration and outcome chosen for one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::sandbox) struct RunPlan {
    pub(in crate::sandbox) duration: Duration,
    pub(in crate::sandbox) outcome: Outcome,
}

impl RunPlan {
    pub(in crate::sandbox) fn draw(rng: &mut StdRng, options: &RunnerOptions, annotations: &RunAnnotations) -> Self {
        let extra = options.spread.mul_f64(rng.random::<f64>());
        let fails = rng.random_range(0..100) < options.failure_percent;
        let usual = if fails && options.outcome == Outcome::Complete { Outcome::Fail } else { options.outcome };
        Self {
            duration: annotations.duration.unwrap_or_else(|| options.duration.saturating_add(extra)),
            outcome: annotations.outcome.unwrap_or(usual),
        }
    }
}

/// Parses the value of one annotation. An invalid value is logged and ignored.
fn read<T>(who: &str, annotation: &str, text: Option<String>, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
    let text = text?;
    let value = parse(&text);
    if value.is_none() {
        tracing::warn!(who, annotation, text, "the stand-in cannot read this annotation and ignores it");
    }
    value
}

/// Computes an FNV-1a hash, which is the same on every machine and in every release.
pub(in crate::sandbox) fn hash_of(bytes: impl Iterator<Item = u8>) -> u64 {
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3))
}
