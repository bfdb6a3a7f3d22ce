//! Decides which local users are always trusted: root, and the user that runs the daemon. Only they may use the control socket; corosync's
//! sockets also admit the users in `uidgid`.

use nix::unistd::geteuid;

/// Returns true if a peer with this uid may connect.
pub(crate) fn is_trusted(uid: u32) -> bool {
    uid == 0 || uid == geteuid().as_raw()
}
