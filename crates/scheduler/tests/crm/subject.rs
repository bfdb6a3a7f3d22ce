//! The subject of the fuzz target `crm`.

use ringwright_scheduler::cib::{Cib, crm};

/// Reads a text in the syntax of `crm configure`, writes the result in that syntax, and reads that
/// again. None of this may panic.
pub(crate) fn run(data: &[u8]) {
    let load = |text: &str| {
        let mut cib = Cib::builder().build().expect("an empty configuration");
        crm::load(text, &mut cib).ok().map(|()| cib)
    };
    if let Some(cib) = load(&String::from_utf8_lossy(data)) {
        load(&crm::write(&cib));
    }
}
