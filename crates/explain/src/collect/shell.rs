//! Runs the script on one machine, and splits what it prints into the outputs of its commands.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use indicatif::ProgressBar;

use crate::collect::Options;
use crate::collect::nodes::Target;
use crate::collect::script::{Kind, SKIPPED, Script, TIMED_OUT};

/// The maximum number of bytes that are read from one machine.
const OUTPUT_MAX: u64 = 256 << 20;

/// The maximum number of bytes that are read of the messages of `ssh`.
const MESSAGES_MAX: u64 = 64 << 10;

/// The number of characters that are shown of such a message.
const MESSAGE_CHARS_MAX: usize = 300;

/// The time that a machine gets beyond twice the limit of a command. The machine enforces that
/// limit itself, but it may lose its network, lack the program `timeout`, or have a command that no
/// signal ends.
const GRACE: Duration = Duration::from_secs(2);

/// What one command printed.
#[derive(Debug)]
pub(crate) struct Output {
    /// The command's index in [`Script::commands`].
    pub(crate) index: usize,
    /// Its standard output and standard error.
    pub(crate) text: String,
    /// Its exit status.
    pub(crate) status: i32,
}

/// All that came from one machine.
#[derive(Debug, Default)]
pub(crate) struct Transcript {
    /// The outputs of the commands that have ended, in order.
    pub(crate) outputs: Vec<Output>,
    /// Why the script didn't start, or didn't run to its end.
    pub(crate) error: Option<String>,
}

impl Transcript {
    pub(crate) fn is_reached(&self) -> bool {
        !self.outputs.is_empty()
    }

    /// Returns the output of the command of this kind, if it has succeeded.
    fn output_of(&self, kind: Kind, script: &Script) -> Option<&str> {
        let output = self
            .outputs
            .iter()
            .find(|it| script.commands[it.index].kind == kind)?;
        (output.status == 0).then_some(&output.text)
    }

    /// Returns the machine's corosync.conf.
    pub(crate) fn config(&self, script: &Script) -> Option<&str> {
        self.output_of(Kind::Config, script)
    }

    /// Describes what is missing from the machine's evidence, and why.
    pub(crate) fn gaps(&self, script: &Script) -> Vec<String> {
        let mut gaps = Vec::new();
        match &self.error {
            Some(error) if !self.is_reached() => return vec![format!("not reached: {error}")],
            Some(error) => gaps.push(format!("not all commands have run: {error}")),
            None => {}
        }
        if self
            .output_of(Kind::User, script)
            // The login shell may have printed something before the first command.
            .is_some_and(|text| text.lines().last() != Some("0"))
        {
            gaps.push("not root, so the daemon's state is missing, and perhaps logs and filter rules; try `--sudo`".into());
        }
        if self.config(script).is_none() {
            gaps.push("corosync.conf can't be read".into());
        }
        let late = self
            .outputs
            .iter()
            .filter(|it| TIMED_OUT.contains(&it.status));
        gaps.extend(late.map(|it| {
            format!(
                "`{}` was stopped at the time limit",
                script.commands[it.index].title
            )
        }));
        gaps
    }
}

/// Runs the script on a machine. For another machine, it tries one destination after the other
/// until `ssh` gets through.
pub(crate) fn run(
    target: &Target,
    options: &Options,
    script: &Script,
    bar: &ProgressBar,
) -> Transcript {
    let shell: &[&str] = if options.sudo {
        &["sudo", "-n", "sh", "-s"]
    } else {
        &["sh", "-s"]
    };
    if target.destinations.is_empty() {
        return run_command(shell, options, script, bar);
    }
    // The user's options come first, because `ssh` keeps the first value of an option. It must not
    // ask questions, as all nodes are contacted at once.
    let timeout = format!("ConnectTimeout={}", options.limit.as_secs().max(1));
    let mut errors: Vec<String> = Vec::new();
    for destination in &target.destinations {
        let mut words: Vec<&str> = options.ssh.iter().map(String::as_str).collect();
        words.extend(["-T", "-o", "BatchMode=yes", "-o", &timeout, destination]);
        words.extend(shell);
        let transcript = run_command(&words, options, script, bar);
        if transcript.is_reached() {
            return transcript;
        }
        errors.extend(transcript.error);
    }
    errors.dedup();
    Transcript {
        outputs: Vec::new(),
        error: Some(errors.join("; ")),
    }
}

