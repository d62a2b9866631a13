//! A user who does what `explain` says, line by line: they paste each command, and act on the sentences.

use std::process::{Command, Output, Stdio};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use serde_json::{Value, json};

use super::cluster::{Cluster, Fault};
use super::rows::Mode;
use crate::support::process::text;

const DEADLINE_ANNOTATION: &str = "cronjob-controller.dev/starting-deadline-seconds";
/// The lines after which the user knows what is wrong with the template, and corrects it.
const REMEDIES: [&str; 2] = ["Set a numeric runAsUser", "Read its logs"];
/// While a command runs, virtual time advances in these steps, so that the controller's timers fire.
const STEP: Duration = Duration::from_millis(50);

pub(super) struct User {
    pub(super) cluster: Cluster,
    transcript: Vec<String>,
    /// The command that requested the run, until it has been repeated.
    request: Option<String>,
    /// The flags of an `explain` that said to try again later.
    postponed: Option<String>,
    deadline_advice: Option<String>,
}

impl User {
    pub(super) fn new(cluster: Cluster) -> Self {
        Self { cluster, transcript: Vec::new(), request: None, postponed: None, deadline_advice: None }
    }

    /// Stops the cluster. If `result` is an error, adds all that the user has read and done.
    pub(super) async fn end(self, result: Result<(), String>) -> Result<(), String> {
        self.cluster.end().await;
        result.map_err(|error| format!("{error}\n    {}", self.transcript.join("\n    ")))
    }

    pub(super) async fn request(&mut self, arguments: String) -> Result<(), String> {
        self.run(&arguments).await?;
        self.request = Some(arguments);
        Ok(())
    }

