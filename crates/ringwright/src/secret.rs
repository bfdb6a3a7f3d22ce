//! A cluster's secret, and a file that keeps it.

use std::fmt;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use ringwright_knet::{Cipher, Credentials, Hash, Key, Suite};
use zeroize::Zeroizing;

use crate::error::Refusal;
use crate::host;
use crate::private_files::with_path;

/// The shortest secret, and the length of a new one, in bytes.
const LEN_MIN: usize = 16;
const LEN_NEW: usize = 32;

/// It is wiped when dropped, and never printed.
#[derive(Clone)]
pub(crate) struct Secret(Zeroizing<Vec<u8>>);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Secret({} bytes)", self.0.len())
    }
}

impl Secret {
    pub(crate) fn new(bytes: &[u8]) -> Self {
        Self(Zeroizing::new(bytes.to_vec()))
    }

    /// Returns the credentials of the cluster with this name.
    pub(crate) fn credentials(&self, name: &str) -> Result<Credentials, Refusal> {
        if self.0.len() < LEN_MIN {
            return Err(Refusal::KeyTooShort(self.0.len()));
        }
        let key = Key::derive(&self.0, name.as_bytes());
        Ok(Credentials {
            suite: Suite::SECAUTH,
            key,
        })
    }
}

/// Returns credentials that hide nothing, and only tell the clusters with other names apart.
pub(crate) fn public_credentials(name: &str) -> Credentials {
    Credentials {
        suite: Suite::new(Cipher::None, Hash::Sha256).expect("a hash needs no cipher"),
        key: Key::derive(&[], name.as_bytes()),
    }
}

/// Returns the content of a file, for [`Builder::key`](crate::Builder::key). If there is none, it is created with 32 random bytes, which
/// only this user can read. Copy it to the other machines before their first start.
///
/// # Errors
/// If the file can't be read or created.
pub fn key_file(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let path = path.as_ref();
    let read = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            create(path).and_then(|()| fs::read(path))
        }
        read => read,
    };
    read.map_err(|error| with_path(path, &error))
}

/// Several processes may do this at once: all get the first one's secret, and none sees a part of it.
fn create(path: &Path) -> io::Result<()> {
    let mut secret = Zeroizing::new([0; LEN_NEW]);
    File::open("/dev/urandom")?.read_exact(&mut *secret)?;
    let draft = path.with_added_extension(format!("{:x}", host::unique()));
    let mut file = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&draft)?;
    let written = file.write_all(&*secret).and_then(|()| file.sync_all());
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
