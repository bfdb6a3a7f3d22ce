//! Sockets in the file system, which only root and this process's user may use. tokio has none on
//! Windows.

use std::io;
use std::path::Path;

cfg_select! {
    unix => {
        pub use tokio::net::{UnixListener as Listener, UnixStream as Stream};

        /// Binds a socket, replacing an existing socket. The caller must ensure that no other
        /// process is listening.
        pub fn listen(path: &Path) -> io::Result<Listener> {
            use std::os::unix::fs::{FileTypeExt, PermissionsExt};

            if let Ok(found) = std::fs::symlink_metadata(path) {
                if !found.file_type().is_socket() {
                    return Err(io::Error::new(io::ErrorKind::AlreadyExists, "it exists, and isn't a socket"));
                }
                std::fs::remove_file(path)?;
            }
            let listener = Listener::bind(path)?;
            std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600))?;
            Ok(listener)
        }

        /// Returns true for root and for this process's user.
        pub fn is_trusted(uid: u32) -> bool {
            uid == 0 || uid == nix::unistd::geteuid().as_raw()
        }

        /// Waits for a [trusted](is_trusted) client. Other users may have connected before the
        /// socket got its mode, and are disconnected.
        pub async fn accept_trusted(listener: &Listener) -> io::Result<Stream> {
            loop {
                let (stream, _) = listener.accept().await?;
                if stream.peer_cred().is_ok_and(|peer| is_trusted(peer.uid())) {
                    return Ok(stream);
                }
            }
        }
    }
    _ => {
        /// A listener, which can't exist here.
        pub type Listener = std::convert::Infallible;
        /// A connection, which never exists here.
        pub type Stream = tokio::io::Empty;

        /// Fails, because this system has no such sockets.
        pub fn listen(_: &Path) -> io::Result<Listener> {
            Err(io::Error::new(io::ErrorKind::Unsupported, "an admin socket needs Linux or macOS"))
        }

        /// Returns false, because this system has no user ids.
        pub fn is_trusted(_: u32) -> bool {
            false
        }

        /// Never returns.
        pub async fn accept_trusted(_: &Listener) -> io::Result<Stream> {
            std::future::pending().await
        }
    }
}
