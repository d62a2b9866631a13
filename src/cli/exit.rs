//! Runs a command to its end, and turns its errors into messages and an exit code.

use std::process::{ExitCode, Termination};

use super::terminal;

/// The exit code for invalid input. It is the one that clap uses for usage errors.
pub(super) const INVALID_INPUT: u8 = 2;

/// Runs an async command to completion on a new tokio runtime, and prints its error if it fails.
pub(super) fn on_runtime<T: Termination>(command: impl Future<Output = anyhow::Result<T>>) -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return failed(&anyhow::Error::new(error).context("cannot start the runtime")),
    };
    let done = runtime.block_on(command);
    // The command has finished. Do not wait for blocking tasks, such as a call to a credential plugin that hangs.
    runtime.shutdown_background();
    match done {
        Ok(result) => result.report(),
        Err(error) => failed(&error),
    }
}

/// Prints each error in the input on its own line, and returns the exit code for invalid input.
pub(super) fn invalid<T: std::fmt::Display>(errors: &[T]) -> ExitCode {
    for error in errors {
        terminal::error(error);
    }
    ExitCode::from(INVALID_INPUT)
}

pub(super) fn failed(error: &anyhow::Error) -> ExitCode {
    terminal::error(with_causes(error));
    ExitCode::FAILURE
}

/// Formats an error and its causes as one line. An error often repeats its source's message, so a cause that is already
/// in the text is left out.
pub(super) fn with_causes(error: &anyhow::Error) -> String {
    error.chain().map(ToString::to_string).fold(String::new(), |message, cause| match &*message {
        "" => cause,
        known if known.contains(&cause) => message,
        _ => format!("{message}: {cause}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_each_cause_once() {
        let cause = std::io::Error::from_raw_os_error(2);
        let wrapped = crate::telemetry::CertificateError::Read { path: "/c".into(), source: cause };
        let error = anyhow::Error::new(wrapped).context("no certificate");
        assert_eq!(with_causes(&error), "no certificate: cannot read /c: No such file or directory (os error 2)");
        let distinct = anyhow::anyhow!("b").context("a");
        assert_eq!(with_causes(&distinct), "a: b");
    }

    #[test]
    fn a_command_exits_without_waiting_for_a_blocking_task() {
        // The blocking task hangs until the sender is dropped at the end of the test.
        let (release, released) = std::sync::mpsc::channel::<()>();
        let (started, has_started) = tokio::sync::oneshot::channel();
        let _done = on_runtime(async move {
            let _hanging = tokio::task::spawn_blocking(move || {
                started.send(()).unwrap();
                released.recv()
            });
            has_started.await?;
            Ok(())
        });
        drop(release);
    }
}
