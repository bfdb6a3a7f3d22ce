//! Writes the corosync.conf for a generated cluster. Schedules need a real file when the cluster
//! uses knet or reloads its configuration.

use std::collections::BTreeMap;
use std::fmt::Write;

use crate::implementation::Implementation;
use crate::setup::Setup;

/// Returns a file for nodes 1 to `nodes`, with these lines in the sections `totem` and `quorum`.
/// Without links, it is for `udpu`.
pub(super) fn text(nodes: u32, links: u64, totem: &str, quorum: &str) -> String {
    let transport = if links == 0 { "udpu" } else { "knet" };
    let mut conf = format!(
        "totem {{\n version: 2\n cluster_name: c\n transport: {transport}\n{totem}}}\n\
         quorum {{\n provider: corosync_votequorum\n{quorum}}}\nnodelist {{\n"
    );
    for node in 1..=nodes {
        let _ = writeln!(conf, " node {{\n  nodeid: {node}\n  name: n{node}");
        for link in 0..links.max(1) {
            let [high, low] = u16::try_from(node).expect("few nodes").to_be_bytes();
            let _ = writeln!(conf, "  ring{link}_addr: 10.{link}.{high}.{low}");
        }
        conf.push_str(" }\n");
    }
    conf + "}\n"
}

/// Returns the machines of such a file, which all run ringwright.
pub(super) fn setup(text: &str) -> Setup {
    let setup = Setup::from_conf(text, Implementation::Ringwright, &BTreeMap::new());
    setup.expect("nodes with addresses")
}
