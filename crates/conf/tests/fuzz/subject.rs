//! The subject of the fuzz target `conf`.

use ringwright_conf::lint::{ClusterConfigs, fix, lint};
use ringwright_conf::parse;

/// Parses, lints and fixes up to three files, which are separated by zero bytes. Each must be
/// printed back unchanged.
pub(crate) fn run(data: &[u8]) {
    let mut all = Vec::new();
    for bytes in data.splitn(3, |byte| *byte == 0) {
        let parsed = parse("fuzz.conf", bytes);
        assert_eq!(parsed.document.to_bytes(), bytes);
        let _ = (
            parsed.config.links(),
            parsed.config.quorum_options(),
            fix("fuzz.conf", bytes, None, |_| true),
        );
        all.push(parsed);
    }
    let _ = lint(&ClusterConfigs::new(all));
}
