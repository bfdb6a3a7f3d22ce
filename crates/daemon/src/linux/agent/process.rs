//! Runs an agent's process with a time limit, and collects its output.
//!
//! OCF agents, init scripts and fence agents are all run by [`run`]. `outcome` then interprets the
//! result.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use ringwright_node::unstable::manager::resource::{OUTPUT_MAX, REASON_MAX};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, Command};
use tokio::time::{Instant, timeout, timeout_at};

use super::blocking::on_disk;

/// Time that a program has to exit after SIGTERM before it gets SIGKILL, and after SIGKILL before
/// we stop waiting for it.
const GRACE: Duration = Duration::from_secs(1);

/// Time for which output is still read after the program has exited. Its own output is already
/// there, and output of children that it left behind isn't waited for.
const DRAIN: Duration = Duration::from_millis(100);

/// How a program ended.
#[derive(Debug)]
pub(crate) enum Termination {
    /// The process exited with this status.
    Exited(u8),
    /// The process was killed by a signal that we didn't send.
    Signalled(i32),
    /// The process timed out and was killed by us.
    TimedOut,
    /// The process could not be started.
    NotStarted(io::Error),
}

/// The result of a program.
#[derive(Debug)]
pub(crate) struct ProcessResult {
    /// How the process ended.
    pub(crate) termination: Termination,
    /// The first [`OUTPUT_MAX`] bytes of its standard output; invalid UTF-8 becomes the replacement
    /// character.
    pub(crate) stdout: String,
    /// The first [`OUTPUT_MAX`] bytes of its standard error, converted likewise.
    pub(crate) stderr: String,
    /// The time from the attempt to start the process to its end.
    pub(crate) took: Duration,
}

/// Runs `command` in its own process group with `input` as its standard input. On timeout, or if
/// the future is dropped, the whole group is killed. Processes that are still running after the
/// program has exited, such as daemons, are left alone. `on_line` gets each line of its standard
/// error as it is written.
pub(crate) async fn run(
    mut command: Command,
    input: &[u8],
    limit: Duration,
    on_line: impl FnMut(&str),
) -> ProcessResult {
    let start = Instant::now();
    command.process_group(0).kill_on_drop(true);
    command.stdin(if input.is_empty() {
        Stdio::null()
    } else {
        Stdio::piped()
    });
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let finished = |termination, stdout: &Output, stderr: &Output| ProcessResult {
        termination,
        stdout: stdout.text(),
        stderr: stderr.text(),
        took: start.elapsed(),
    };
    let (mut stdout, mut stderr) = (Output::default(), Output::default());
    // Starting a program waits until the kernel has read it. A program that only starts after the
    // timeout is killed with its `Group`.
    let spawn = on_disk(move || {
        command
            .spawn()
            .map(|child| (ProcessGroup::from_child(&child), child))
    });
    let (mut group, mut child) = match timeout_at(start + limit, spawn).await {
        Ok(Ok(started)) => started,
        Ok(Err(error)) => return finished(Termination::NotStarted(error), &stdout, &stderr),
        Err(_elapsed) => return finished(Termination::TimedOut, &stdout, &stderr),
    };
    let (out, err, into) = (child.stdout.take(), child.stderr.take(), child.stdin.take());
    let feed = async {
        if let Some(mut into) = into {
            // The program may ignore its input.
            let _ = into.write_all(input).await;
        }
    };
    let mut lines = Lines {
        begun: Vec::new(),
        on_line,
    };
    let termination = {
        let io = async {
            tokio::join!(
                stdout.fill(out, |_| {}),
                stderr.fill(err, |bytes| lines.add(bytes)),
                feed
            )
        };
        tokio::pin!(io);
        let end = wait(&mut child, &group, start + limit);
        tokio::pin!(end);
        tokio::select! {
            biased;
            termination = &mut end => {
                let _ = timeout(DRAIN, &mut io).await;
                termination
            }
            _ = &mut io => end.await,
        }
    };
    group.on_exit();
    lines.end();
    finished(termination, &stdout, &stderr)
}

/// Waits for the child, and kills its group on timeout.
async fn wait(child: &mut Child, group: &ProcessGroup, end: Instant) -> Termination {
    match timeout_at(end, child.wait()).await {
        Ok(Ok(status)) => return to_termination(status),
        Ok(Err(error)) => return Termination::NotStarted(error),
        Err(_elapsed) => {}
    }
    group.signal(Signal::SIGTERM);
    let _ = timeout(GRACE, child.wait()).await;
    // Needed even if the leader has exited, as its children may still be running.
    group.signal(Signal::SIGKILL);
    let _ = timeout(GRACE, child.wait()).await;
    Termination::TimedOut
}

fn to_termination(status: ExitStatus) -> Termination {
    match (status.code(), status.signal()) {
        // Exit statuses have eight bits.
        (Some(code), _) => Termination::Exited(u8::try_from(code).unwrap_or(u8::MAX)),
        (None, signal) => Termination::Signalled(signal.unwrap_or_default()),
    }
}

/// The process group of a child; killed if it is dropped before the child is done.
struct ProcessGroup(Option<Pid>);

impl ProcessGroup {
    fn from_child(child: &Child) -> Self {
        let pid = child.id().and_then(|id| i32::try_from(id).ok());
        Self(pid.map(Pid::from_raw))
    }

