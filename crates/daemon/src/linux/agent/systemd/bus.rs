//! Calls systemd over D-Bus. Source: org.freedesktop.systemd1(5).
//!
//! The calls go over the system bus, as zbus can't read the answers on systemd's own socket
//! (`findings/zbus-systemd-private-socket.sh`). `systemctl daemon-reexec` takes systemd off the bus
//! for a while, so a call is repeated until systemd itself answers. The caller sets the time limit.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Serialize;
use tokio::net::UnixStream;
use tokio::time::sleep;
use zbus::connection::Builder;
use zbus::{Connection, DynamicType, Message, OwnedObjectPath, OwnedVariant};

const SERVICE: &str = "org.freedesktop.systemd1";
const MANAGER: (&str, &str) = (
    "/org/freedesktop/systemd1",
    "org.freedesktop.systemd1.Manager",
);
const PROPERTIES: &str = "org.freedesktop.DBus.Properties";
const ACCESS_DENIED: &str = "org.freedesktop.DBus.Error.AccessDenied";

/// The first and the longest pause between two polls of a unit's state, or two attempts at a call.
const PAUSES: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(250));

/// An error that systemd has answered with.
#[derive(Debug)]
pub(super) struct Refusal {
    /// The D-Bus name of the error.
    name: String,
    /// systemd's message.
    text: String,
}

impl Refusal {
    /// Returns true if this process lacks privileges.
    pub(super) fn is_denial(&self) -> bool {
        self.name == ACCESS_DENIED || self.name.ends_with(".InteractiveAuthorizationRequired")
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "systemd refuses: {}", self.text)
    }
}

/// A unit's state at one moment.
#[derive(Debug)]
pub(super) struct Unit {
    /// The full name. It differs from the one asked for if that is an alias.
    pub(super) id: String,
    /// `LoadState`, such as `loaded` or `not-found`.
    pub(super) load_state: String,
    /// `ActiveState`, such as `active` or `failed`.
    active_state: String,
    /// `SubState`, such as `running` or `dead`.
    pub(super) sub_state: String,
    /// True if systemd has a job for the unit, queued or running.
    has_job: bool,
    /// The unit's D-Bus object.
    path: OwnedObjectPath,
}

impl Unit {
    pub(super) fn is_active(&self) -> bool {
        matches!(&*self.active_state, "active" | "reloading" | "refreshing")
    }

    pub(super) fn is_changing(&self) -> bool {
        matches!(
            &*self.active_state,
            "activating" | "deactivating" | "maintenance"
        )
    }

    /// Returns true if systemd is doing nothing to the unit, and plans nothing.
    pub(super) fn is_settled(&self) -> bool {
        !self.has_job && !self.is_changing()
    }

    /// Returns true if the unit is active, and will stay so.
    pub(super) fn is_running(&self) -> bool {
        self.is_settled() && self.is_active()
    }
}

type Properties = BTreeMap<String, OwnedVariant>;

fn take<T: TryFrom<OwnedVariant>>(properties: &mut Properties, name: &str) -> Option<T> {
    properties.remove(name)?.try_into().ok()
}

/// This host's systemd.
pub(super) struct Systemd {
    /// The path of the system bus's socket.
    socket: PathBuf,
    /// The connection of the last successful call, for reuse.
    connection: Option<Connection>,
    /// What the last call was waiting for. It becomes the reason if the action times out.
    awaited: String,
}

impl Systemd {
    /// Creates a client for the system bus at `socket`.
    pub(super) fn at(socket: &Path) -> Self {
        Self {
            socket: socket.to_owned(),
            connection: None,
            awaited: "systemd does not answer".into(),
        }
    }

    /// Describes what the last call was waiting for.
    pub(super) fn awaited(&self) -> &str {
        &self.awaited
    }

    /// Returns a unit's state, also if no such unit exists.
    pub(super) async fn unit(&mut self, name: &str) -> Result<Unit, Refusal> {
        let path = self.call(MANAGER, "LoadUnit", &name).await?;
        let path: OwnedObjectPath = path.body().deserialize().map_err(unreadable)?;
        let mut all = self.properties(&path, "Unit").await?;
        let mut text = |name| take::<String>(&mut all, name).unwrap_or_default();
        Ok(Unit {
            id: text("Id"),
            load_state: text("LoadState"),
            active_state: text("ActiveState"),
            sub_state: text("SubState"),
            has_job: take::<(u32, OwnedObjectPath)>(&mut all, "Job").is_some_and(|(id, _)| id != 0),
            path,
        })
    }

