//! The daemon's end of one connection to the control socket. It reads and writes lines of JSON for the module `server`.

use std::fmt::Display;
use std::io;

use ringwright_control::Answer;
use serde::Serialize;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};

/// A client's connection.
pub(super) struct Client {
    /// The reading half of the socket, buffered for reading lines.
    input: BufReader<OwnedReadHalf>,
    /// The writing half of the socket.
    output: OwnedWriteHalf,
}

impl Client {
    pub(super) fn new(stream: UnixStream) -> Self {
        let (input, output) = stream.into_split();
        Self {
            input: BufReader::new(input),
            output,
        }
    }

    /// Writes `answer` as one line of JSON.
    pub(super) async fn answer(&mut self, answer: &impl Serialize) -> io::Result<()> {
        let mut line = serde_json::to_vec(answer)?;
        line.push(b'\n');
        self.output.write_all(&line).await
    }

    /// Reads the next line of at most `max` bytes, and parses it as JSON. Returns `None` if the client has shut down its side. Not cancel
    /// safe.
    pub(super) async fn line<T: serde::de::DeserializeOwned>(
        &mut self,
        max: u64,
    ) -> io::Result<Option<Result<T, serde_json::Error>>> {
        let mut line = Vec::new();
        (&mut self.input)
            .take(max)
            .read_until(b'\n', &mut line)
            .await?;
        if line.is_empty() {
            return Ok(None);
        }
        if line.len() as u64 == max && !line.ends_with(b"\n") {
            self.skip_line().await?;
            let why = format!("the line is longer than {max} bytes");
            return Ok(Some(Err(serde::de::Error::custom(why))));
        }
        Ok(Some(serde_json::from_slice(&line)))
    }

    /// Skips the rest of a line, so that the client finishes writing and reads the answer.
    async fn skip_line(&mut self) -> io::Result<()> {
        loop {
            let read = self.input.fill_buf().await?;
            let end = read.iter().position(|byte| *byte == b'\n');
            let skipped = end.map_or(read.len(), |end| end + 1);
            self.input.consume(skipped);
            if end.is_some() || skipped == 0 {
                return Ok(());
            }
        }
    }

    /// Waits until the client hangs up. Cancel safe.
    pub(super) async fn hung_up(&mut self) {
        let mut ignored = [0; 64];
        while let Ok(1..) = self.input.read(&mut ignored).await {}
    }
}

pub(super) fn error<T>(why: impl Display) -> Answer<T> {
    Answer::Error(why.to_string())
}