    fn signal(&self, signal: Signal) {
        if let Some(pid) = self.0 {
            // Fine if the group has no members left.
            let _ = killpg(pid, signal);
        }
    }

    /// Records that the child has exited, so that any daemons that it started are not killed on
    /// drop.
    fn on_exit(&mut self) {
        self.0 = None;
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        self.signal(Signal::SIGKILL);
    }
}

/// Splits output into lines, and cuts off what exceeds [`REASON_MAX`] bytes of each.
struct Lines<F> {
    /// The start of the line whose end hasn't been read yet.
    begun: Vec<u8>,
    /// Called with each complete line.
    on_line: F,
}

impl<F: FnMut(&str)> Lines<F> {
    /// Takes the next bytes of output, and passes on each line that they complete.
    fn add(&mut self, bytes: &[u8]) {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let capacity = REASON_MAX.saturating_sub(self.begun.len());
            self.begun.extend(part.iter().take(capacity));
            if part.ends_with(b"\n") {
                self.end();
            }
        }
    }

    /// Passes on the current line, even if it has no newline.
    fn end(&mut self) {
        if !self.begun.is_empty() {
            (self.on_line)(&String::from_utf8_lossy(&self.begun));
            self.begun.clear();
        }
    }
}

/// The start of a program's output. The rest is read and discarded, so that the program never
/// blocks on it.
#[derive(Default)]
struct Output {
    /// The first bytes of the output, at most [`OUTPUT_MAX`].
    bytes: Vec<u8>,
}

impl Output {
    /// Reads `from` to its end, and passes each chunk to `on_chunk`.
    async fn fill(
        &mut self,
        from: Option<impl AsyncRead + Unpin>,
        mut on_chunk: impl FnMut(&[u8]),
    ) {
        let Some(mut from) = from else { return };
        let mut chunk = vec![0; 8192];
        while let Ok(length @ 1..) = from.read(&mut chunk).await {
            on_chunk(&chunk[..length]);
            let capacity = OUTPUT_MAX.saturating_sub(self.bytes.len());
            self.bytes.extend(chunk.iter().take(length.min(capacity)));
        }
    }

    fn text(&self) -> String {
        let mut text = String::from_utf8_lossy(&self.bytes).into_owned();
        text.truncate(text.floor_char_boundary(OUTPUT_MAX));
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_mins(1);

    async fn shell(script: &str, limit: Duration) -> ProcessResult {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", script]);
        run(command, b"one\ntwo\n", limit, |_| {}).await
    }

    #[tokio::test]
    async fn status_and_output_are_captured() {
        let finished = shell("read a; read b; echo $b; echo $a >&2; exit 7", LONG).await;
        assert!(matches!(finished.termination, Termination::Exited(7)));
        assert_eq!((&*finished.stdout, &*finished.stderr), ("two\n", "one\n"));
    }

    #[tokio::test]
    async fn death_by_signal_is_reported() {
        let finished = shell("kill -9 $$", LONG).await;
        assert!(matches!(finished.termination, Termination::Signalled(9)));
    }

    #[tokio::test]
    async fn long_output_is_truncated() {
        let flood = "yes 0123456789 | head -c 4000000; yes x | head -c 3000000 >&2; echo end >&2";
        let finished = shell(flood, LONG).await;
        assert!(matches!(finished.termination, Termination::Exited(0)));
        assert_eq!(finished.stdout.len(), OUTPUT_MAX);
        assert_eq!(finished.stderr.len(), OUTPUT_MAX);
    }

    #[tokio::test]
    async fn background_children_survive() {
        let finished = shell("sleep 600 & echo $!", LONG).await;
        assert!(matches!(finished.termination, Termination::Exited(0)));
        let pid = Pid::from_raw(finished.stdout.trim().parse().unwrap());
        nix::sys::signal::kill(pid, Signal::SIGKILL).expect("the child still runs");
    }

    /// Long enough for a shell to start on a busy machine.
    const SHORT: Duration = Duration::from_secs(2);

    #[tokio::test]
    async fn timeout_kills_the_process_group() {
        let directory = tempfile::tempdir().unwrap();
        let fifo = directory.path().join("held");
        let made = std::process::Command::new("mkfifo").arg(&fifo).status();
        assert!(made.unwrap().success());
        // Both processes ignore SIGTERM and hold the fifo.
        let script = format!(
            "exec 3>{}; trap '' TERM; (trap '' TERM; sleep 600) & sleep 600",
            fifo.display()
        );
        let held = tokio::task::spawn_blocking(move || std::fs::read(fifo));
        let finished = shell(&script, SHORT).await;
        assert!(matches!(finished.termination, Termination::TimedOut));
        let held = timeout(LONG, held).await.expect("both processes are dead");
        assert!(held.unwrap().unwrap().is_empty());
    }

    #[tokio::test]
    async fn output_after_sigterm_is_kept() {
        let script = "trap 'echo tidied; exit 0' TERM; echo up; while :; do sleep 0.05; done";
        let finished = shell(script, SHORT).await;
        assert!(matches!(finished.termination, Termination::TimedOut));
        assert_eq!(finished.stdout, "up\ntidied\n");
    }

    #[tokio::test]
    async fn a_missing_program_is_reported() {
        let finished = run(Command::new("/nonexistent"), b"", LONG, |_| {}).await;
        let Termination::NotStarted(error) = finished.termination else {
            panic!("{finished:?}");
        };
        assert_eq!(error.kind(), io::ErrorKind::NotFound);
    }
}
