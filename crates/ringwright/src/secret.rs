//! [`key_file`], which keeps a cluster's secret in a file, and the credentials of a cluster without
//! one.

use std::fs;
use std::io::{self, Write};
use std::path::Path;

use ringwright_node::unstable::knet::{Cipher, Credentials, Hash, Key, Suite};
use ringwright_runtime::private_files::with_path;
use ringwright_runtime::{files, host, platform};
use zeroize::Zeroizing;

/// The length of a newly generated secret, in bytes.
const LEN_NEW: usize = 32;

/// Returns the credentials for a cluster without a secret. They protect nothing, and only keep
/// clusters with different names apart.
pub(crate) fn public_credentials(name: &str) -> Credentials {
    Credentials {
        suite: Suite::new(Cipher::None, Hash::Sha256).expect("a hash needs no cipher"),
        key: Key::derive(&[], name.as_bytes()),
    }
}

/// Returns the secret in a file, for [`Builder::key`](crate::Builder::key).
///
/// If the file doesn't exist, it is created with 32 random bytes, readable only by this user; on
/// Windows, it gets the permissions of its directory. Copy it to the other machines before their
/// first start.
///
/// Under `ringwright-turmoil`, the file is on the simulated disk, and all hosts without the file
/// get the same secret.
///
/// # Errors
///
/// Fails if the file can't be read or created.
pub fn key_file(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let path = path.as_ref();
    if let Some(secret) = files::simulated_key(path) {
        return Ok(secret);
    }
    let read = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            create(path).and_then(|()| fs::read(path))
        }
        read => read,
    };
    read.map_err(|error| with_path(path, &error))
}

/// Creates a file with a random secret. Several processes may do this at once: all of them get the
/// secret of the first process, and none sees a partly written file.
fn create(path: &Path) -> io::Result<()> {
    let mut secret = Zeroizing::new([0; LEN_NEW]);
    platform::fill_random(&mut *secret)?;
    let draft = path.with_added_extension(format!("{:x}", host::unique()));
    let mut file = platform::private_options()
        .write(true)
        .create_new(true)
        .open(&draft)?;
    let written = file.write_all(&*secret).and_then(|()| file.sync_all());
    // Unlike a rename, a hard link fails if another process has created the file meanwhile.
    let linked = written.and_then(|()| fs::hard_link(&draft, path));
    fs::remove_file(&draft)?;
    linked.or_else(|error| {
        if error.kind() == io::ErrorKind::AlreadyExists {
            Ok(())
        } else {
            Err(error)
        }
    })
}
