//! A bounded queue that hands log lines to a writing thread, so that logging never waits for a disk
//! or a slow reader.
//!
//! If the queue is full, lines are dropped and counted, and a warning takes their place once the
//! output works again.

use std::io;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Condvar, Mutex};
use std::thread;
use std::time::{Duration, SystemTime};

use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

/// Maximum size of the lines that wait for one output: about 7,000 ordinary lines.
const BYTES_MAX: usize = 1 << 20;

/// One line of the log.
#[derive(Debug)]
pub(super) struct Line {
    /// When the line was logged, which may be long before it is written.
    pub(super) time: SystemTime,
    /// The level; `None` for a message for the terminal, which gets no timestamp.
    pub(super) level: Option<Level>,
    /// The text, with its final newline.
    pub(super) text: String,
}

impl Line {
    fn size(&self) -> usize {
        size_of::<Self>() + self.text.len()
    }
}

/// A destination of lines. Writing may block for any length of time.
pub(super) trait Output: Send + 'static {
    /// Writes one line.
    fn write(&mut self, line: &Line) -> io::Result<()>;

    /// Returns a warning in the format of this output's other lines.
    fn warning(&self, message: &str) -> String {
        format!(" WARN {message}\n")
    }
}

/// The counters that callers and the writing thread share. They are atomic, so logging takes no
/// lock that the writer could hold.
#[derive(Debug, Default)]
struct Counters {
    /// The size of the lines that are queued or being written.
    bytes: AtomicUsize,
    /// Lines that found the queue full since the last line that was queued.
    refused: AtomicU64,
    /// All lines that found the queue full, or could not be written.
    dropped: AtomicU64,
    /// Notified when `bytes` has fallen to zero.
    emptied: Condvar,
    /// The lock of `emptied`.
    waiting: Mutex<()>,
}

/// The queue of one output. Clones refer to the same queue.
#[derive(Clone, Debug)]
pub(super) struct Queue {
    /// Carries each line with the number of lines that were refused just before it.
    /// `Counters::bytes` bounds the channel.
    lines: Sender<(u64, Line)>,
    /// Shared with the writing thread.
    counters: Arc<Counters>,
}

impl Queue {
    /// Starts a thread with this name that writes to `output`.
    pub(super) fn start(name: &str, output: impl Output) -> io::Result<Self> {
        let (lines, queued) = channel();
        let counters = Arc::<Counters>::default();
        let shared = Arc::clone(&counters);
        let thread = thread::Builder::new().name(name.into());
        thread.spawn(move || write_all(&queued, &shared, output))?;
        Ok(Self { lines, counters })
    }

    /// Queues a line, or counts it as dropped if the queue is full. Never waits.
    pub(super) fn push(&self, level: Option<Level>, text: String) {
        let time = SystemTime::now();
        let (line, counters) = (Line { time, level, text }, &self.counters);
        // An empty queue takes a line of any size.
        let add = |bytes| Some(bytes + line.size()).filter(|sum| bytes == 0 || *sum <= BYTES_MAX);
        if counters.bytes.fetch_update(SeqCst, SeqCst, add).is_ok() {
            // The thread runs as long as there is a sender.
            let _ = self.lines.send((counters.refused.swap(0, SeqCst), line));
        } else {
            counters.refused.fetch_add(1, SeqCst);
            counters.dropped.fetch_add(1, SeqCst);
        }
    }

    /// Returns the number of lines that this output has lost.
    pub(super) fn dropped(&self) -> u64 {
        self.counters.dropped.load(SeqCst)
    }

    /// Waits until all queued lines are written, but no longer than `limit`.
    pub(super) fn flush(&self, limit: Duration) {
        let counters = &self.counters;
        if let Ok(waiting) = counters.waiting.lock() {
            let has_lines = |(): &mut ()| counters.bytes.load(SeqCst) > 0;
            drop(
                counters
                    .emptied
                    .wait_timeout_while(waiting, limit, has_lines),
            );
        }
    }
}

/// Writes the queued lines, and a warning in the place of each run of lost lines.
fn write_all(queued: &Receiver<(u64, Line)>, counters: &Counters, mut output: impl Output) {
    let mut unreported = 0;
    for (refused, line) in queued {
        unreported += refused;
        report(&mut output, &mut unreported, line.time);
        if output.write(&line).is_err() {
            unreported += 1;
            counters.dropped.fetch_add(1, SeqCst);
        }
        // This is the last queued line. Report lost lines now, because the next line may not come
        // for hours.
        if counters.bytes.load(SeqCst) == line.size() {
            unreported += counters.refused.swap(0, SeqCst);
            report(&mut output, &mut unreported, SystemTime::now());
        }
        if counters.bytes.fetch_sub(line.size(), SeqCst) == line.size() {
            // Take the lock, so that the notification can't fall between a waiter's check of
            // `bytes` and its wait.
            let _waiting = counters.waiting.lock();
            counters.emptied.notify_all();
        }
    }
}

