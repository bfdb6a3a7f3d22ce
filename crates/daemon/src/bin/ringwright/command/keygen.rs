//! `ringwright keygen`: writes a random key for the encryption of a cluster, as `corosync-keygen`
//! does.

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use ringwright_conf::Key;
use ringwright_conf::term::{Failure, unusable};

use super::Outcome;

/// Generate the key that all nodes of a cluster share
///
/// With `transport: knet` and encryption, every node needs the same file. Like that of
/// corosync-keygen, it has random bytes that only its owner can read.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright keygen
  scp -p /etc/corosync/authkey node2:/etc/corosync/

A running cluster switches to a new key with `corosync-cfgtool -R` once every node has the file.")]
pub(crate) struct Keygen {
    /// The file to write
    #[arg(
        short,
        long,
        value_name = "FILE",
        default_value = "/etc/corosync/authkey"
    )]
    key_file: PathBuf,
    /// Length of the key in bytes, 128 to 4096
    #[arg(short, long, value_name = "BYTES", default_value_t = 256, value_parser = size())]
    size: u16,
    /// Replace an existing file
    #[arg(long)]
    force: bool,
}

fn size() -> clap::builder::RangedI64ValueParser<u16> {
    let (least, most) = (*Key::BYTES.start(), *Key::BYTES.end());
    clap::value_parser!(u16).range(i64::from(least)..=i64::from(most))
}

impl Keygen {
    pub(crate) fn run(self) -> Outcome {
        let name = self.key_file.display().to_string();
        let mut bytes = vec![0; self.size.into()];
        getrandom::fill(&mut bytes).map_err(Failure::new)?;
        let key = Key::new(bytes).map_err(Failure::new)?;
        write(&self.key_file, &key, self.force).map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => Failure::new(format!(
                "{name} exists: with another key this node can't reach the other nodes; --force replaces it"
            )),
            // The error would name the temporary file.
            io::ErrorKind::NotFound => unusable(&name, "its directory doesn't exist"),
            _ => unusable(&name, error),
        })?;
        anstream::eprintln!("{name}: written; copy it to every node and keep its mode");
        Ok(ExitCode::SUCCESS)
    }
}

/// Writes the file atomically, with its final permissions.
fn write(path: &Path, key: &Key, replace: bool) -> io::Result<()> {
    let directory = path.parent().filter(|parent| *parent != Path::new(""));
    let directory = directory.unwrap_or(Path::new("."));
    let mut file = tempfile::Builder::new()
        .permissions(fs::Permissions::from_mode(0o400))
        .tempfile_in(directory)?;
    file.write_all(key.as_bytes())?;
    file.as_file().sync_all()?;
    if replace {
        file.persist(path)?;
    } else {
        file.persist_noclobber(path)?;
    }
    fs::File::open(directory)?.sync_all()
}
