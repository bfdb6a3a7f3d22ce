//! The client of the control socket, as used by the `ringwright` command. It uses blocking sockets,
//! so that commands need no async runtime.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use ringwright_conf::term::Failure;
use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::report::CmapEntry;
use super::resources::Resources;
use super::{ANSWER_MAX, Answer, REQUEST_MAX, Request};

/// The daemon to connect to.
#[derive(Debug, Args)]
pub struct Control {
    /// Control socket of the daemon
    #[arg(long = "control", value_name = "PATH", default_value_os_t = super::default_path())]
    path: PathBuf,
}

/// A connection to the daemon.
pub struct Connection {
    /// The path of the control socket, for error messages.
    path: PathBuf,
    /// The socket, buffered so that answers can be read line by line.
    input: BufReader<UnixStream>,
}

impl Control {
    /// The request of [`Control::wait_idle`]. It accepts any number of members, because nodes may
    /// be fenced or may join during the wait.
    pub const WAIT_IDLE: Request = Request::Resources {
        wait_members: Some(0),
    };

    /// Uses the daemon with this control socket.
    pub fn at(path: PathBuf) -> Self {
        Self { path }
    }

    /// Sends a request and waits for its single answer.
    pub fn ask<T: DeserializeOwned>(&self, request: &impl Serialize) -> Result<T, Failure> {
        let mut connection = self.connect(request)?;
        connection.answer()?.ok_or_else(|| connection.hung_up())
    }

    /// As [`Control::ask`], but fails if the answer takes longer than `limit`.
    pub fn ask_within<T: DeserializeOwned>(
        &self,
        request: &Request,
        limit: Duration,
    ) -> Result<T, Failure> {
        let mut connection = self.connect(request)?;
        connection.input.get_ref().set_read_timeout(Some(limit))?;
        connection.answer()?.ok_or_else(|| connection.hung_up())
    }

    /// Returns the cluster's resources as agreed by its members.
    pub fn resources(&self) -> Result<Resources, Failure> {
        self.ask(&Request::Resources { wait_members: None })
    }

    /// Returns the cluster's resources once its members agree and nothing is in progress. Fails if
    /// that takes longer than `limit`.
    pub fn wait_idle(&self, limit: Duration) -> Result<Resources, Failure> {
        self.ask_within(&Self::WAIT_IDLE, limit.max(Duration::from_secs(1)))
    }

    /// Returns the cluster's name, if its corosync.conf has one.
    pub fn cluster_name(&self) -> Result<Option<String>, Failure> {
        let name = "totem.cluster_name";
        let request = Request::Cmap {
            stats: false,
            prefixes: vec![name.into()],
        };
        let keys: Vec<CmapEntry> = self.ask(&request)?;
        let key = keys.into_iter().find(|key| key.path == name);
        Ok(key.map(|key| key.value))
    }

    /// Sends a request and returns the open connection. Use this if the request has several
    /// answers, or more input follows.
    pub fn connect(&self, request: &impl Serialize) -> Result<Connection, Failure> {
        let stream =
            UnixStream::connect(&self.path).map_err(|error| connect_error(&self.path, &error))?;
        let connection = Connection {
            path: self.path.clone(),
            input: BufReader::new(stream),
        };
        connection.send(request)?;
        Ok(connection)
    }
}

impl Connection {
    /// Waits until an answer begins to arrive, or the connection ends. Returns false if that takes
    /// longer than `limit`.
    pub fn is_answered_within(&mut self, limit: Duration) -> bool {
        self.input.get_ref().set_read_timeout(Some(limit)).is_ok() && self.input.fill_buf().is_ok()
    }

    /// Sends a line of JSON.
    pub fn send(&self, value: &impl Serialize) -> Result<(), Failure> {
        let mut line = serde_json::to_vec(value).map_err(Failure::new)?;
        line.push(b'\n');
        if line.len() as u64 > REQUEST_MAX {
            let len = line.len();
            return Err(Failure::new(format!(
                "a request of {len} bytes exceeds the limit of {REQUEST_MAX}"
            )));
        }
        let mut stream = self.input.get_ref();
        stream.write_all(&line).map_err(|_| self.refusal())
    }

    /// Returns the daemon's reason for closing the connection, if it sent one.
    fn refusal(&self) -> Failure {
        let mut line = Vec::new();
        let mut input = BufReader::new(self.input.get_ref().take(ANSWER_MAX));
        // An unreadable answer is treated as none.
        let _ = input.read_until(b'\n', &mut line);
        match serde_json::from_slice::<Answer<IgnoredAny>>(&line) {
            Ok(Answer::Error(why)) => Failure::new(why),
            _ => self.hung_up(),
        }
    }

    /// Signals the end of the input.
    pub fn end(&self) -> Result<(), Failure> {
        let stream = self.input.get_ref();
        stream.shutdown(Shutdown::Write).map_err(|_| self.hung_up())
    }

    /// Returns the next answer, or `None` if the daemon has hung up.
    pub fn answer<T: DeserializeOwned>(&mut self) -> Result<Option<T>, Failure> {
        let mut line = Vec::new();
        let read = (&mut self.input)
            .take(ANSWER_MAX)
            .read_until(b'\n', &mut line);
        let is_late = |error: &io::Error| {
            matches!(
                error.kind(),
                io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut
            )
        };
        if read.as_ref().is_err_and(is_late) {
            return Err(Failure::new(
                "the cluster is still busy: see `ringwright status`",
            ));
        }
        if read.map_err(|_| self.hung_up())? == 0 {
            return Ok(None);
        }
        match serde_json::from_slice(&line) {
            Ok(Answer::Ok(answer)) => Ok(Some(answer)),
            Ok(Answer::Error(why)) => Err(Failure::new(why)),
            Err(error) => Err(Failure::new(format!(
                "{}: not the control socket of a ringwright daemon: {error}",
                self.path.display()
            ))),
        }
    }

    /// Returns the error to report if the daemon has closed the connection without an answer.
    pub fn hung_up(&self) -> Failure {
        Failure::new(format!(
            "{}: the daemon closed the connection",
            self.path.display()
        ))
    }
}

fn connect_error(path: &Path, error: &io::Error) -> Failure {
    let why = match error.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => {
            "no daemon runs there (start its service, or `ringwright node`)".into()
        }
        io::ErrorKind::PermissionDenied => {
            "only root and the daemon's own user may use the control socket".into()
        }
        _ => error.to_string(),
    };
    Failure::new(format!("{}: {why}", path.display()))
}
