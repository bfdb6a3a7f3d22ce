//! Reads the hostname, by which the daemon can find this host in the nodelist.

use std::{fs, io};

/// Returns the hostname, as printed by `uname -n`.
pub fn hostname() -> io::Result<String> {
    let name = fs::read_to_string("/proc/sys/kernel/hostname")?;
    Ok(name.trim_end().to_owned())
}
