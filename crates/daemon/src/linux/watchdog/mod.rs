//! Feeds the host's watchdog, so that it resets a host that hangs, or that keeps its services
//! without quorum.
//!
//! While the node runs services that other nodes would take over, it gives the [`Watchdog`] a
//! lease, and renews it as long as it has quorum. The device is only fed until the lease ends. The
//! other nodes can then rely on the reset, in place of a fence device.

mod device;
mod note;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ringwright_node::unstable::manager::resource::WatchdogLease;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};
use tracing::{error, info, warn};

use self::device::Device;

/// The longest time between two feedings.
const PERIOD_MAX: Duration = Duration::from_secs(1);

/// A watchdog device, and the lease during which it may be fed. Dropping it leaves the device
/// armed.
#[derive(Debug)]
pub struct Watchdog {
    /// The device's path.
    path: PathBuf,
    /// The file in which the lease is saved for the next daemon on this host.
    note: PathBuf,
    /// The time from the last feeding to the reset.
    timeout: Duration,
    /// False for a device that stops when this process dies.
    can_fence: bool,
    /// The open device and the lease.
    state: Mutex<State>,
    /// Notified when the lease changes while the device isn't being fed, so that feeding resumes at
    /// once.
    renewed: Notify,
}

/// The mutable state of a [`Watchdog`].
#[derive(Debug)]
struct State {
    /// `None` while the lease of an earlier process is over: opening the device would feed it.
    device: Option<Device>,
    /// The lease that limits feeding. With `None`, the device is fed for as long as this process
    /// runs.
    lease: Option<WatchdogLease<Instant>>,
    /// True while the device isn't fed because the lease has ended.
    is_starving: bool,
}

impl State {
    fn may_feed(&self) -> bool {
        self.lease
            .as_ref()
            .is_none_or(|lease| Instant::now() < lease.until)
    }
}

