//! The program with an embedded node that `tests/lab/containers.rs` runs:
//! `pod ID DIRECTORY ADDRESS,ADDRESS,… [LISTEN]`.
//!
//! It prints its log, and a line when all three nodes are present and when it leads.

use ringwright::Node;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    tracing_subscriber::fmt().with_ansi(false).init();
    let words: Vec<String> = std::env::args().collect();
    let peers = (1..).zip(words[3].split(','));
    let mut builder = Node::builder(words[1].parse::<u32>()?)
        .replication()
        .key([7; 32])
        .store(&words[2])
        .peers(peers);
    if let Some(address) = words.get(4) {
        builder = builder.listen(address);
    }
    let node = builder.start().await?;
    let mut members = node.watch_members();
    members
        .wait_for(|it| it.is_quorate && it.present.len() == 3)
        .await?;
    println!("pod: all are present");
    let leadership = node.campaign("pod").await?;
    loop {
        let guard = leadership.elected().await?;
        println!("pod: leads");
        // The preloaded library `sleeping_clock.c` moves the clocks as a suspension does, from the
        // moment at which this file exists.
        if let Some(marker) = std::env::var_os("SLEPT") {
            std::fs::write(marker, "")?;
            println!(
                "pod: the guard is valid after a suspension: {}",
                guard.is_valid()
            );
        }
        guard.lost().await;
    }
}