/// Runs a program that reads the script from its standard input.
fn run_command(
    words: &[&str],
    options: &Options,
    script: &Script,
    bar: &ProgressBar,
) -> Transcript {
    let mut command = Command::new(words[0]);
    command
        .args(&words[1..])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = match command.spawn() {
        Ok(child) => child,
        Err(error) => {
            return Transcript {
                outputs: Vec::new(),
                error: Some(format!("{}: {error}", words[0])),
            };
        }
    };
    let (outputs, messages) = start_threads(&mut child, script);
    let mut transcript = Transcript::default();
    let patience = options.limit * 2 + GRACE;
    let end = loop {
        match outputs.recv_timeout(patience) {
            Ok(output) => {
                bar.inc(1);
                let is_last = output.index + 1 == script.commands.len();
                // The first command is always kept, because an output shows that the machine was
                // reached.
                if output.status != SKIPPED || output.index == 0 {
                    transcript.outputs.push(output);
                }
                if is_last {
                    break None;
                }
            }
            Err(end) => break Some(end),
        }
    };
    transcript.error = end.map(|end| match end {
        RecvTimeoutError::Timeout => format!("no answer within {} s", patience.as_secs()),
        RecvTimeoutError::Disconnected => {
            // The last line says why; a login banner may come before it.
            let mut texts = [(); 2].map(|()| messages.recv_timeout(GRACE).unwrap_or_default());
            // Standard output only matters if standard error is empty, as with a login that runs a
            // fixed command.
            texts.sort_by_key(|(is_error, _)| *is_error);
            let text = texts.map(|(_, text)| text).join("\n");
            let last = text.lines().rfind(|it| !it.trim().is_empty());
            last.map_or_else(
                || format!("`{}` has ended early", words[0]),
                |it| it.trim().chars().take(MESSAGE_CHARS_MAX).collect(),
            )
        }
    });
    // It may have ended already. A `sudo` can't be killed by its user, and may hang, so only a
    // thread waits for it.
    let _ = child.kill();
    thread::spawn(move || child.wait());
    transcript
}

/// Starts threads that feed a child its script and read its pipes. Returns the channels for the
/// commands' outputs and the child's messages. There are two messages: its standard error, marked
/// with true, and what it has printed after the last command.
///
/// Nobody joins these threads, because a process that the child has started may keep a pipe open
/// for ever.
fn start_threads(
    child: &mut Child,
    script: &Script,
) -> (mpsc::Receiver<Output>, mpsc::Receiver<(bool, String)>) {
    let pipes = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let (Some(mut stdin), Some(stdout), Some(stderr)) = pipes else {
        unreachable!("all three are pipes");
    };
    let (text, marker, count) = (
        script.text.clone(),
        script.marker.clone(),
        script.commands.len(),
    );
    let ((send_output, outputs), (send_messages, messages)) = (mpsc::channel(), mpsc::channel());
    thread::spawn(move || stdin.write_all(text.as_bytes()));
    let send_rest = send_messages.clone();
    thread::spawn(move || {
        let rest = split(stdout.take(OUTPUT_MAX), &marker, count, &send_output);
        send_rest.send((false, rest.unwrap_or_default()))
    });
    thread::spawn(move || {
        let mut bytes = Vec::new();
        let _ = stderr.take(MESSAGES_MAX).read_to_end(&mut bytes);
        send_messages.send((true, String::from_utf8_lossy(&bytes).into_owned()))
    });
    (outputs, messages)
}

/// Splits what a script with `count` commands prints at the lines with the `marker`. Returns the
/// text after the last.
fn split(
    printed: impl Read,
    marker: &str,
    count: usize,
    outputs: &mpsc::Sender<Output>,
) -> io::Result<String> {
    let (mut text, mut next) = (String::new(), 0);
    for line in BufReader::new(printed).split(b'\n') {
        let line = line?;
        let line = String::from_utf8_lossy(&line);
        let end = line.strip_prefix(marker).and_then(|rest| {
            let (index, status) = rest.trim().split_once(' ')?;
            Some((index.parse().ok()?, status.parse().ok()?))
        });
        // Indices must grow, so that a faulty machine can't keep this program waiting for ever.
        let Some((index, status)) = end.filter(|(index, _)| (next..count).contains(index)) else {
            text.push_str(&line);
            text.push('\n');
            continue;
        };
        next = index + 1;
        // The script prints a line break before the marker, in case the output doesn't end with a
        // line break.
        text.pop();
        // The caller may have given up.
        let _ = outputs.send(Output {
            index,
            text: std::mem::take(&mut text),
            status,
        });
    }
    Ok(text)
}