/// Warns of lost lines, if there are any. The count is kept until the warning has been written.
fn report(output: &mut impl Output, lost: &mut u64, time: SystemTime) {
    if *lost == 0 {
        return;
    }
    let message = format!("{lost} log lines were dropped here: this output was blocked or failing");
    let (level, text) = (Some(Level::WARN), output.warning(&message));
    if output.write(&Line { time, level, text }).is_ok() {
        *lost = 0;
    }
}

/// Queues the text of one event. `tracing_subscriber` writes a whole event at once.
#[derive(Debug)]
pub(super) struct EventWriter<'a> {
    /// The queue of the output.
    queue: &'a Queue,
    /// The event's level.
    level: Level,
}

impl io::Write for EventWriter<'_> {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        let line = String::from_utf8_lossy(text).into_owned();
        self.queue.push(Some(self.level), line);
        Ok(text.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for Queue {
    type Writer = EventWriter<'a>;

    fn make_writer(&'a self) -> EventWriter<'a> {
        let level = Level::INFO;
        EventWriter { queue: self, level }
    }

    fn make_writer_for(&'a self, metadata: &Metadata<'_>) -> EventWriter<'a> {
        let level = *metadata.level();
        EventWriter { queue: self, level }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{SyncSender, sync_channel};

    use super::*;

    /// Blocks until the test takes the line.
    impl Output for SyncSender<String> {
        fn write(&mut self, line: &Line) -> io::Result<()> {
            self.send(line.text.clone()).map_err(io::Error::other)
        }
    }

    /// Fails as often as its number says, and then passes lines on.
    impl Output for (u32, Sender<String>) {
        fn write(&mut self, line: &Line) -> io::Result<()> {
            if self.0 > 0 {
                self.0 -= 1;
                return Err(io::ErrorKind::StorageFull.into());
            }
            self.1.send(line.text.clone()).map_err(io::Error::other)
        }
    }

    fn warning(lost: u64) -> String {
        format!(" WARN {lost} log lines were dropped here: this output was blocked or failing\n")
    }

    /// Returns a blocked queue that holds three long lines and has refused seven, and the reader of
    /// its output.
    fn overflowed() -> (Queue, Receiver<String>) {
        let (output, written) = sync_channel(0);
        let queue = Queue::start("log", output).unwrap();
        for digit in 0..10 {
            queue.push(None, digit.to_string().repeat(BYTES_MAX / 4));
        }
        assert_eq!(queue.dropped(), 7);
        (queue, written)
    }

    #[test]
    fn a_blocked_output_keeps_the_first_lines_and_then_reports_the_rest() {
        let (queue, written) = overflowed();
        queue.flush(Duration::from_millis(1));
        drop(queue);
        let written: Vec<_> = written.iter().collect();
        let starts: String = written.iter().map(|line| &line[..1]).collect();
        assert_eq!((&*starts, &written[3]), ("012 ", &warning(7)));
    }

    #[test]
    fn the_warning_stands_where_the_lines_are_missing() {
        let (queue, written) = overflowed();
        queue.push(None, "short".into());
        drop(queue);
        let last: Vec<_> = written.iter().skip(3).collect();
        assert_eq!(last, [warning(7), "short".into()]);
    }

    #[test]
    fn a_flush_returns_when_all_lines_are_written() {
        let (output, written) = channel();
        let queue = Queue::start("log", (0, output)).unwrap();
        for number in 0..1000 {
            queue.push(None, number.to_string());
        }
        queue.flush(Duration::from_hours(1));
        assert_eq!(written.try_iter().count(), 1000);
    }

    #[test]
    fn lines_that_cannot_be_written_are_reported_later() {
        let (output, written) = channel();
        let queue = Queue::start("log", (1, output)).unwrap();
        queue.push(None, "lost".into());
        queue.push(None, "kept".into());
        let lines: Vec<_> = written.iter().take(2).collect();
        assert_eq!(lines, [warning(1), "kept".into()]);
        assert_eq!(queue.dropped(), 1);
    }
}
