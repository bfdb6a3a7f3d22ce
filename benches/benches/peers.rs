//! The benchmark of a plain `cargo bench`, with foca and chitchat beside ringwright's fast mode.

use ringwright_benches::compare;

fn main() -> std::process::ExitCode {
    let mut protocols = compare::protocols();
    protocols.retain(|protocol| ["fast", "foca", "chitchat"].contains(&protocol.name()));
    compare::bench(protocols)
}
