//! The server's end of a control socket, for the daemon and for a program's [admin] socket.
//! Requests and answers are lines of JSON.

pub mod admin;

use std::fmt::Display;
use std::io;

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};

pub use crate::platform::local_socket::{Listener, Stream, accept_trusted, is_trusted, listen};

/// The answer to a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer<T> {
    /// The request has succeeded, with this result.
    Ok(T),
    /// The request has failed, with this message. For a call that corosync also has, the message is
    /// only the name of corosync's error code.
    Error(String),
}

/// A client's connection.
pub struct Client {
    /// The socket, buffered for reading lines.
    stream: BufReader<Stream>,
}

impl Client {
    /// Wraps a connection that was just accepted.
    pub fn new(stream: Stream) -> Self {
        Self {
            stream: BufReader::new(stream),
        }
    }

    /// Writes `answer` as one line of JSON.
    pub async fn answer(&mut self, answer: &impl Serialize) -> io::Result<()> {
        let mut line = serde_json::to_vec(answer)?;
        line.push(b'\n');
        self.stream.write_all(&line).await
    }

    /// Reads the next line of at most `max` bytes, and parses it as JSON. Returns `None` if the
    /// client has shut down its side. Not cancel safe.
    pub async fn line<T: serde::de::DeserializeOwned>(
        &mut self,
        max: u64,
    ) -> io::Result<Option<Result<T, serde_json::Error>>> {
        let mut line = Vec::new();
        (&mut self.stream)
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
            let read = self.stream.fill_buf().await?;
            let end = read.iter().position(|byte| *byte == b'\n');
            let skipped = end.map_or(read.len(), |end| end + 1);
            self.stream.consume(skipped);
            if end.is_some() || skipped == 0 {
                return Ok(());
            }
        }
    }

    /// Waits until the client hangs up. Cancel safe.
    pub async fn hung_up(&mut self) {
        let mut ignored = [0; 64];
        while let Ok(1..) = self.stream.read(&mut ignored).await {}
    }
}

/// Returns the answer to a request that has failed.
pub fn error<T>(why: impl Display) -> Answer<T> {
    Answer::Error(why.to_string())
}
