//! Decides which local users are always trusted: root, and the user that runs the daemon. Only they
//! may use the control socket; corosync's sockets also admit the users in `uidgid`.

pub(crate) use ringwright_runtime::control::is_trusted;
