#!/usr/bin/env bash
# turmoil 0.7.2: a TCP connection after a short partition
#
# Expected: the lost segment is retransmitted, or the connection reports an error.
# Instead: all writes succeed, and the reader gets nothing after the lost segment:
#
#   10 bytes written, 3 read
#
# Needs cargo.
set -euo pipefail
cd "$(mktemp -d)"
trap 'rm -r "$PWD"' EXIT

cargo init --quiet --name probe --vcs none
cargo add --quiet turmoil@=0.7.2
cargo add --quiet tokio@=1.55.0 --features io-util,time
cat >src/main.rs <<'END'
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};
use turmoil::net::{TcpListener, TcpStream};

const SECOND: Duration = Duration::from_secs(1);

fn main() -> turmoil::Result {
    let mut sim = turmoil::Builder::new().rng_seed(7).simulation_duration(100 * SECOND).build();
    sim.client("b", async {
        let (mut stream, _) = TcpListener::bind("0.0.0.0:9").await?.accept().await?;
        let mut count = 0;
        while let Ok(byte) = timeout(30 * SECOND, stream.read_u8()).await {
            byte?;
            count += 1;
        }
        Ok(println!("{count} read"))
    });
    sim.client("a", async {
        let mut stream = TcpStream::connect("b:9").await?;
        for byte in 0..10 {
            if byte == 3 {
                turmoil::partition("a", "b");
            }
            stream.write_u8(byte).await?;
            turmoil::repair("a", "b");
            sleep(SECOND).await;
        }
        Ok(print!("10 bytes written, "))
    });
    sim.run()
}
END
seen=$(CARGO_TARGET_DIR=target cargo run --quiet)
echo "$seen"
[ "$seen" = "10 bytes written, 3 read" ]