impl Watchdog {
    /// Arms the device at `path`, which resets the host `timeout` after its last feeding. The lease
    /// is kept in the file `note`, which should be on a file system in memory.
    ///
    /// # Errors
    /// The path isn't a watchdog, another program has it, or it refuses the timeout. It isn't armed
    /// then.
    pub fn open(path: &Path, timeout: Duration, note: &Path) -> io::Result<Self> {
        let mut state = State {
            device: None,
            lease: note::read(note),
            is_starving: false,
        };
        if state.may_feed() {
            state.device = Some(Device::open(path, timeout)?);
        }
        Ok(Self {
            path: path.to_owned(),
            note: note.to_owned(),
            timeout: state
                .device
                .as_ref()
                .map_or(timeout, |device| device.timeout),
            can_fence: state.device.as_ref().is_none_or(|device| device.survives),
            state: Mutex::new(state),
            renewed: Notify::new(),
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The time from the last feeding to the reset.
    #[must_use]
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Returns false for a device that stops when this process dies, and so can't fence its host.
    #[must_use]
    pub fn can_fence(&self) -> bool {
        self.can_fence
    }

    /// The lease in force; at first that of an earlier process, if any.
    #[must_use]
    pub fn lease(&self) -> Option<WatchdogLease<Instant>> {
        self.state().lease.clone()
    }

    /// Replaces the lease, and saves it for the next daemon on this host.
    pub(crate) fn set_lease(&self, lease: Option<WatchdogLease<Instant>>) {
        if let Err(error) = note::write(&self.note, lease.as_ref()) {
            error!(
                "{}: {error}; a restarted daemon may feed the watchdog for too long",
                self.note.display()
            );
        }
        let mut state = self.state();
        state.lease = lease;
        if state.is_starving {
            self.renewed.notify_one();
        }
    }

    /// Feeds the device if the lease allows it, and waits until it is time to do so again.
    pub async fn feed(&self) {
        if let Err(error) = self.feed_now() {
            error!("cannot feed the watchdog {}: {error}", self.path.display());
        }
        let _ = timeout((self.timeout / 4).min(PERIOD_MAX), self.renewed.notified()).await;
    }

    /// Feeds the device unless the lease has ended, and logs when feeding stops or resumes.
    fn feed_now(&self) -> io::Result<()> {
        let mut state = self.state();
        let may_feed = state.may_feed();
        let was_starving = std::mem::replace(&mut state.is_starving, !may_feed);
        if !may_feed {
            if let Some(lease) = state.lease.as_ref().filter(|_| !was_starving) {
                let services: Vec<_> = lease.services.iter().map(String::as_str).collect();
                let (timeout, services) = (self.timeout.as_secs(), services.join(", "));
                warn!(
                    "the watchdog is no longer fed: it resets this host within {timeout} s, unless quorum returns or these stop: {services}"
                );
            }
            return Ok(());
        }
        match &mut state.device {
            Some(device) => device.feed()?,
            None => state.device = Some(Device::open(&self.path, self.timeout)?),
        }
        if was_starving {
            info!("the watchdog is fed again");
        }
        Ok(())
    }

    /// Stops the device after an orderly end. It stays armed if other nodes rely on it.
    pub fn disarm(&self) {
        let mut state = self.state();
        if state.lease.is_some() {
            return error!(
                "the watchdog stays armed and will reset this host, as services may still run here"
            );
        }
        match state.device.take().map_or(Ok(()), Device::disarm) {
            Ok(()) => info!("the watchdog is disarmed"),
            Err(error) => error!(
                "cannot disarm the watchdog {}: {error}",
                self.path.display()
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(6);

    fn lease(left: Duration) -> WatchdogLease<Instant> {
        WatchdogLease {
            until: Instant::now() + left,
            reset_delay: Duration::from_secs(30),
            services: ["db".into(), "fs".into()].into(),
        }
    }

    /// Returns a watchdog whose device is the file `fed`.
    fn on_a_file(directory: &Path) -> Watchdog {
        let note = directory.join("lease");
        note::write(&note, Some(&lease(Duration::ZERO))).unwrap();
        let watchdog = Watchdog::open(&directory.join("fed"), TIMEOUT, &note).unwrap();
        let file = File::create(directory.join("fed")).unwrap();
        watchdog.state().device = Some(Device {
            file,
            timeout: TIMEOUT,
            survives: true,
        });
        watchdog
    }

    #[test]
    fn the_device_is_fed_during_a_lease_and_disarmed_without_one() {
        let directory = tempfile::tempdir().unwrap();
        let watchdog = on_a_file(directory.path());
        let after = |lease| {
            watchdog.set_lease(lease);
            watchdog.feed_now().unwrap();
            watchdog.disarm();
            fs::read_to_string(directory.path().join("fed")).unwrap()
        };
        assert_eq!(after(Some(lease(Duration::ZERO))), "");
        assert_eq!(after(Some(lease(Duration::from_hours(1)))), ".");
        assert_eq!(after(None), "..V");
        assert!(!directory.path().join("lease").exists());
    }

    /// Opening a device feeds it, so a daemon that keeps crashing would keep its host alive.
    #[test]
    fn a_new_process_leaves_the_device_alone_after_the_lease() {
        let directory = tempfile::tempdir().unwrap();
        let (path, note) = (
            directory.path().join("missing"),
            directory.path().join("lease"),
        );
        note::write(&note, Some(&lease(Duration::ZERO))).unwrap();
        let watchdog = Watchdog::open(&path, TIMEOUT, &note).expect("the device isn't touched");
        watchdog.feed_now().expect("the device isn't touched");
        assert_eq!(watchdog.lease().unwrap().services, lease(TIMEOUT).services);
        let earlier_boot = fs::read_to_string(&note).unwrap().replacen('\n', "x\n", 1);
        fs::write(&note, earlier_boot).unwrap();
        assert!(
            Watchdog::open(&path, TIMEOUT, &note).is_err(),
            "it is opened, and missing"
        );
    }

    #[test]
    fn other_files_and_devices_are_refused() {
        let refusal = |path| {
            Device::open(Path::new(path), TIMEOUT)
                .unwrap_err()
                .to_string()
        };
        assert_eq!(
            ["Cargo.toml", "/dev/null"].map(refusal),
            ["it is not a device", "it is not a watchdog"]
        );
    }
}