    /// Waits until a unit is [settled](Unit::is_settled). It polls, because D-Bus signals would be
    /// lost with the connection.
    pub(super) async fn wait_until_settled(&mut self, name: &str) -> Result<Unit, Refusal> {
        let mut pause = PAUSES.0;
        loop {
            let unit = self.unit(name).await?;
            if unit.is_settled() {
                return Ok(unit);
            }
            self.awaited = if unit.is_changing() {
                format!("{name} is still {}", unit.active_state)
            } else {
                format!("{name} still waits for other units")
            };
            sleep(pause).await;
            pause = (pause * 2).min(PAUSES.1);
        }
    }

    /// Describes why a unit isn't active.
    pub(super) async fn why_inactive(&mut self, unit: &Unit) -> String {
        let id = &unit.id;
        if unit.active_state != "failed" {
            return format!("{id} is {}", unit.active_state);
        }
        let mut service = self
            .properties(&unit.path, "Service")
            .await
            .unwrap_or_default();
        let status = take::<i32>(&mut service, "ExecMainStatus").filter(|status| *status != 0);
        let how = match (take::<String>(&mut service, "Result").as_deref(), status) {
            (Some("exit-code"), Some(status)) => format!(" with exit status {status}"),
            (Some("signal" | "core-dump"), Some(signal)) => format!(" by signal {signal}"),
            (Some(result), _) => format!(" ({result})"),
            (None, _) => String::new(),
        };
        format!("{id} has failed{how}: see `journalctl -u {id}`")
    }

    /// Queues a job by `StartUnit` or `StopUnit`.
    pub(super) async fn queue(
        &mut self,
        method: &str,
        name: &str,
        mode: &str,
    ) -> Result<(), Refusal> {
        self.call(MANAGER, method, &(name, mode)).await.map(drop)
    }

    pub(super) async fn reset_failed(&mut self, name: &str) -> Result<(), Refusal> {
        self.call(MANAGER, "ResetFailedUnit", &name).await.map(drop)
    }

    /// Makes systemd read its files again.
    pub(super) async fn reload(&mut self) -> Result<(), Refusal> {
        self.call(MANAGER, "Reload", &()).await.map(drop)
    }

    async fn properties(
        &mut self,
        path: &OwnedObjectPath,
        interface: &str,
    ) -> Result<Properties, Refusal> {
        let interface = format!("{SERVICE}.{interface}");
        let all = self
            .call((path.as_str(), PROPERTIES), "GetAll", &interface)
            .await?;
        all.body().deserialize().map_err(unreadable)
    }

    /// Calls a method of an object's interface. All calls here may be repeated without harm.
    async fn call<B: Serialize + DynamicType>(
        &mut self,
        (path, interface): (&str, &str),
        method: &str,
        body: &B,
    ) -> Result<Message, Refusal> {
        loop {
            let (known, socket) = (self.connection.take(), &self.socket);
            let attempt = async {
                let connection = match known {
                    Some(connection) => connection,
                    None => connect(socket).await?,
                };
                let call =
                    connection.call_method(Some(SERVICE), path, Some(interface), method, body);
                Ok((call.await?, connection))
            };
            match Box::pin(attempt).await {
                Ok((answer, connection)) => {
                    self.connection = Some(connection);
                    return Ok(answer);
                }
                // An error from the bus itself means that systemd is away for the moment, so only
                // systemd's errors and denials are final.
                Err(zbus::Error::MethodError(name, text, answer))
                    if name == ACCESS_DENIED
                        || answer.header().sender().is_some_and(|it| !it.is_bus()) =>
                {
                    let name = name.to_string();
                    return Err(Refusal {
                        text: text.unwrap_or_else(|| name.clone()),
                        name,
                    });
                }
                Err(error) => self.awaited = format!("systemd does not answer ({error})"),
            }
            sleep(PAUSES.1).await;
        }
    }
}

async fn connect(socket: &Path) -> zbus::Result<Connection> {
    let stream = UnixStream::connect(socket).await?.into_std()?;
    Builder::unix_stream(stream).build().await
}

fn unreadable(error: impl fmt::Display) -> Refusal {
    Refusal {
        name: String::new(),
        text: format!("its answer is unreadable: {error}"),
    }
}
