//! A file that holds one number, in corosync's format. [`FileStore`](super::FileStore) uses it for
//! the ring sequence number.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tracing::{info, warn};

use crate::files::{self, File, replace, set_aside};

/// A file of eight bytes.
#[derive(Clone, Debug)]
pub(super) struct NumberFile {
    path: PathBuf,
    /// The open file. It stays open, so that it can still be written in place when there is no
    /// space or descriptor for a new file.
    file: Option<Arc<File>>,
}

impl NumberFile {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, file: None }
    }

    /// Reads the file; `None` if it does not exist or is damaged, in which case it is renamed.
    pub(super) fn load(
        &mut self,
        is_plausible: impl Fn([u8; 8]) -> bool,
    ) -> io::Result<Option<[u8; 8]>> {
        let Some(content) = files::read(&self.path)? else {
            return Ok(None);
        };
        let len = content.len();
        // corosync writes in place, so a crash may leave a file of another length.
        if let Some(number) = content.try_into().ok().filter(|bytes| is_plausible(*bytes)) {
            self.file = files::open(&self.path)?.map(Arc::new);
            return Ok(Some(number));
        }
        let path = self.path.display();
        let kept = match set_aside(&self.path) {
            Ok(aside) => format!("kept as {}", aside.display()),
            Err(error) => format!("cannot rename it: {error}"),
        };
        warn!("{path} is damaged ({len} bytes): {kept}; starting with the default");
        Ok(None)
    }

    /// Makes the number durable, in a new file if possible.
    pub(super) fn save(&mut self, directory: &Path, content: [u8; 8]) -> io::Result<()> {
        match replace(directory, &self.path, &content) {
            Ok(file) => {
                self.file = Some(Arc::new(file));
                Ok(())
            }
            Err(error) => {
                // There may be no space or no descriptor for a new file, but overwriting eight
                // bytes needs neither. That is useless if the open file has been deleted meanwhile.
                let Some(file) = self.file.as_ref().filter(|file| file.still_exists()) else {
                    return Err(error);
                };
                let written = file.write_all_at(&content, 0);
                written.and_then(|()| file.sync_data()).map_err(|_| error)?;
                info!(
                    "{}: written in place, since no new file could be created",
                    self.path.display()
                );
                Ok(())
            }
        }
    }
}
