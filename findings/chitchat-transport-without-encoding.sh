#!/usr/bin/env bash
# chitchat 0.13.0: a transport of your own, through the public traits `Transport` and `Socket`
#
# Expected: a socket can turn the `ChitchatEnvelope` that it is given into bytes, as the crate exports `Serializable`.
# Instead: the envelope doesn't implement that trait, and its own method is private. A transport outside the crate can only pass
#   envelopes within one process, or wrap the built-in UDP socket:
#
#   error[E0624]: method `serialize` is private
#
# Needs cargo and a C compiler.
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -r "$PWD"' EXIT

cargo init --quiet --lib --name probe --vcs none
cargo add --quiet chitchat@=0.13.0
cat >src/lib.rs <<'END'
use chitchat::{ChitchatEnvelope, Serializable};

pub fn encode(envelope: &ChitchatEnvelope) -> Vec<u8> {
    let mut bytes = Vec::new();
    envelope.serialize(&mut bytes);
    bytes
}
END
seen=$(CARGO_TARGET_DIR=target cargo check --quiet 2>&1 | grep '^error\[' || true)
echo "$seen"
[ "$seen" = 'error[E0624]: method `serialize` is private' ]
