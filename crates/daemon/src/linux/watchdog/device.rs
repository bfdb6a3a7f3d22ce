//! Opens, feeds and disarms a kernel watchdog device such as `/dev/watchdog`. The parent module
//! decides when.
//!
//! Source: the kernel's `Documentation/watchdog/watchdog-api.rst`.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileTypeExt;
use std::path::Path;
use std::time::Duration;

/// `struct watchdog_info`.
#[repr(C)]
#[derive(Default)]
struct Info {
    /// The features of the device, as `WDIOF_*` bits.
    options: u32,
    /// The version of the device's firmware; unused.
    firmware_version: u32,
    /// The device's name; unused.
    identity: [u8; 32],
}

/// The device stays armed when it is closed without [`MAGIC`].
const WDIOF_MAGICCLOSE: u32 = 0x100;
/// Writing this just before closing the device disarms it.
const MAGIC: &[u8] = b"V";

#[expect(unsafe_code, reason = "std has no ioctl")]
mod ioctl {
    use std::ffi::c_int;

    use nix::{libc, request_code_read, request_code_readwrite};

    use super::{AsRawFd, File, Info, io};

    /// `WDIOC_GETSUPPORT`.
    pub(super) fn support(file: &File) -> io::Result<Info> {
        let (mut info, request) = (
            Info::default(),
            request_code_read!(b'W', 0, size_of::<Info>()),
        );
        // SAFETY: the request includes the size of the structure, which the kernel fills in.
        let done = unsafe { libc::ioctl(file.as_raw_fd(), request, &raw mut info) };
        Ok(nix::errno::Errno::result(done).map(|_| info)?)
    }

    /// `WDIOC_SETTIMEOUT`. Returns the seconds that the device has chosen.
    pub(super) fn set_timeout(file: &File, mut seconds: c_int) -> io::Result<c_int> {
        let request = request_code_readwrite!(b'W', 6, size_of::<c_int>());
        // SAFETY: the kernel reads and writes one integer.
        let done = unsafe { libc::ioctl(file.as_raw_fd(), request, &raw mut seconds) };
        Ok(nix::errno::Errno::result(done).map(|_| seconds)?)
    }
}

/// An open, and so armed, device. Dropping it leaves it armed.
#[derive(Debug)]
pub(super) struct Device {
    /// The open device.
    pub(super) file: File,
    /// The time from the last feeding to the reset. A device may round the requested one up.
    pub(super) timeout: Duration,
    /// The device stays armed if this process dies.
    pub(super) survives: bool,
}

impl Device {
    /// Opens the device, which feeds it, and sets its timeout.
    pub(super) fn open(path: &Path, timeout: Duration) -> io::Result<Self> {
        if !fs::metadata(path)?.file_type().is_char_device() {
            return Err(io::Error::other("it is not a device"));
        }
        let file = File::options().write(true).open(path)?;
        let info = ioctl::support(&file).map_err(|_| io::Error::other("it is not a watchdog"))?;
        let mut device = Self {
            file,
            timeout,
            survives: info.options & WDIOF_MAGICCLOSE != 0,
        };
        match ioctl::set_timeout(
            &device.file,
            timeout.as_secs().try_into().unwrap_or(i32::MAX),
        ) {
            Ok(seconds) => device.timeout = Duration::from_secs(seconds.unsigned_abs().into()),
            Err(error) => {
                device.disarm()?;
                return Err(io::Error::other(format!(
                    "it refuses a timeout of {timeout:?}: {error}"
                )));
            }
        }
        Ok(device)
    }

    pub(super) fn feed(&mut self) -> io::Result<()> {
        self.file.write_all(b".")
    }

    /// Stops the device, unless its driver was loaded with `nowayout`.
    pub(super) fn disarm(mut self) -> io::Result<()> {
        self.file.write_all(MAGIC)
    }
}