    /// Runs the binary with `arguments`, and returns its output.
    pub(super) async fn run(&mut self, arguments: &str) -> Result<String, String> {
        let process = self.spawn(arguments);
        let output = self.output_of(process, false).await;
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr).trim().to_owned()) }
    }

    /// Runs the binary, which must exit with `code`, and returns its stdout and stderr. With `--wait`, the Jobs go on
    /// working meanwhile.
    pub(super) async fn expect(&mut self, code: i32, arguments: &str) -> String {
        let process = self.spawn(arguments);
        let output = self.output_of(process, arguments.contains("--wait")).await;
        let printed = text(&output.stdout) + &text(&output.stderr);
        println!("$ {arguments}\n{printed}");
        assert_eq!(output.status.code(), Some(code), "{arguments}\n{printed}");
        printed
    }

    pub(super) async fn json(&mut self, arguments: &str) -> Value {
        self.run(&format!("{arguments} -o json")).await.unwrap().parse().unwrap()
    }

    /// Starts all `commands` before it waits for any. They must succeed. Returns their outputs.
    pub(super) async fn run_at_once(&mut self, commands: &[&str]) -> Vec<String> {
        let processes = Vec::from_iter(commands.iter().map(|arguments| self.spawn(arguments)));
        let mut outputs = Vec::new();
        for process in processes {
            let output = self.output_of(process, false).await;
            assert!(output.status.success(), "{}", text(&output.stderr));
            outputs.push(text(&output.stdout));
        }
        outputs
    }

    /// Runs `waiting`, and `other` once that has made its request `failed`. Returns the exit code and the stderr of `waiting`.
    pub(super) async fn run_beside(&mut self, waiting: &str, other: &str) -> (Option<i32>, String) {
        let process = self.spawn(waiting);
        while !self.cluster.annotations().to_string().contains(":\"failed ") {
            tokio::task::spawn_blocking(|| std::thread::sleep(STEP / 10)).await.unwrap();
            tokio::time::sleep(STEP).await;
        }
        self.expect(0, other).await;
        let output = self.output_of(process, true).await;
        (output.status.code(), text(&output.stderr))
    }

    /// The arguments of the commands that `explain` advises with these `arguments`, apart from those that only read, and
    /// the dismissal that is offered instead of a repair.
    pub(super) async fn advised_changes(&mut self, arguments: &str) -> Vec<String> {
        let explanation = self.json(&format!("explain {arguments}")).await;
        let commands = explanation["advice"].as_array().unwrap().iter().filter_map(|advice| advice["command"].as_str());
        let commands = commands.map(|command| command.split_once(' ').unwrap().1.to_owned());
        let only_reads =
            |command: &str| ["logs", "describe", "doctor", "explain"].iter().any(|it| command.starts_with(it));
        commands
            .filter(|command| {
                !only_reads(command) && !command.contains("keep-output") && !command.starts_with("dismiss")
            })
            .collect()
    }

    fn spawn(&mut self, arguments: &str) -> mpsc::Receiver<Output> {
        self.transcript.push(format!("{} $ {arguments}", self.cluster.now().format("%T")));
        let program = std::env::var_os("CRONJOB_ADVICE_BINARY");
        let mut command = Command::new(program.unwrap_or(env!("CARGO_BIN_EXE_cronjob-controller").into()));
        command.env_clear().env("KUBECONFIG", self.cluster.kubeconfig()).stdin(Stdio::null());
        command.args(shlex::split(arguments).unwrap());
        let (sender, receiver) = mpsc::channel();
        std::thread::spawn(move || sender.send(command.output().unwrap()));
        receiver
    }

    async fn output_of(&mut self, process: mpsc::Receiver<Output>, runs_jobs: bool) -> Output {
        let receiver = Arc::new(Mutex::new(process));
        loop {
            let is_busy = runs_jobs && self.cluster.is_busy();
            let (receiver, timeout) = (receiver.clone(), if is_busy { STEP / 10 } else { STEP });
            // Paused time stands still during a blocking task, while the sandbox goes on serving.
            match tokio::task::spawn_blocking(move || receiver.lock().unwrap().recv_timeout(timeout)).await.unwrap() {
                Ok(output) => return output,
                Err(mpsc::RecvTimeoutError::Timeout) if is_busy => self.cluster.tick().await,
                Err(mpsc::RecvTimeoutError::Timeout) => tokio::time::sleep(STEP).await,
                Err(mpsc::RecvTimeoutError::Disconnected) => panic!("the binary could not be started"),
            }
        }
    }

    /// Runs `explain` with `flags`, follows its advice, and returns its output.
    pub(super) async fn follow_advice(&mut self, flags: &str) -> Result<Value, String> {
        let explanation: Value = self.run(&format!("explain task -o json{flags}")).await?.parse().unwrap();
        let advice = explanation["advice"].as_array().unwrap();
        let sentence = |advice: &Value| advice["text"].as_str().unwrap().to_owned();
        let is_remedy = |sentence: &str| REMEDIES.iter().any(|remedy| sentence.starts_with(remedy));
        if !advice.iter().any(|advice| is_remedy(&sentence(advice))) {
            // The output has the cause even if the Job is gone.
            self.cluster.set_fault(Fault::None).await;
        }
        for advice in advice {
            let (sentence, command) = (sentence(advice), advice["command"].as_str());
            self.transcript.push(format!("    {sentence} {}", command.unwrap_or_default()));
            if is_remedy(&sentence) {
                self.cluster.set_fault(Fault::None).await;
            }
            match command {
                Some(command) => self.paste(command, &sentence).await?,
                None => self.act_on(&sentence, flags).await?,
            }
        }
        Ok(explanation)
    }

    /// Runs `explain` with `flags`, and then only the first `backfill` of its advice, if there is one.
    pub(super) async fn follow_first_backfill(&mut self, flags: &str) -> Result<(), String> {
        let explanation: Value = self.run(&format!("explain task -o json{flags}")).await?.parse().unwrap();
        for advice in explanation["advice"].as_array().unwrap() {
            if let Some(command) = advice["command"].as_str()
                && command.contains(" backfill ")
            {
                return self.paste(command, advice["text"].as_str().unwrap()).await;
            }
        }
        Ok(())
    }

    async fn paste(&mut self, command: &str, sentence: &str) -> Result<(), String> {
        let words: Vec<&str> = command.split(' ').collect();
        match words[1] {
            "logs" | "describe" | "doctor" => return Ok(()),
            "dismiss" if sentence.contains("instead") => return Ok(()),
            // It concerns the output of later failures.
            "annotate" if command.contains("keep-output") => return Ok(()),
            "delete" if words[2] == "job.batch" => {
                for name in words[3..].iter().take_while(|word| **word != "-n") {
                    self.cluster.delete_job(name).await?;
                }
            }
            "resume" | "trigger" | "backfill" => {
                if sentence.contains("Wait until the requested runs have ended") {
                    self.cluster.pass_until_idle().await;
                }
                let variables = if sentence.contains("--env") { " --env MODE=trial" } else { "" };
                let arguments = words[1..].join(" ") + variables;
                match self.run(&arguments).await {
                    Err(error) if error.contains("with these variables?") => self.run(&(arguments + " --yes")).await?,
                    result => result?,
                };
            }
            _ => return Err(format!("the test cannot run {command}")),
        }
        self.cluster.pass(5).await;
        Ok(())
    }

    async fn act_on(&mut self, sentence: &str, flags: &str) -> Result<(), String> {
        if sentence.to_lowercase().contains("repeat the command that requested")
            && let Some(arguments) = self.request.take()
        {
            if sentence.contains("Wait until no other Job is active") {
                self.cluster.pass_until_idle().await;
            }
            self.run(&arguments).await?;
            self.cluster.pass(5).await;
        } else if sentence.starts_with("It can be run again once") {
            self.postponed = Some(flags.to_owned());
        } else if sentence.starts_with("Raise the starting deadline") {
            self.deadline_advice = Some(sentence.to_owned());
        }
        Ok(())
    }

    /// Waits for the Jobs to end, and returns to advice that had to wait for that.
    pub(super) async fn finish(&mut self) -> Result<(), String> {
        self.cluster.pass_until_idle().await;
        if let Some(flags) = self.postponed.take() {
            self.follow_advice(&flags).await?;
            self.cluster.pass_until_idle().await;
        }
        Ok(())
    }

    /// Raises the deadline once the next scheduled run has started, as advised. That must start no run, and must not
    /// end an adoption.
    pub(super) async fn raise_deadline_if_advised(&mut self, mode: Mode) -> Result<(), String> {
        let Some(advice) = self.deadline_advice.take() else { return Ok(()) };
        self.cluster.pass_until("08:21:30").await;
        let before = self.cluster.successes();
        let patch = if advice.contains(DEADLINE_ANNOTATION) {
            json!({"metadata": {"annotations": {DEADLINE_ANNOTATION: "3600"}}})
        } else {
            json!({"spec": {"startingDeadlineSeconds": 3600}})
        };
        self.cluster.patch(patch).await;
        self.cluster.pass_until_idle().await;
        let explanation: Value = self.run("explain task -o json").await?.parse().unwrap();
        let summary = &explanation["cronJob"];
        let is_adopted = summary["controller"] == "cronjob-controller";
        if self.cluster.successes() != before || summary["health"] != "Healthy" || is_adopted != (mode == Mode::Adopted)
        {
            return Err(format!("with the longer deadline, {:?} succeeded: {summary}", self.cluster.successes()));
        }
        Ok(())
    }
}
