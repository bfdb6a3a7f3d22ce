//! Raises the daemon's limit of open files at startup. Each client, lease and agent needs file
//! descriptors, and the default limit is too low for a busy node.

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use tracing::warn;

/// The limit to request. It is far more than the daemon needs, but not unlimited: agents inherit
/// it, and some of them close every possible descriptor at startup.
const LIMIT: u64 = 1 << 16;

/// Raises the soft limit to [`LIMIT`], or to the hard limit if that is lower. The default for a
/// service is 1,024.
pub(super) fn raise_limit() {
    let raised = getrlimit(Resource::RLIMIT_NOFILE).and_then(|(soft, hard)| {
        let wanted = hard.min(LIMIT);
        if soft >= wanted {
            return Ok(());
        }
        setrlimit(Resource::RLIMIT_NOFILE, wanted, hard)
    });
    if let Err(error) = raised {
        warn!("cannot raise the limit of open files: {error}");
    }
}
