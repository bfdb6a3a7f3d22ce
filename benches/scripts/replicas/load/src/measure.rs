//! Generates the load for `python3 benches/scripts/replicas`, and prints its rate and latency.
//!
//! Every store gets the same load from here, whether over TCP or in its own process. The programs
//! include this file by its path.
#![allow(dead_code, reason = "each program uses a part")]

use std::error::Error;
use std::time::{Duration, Instant};

pub type Failure = Box<dyn Error + Send + Sync>;

/// Number of different keys.
pub const KEYS: u64 = 100_000;
pub const VALUE: &str = "abcdefghijklmnopqrstuvwxyz012345";

/// A client that has one request at a time.
pub trait Ask: Send + 'static {
    /// Writes or reads a key, and checks the answer.
    fn ask(&mut self, key: u64, writes: bool) -> impl Future<Output = Result<(), Failure>> + Send;
}

pub fn name(key: u64) -> String {
    format!("key{key:08}")
}

fn next(random: &mut u64) -> u64 {
    *random ^= *random << 13;
    *random ^= *random >> 7;
    *random ^= *random << 17;
    *random % KEYS
}

/// Prints answers per second, and the median and the 99th percentile of the time to an answer in
/// microseconds.
pub async fn load(clients: Vec<impl Ask>, time: Duration, writes: bool) -> Result<(), Failure> {
    let mut running = Vec::new();
    let begin = Instant::now() + Duration::from_millis(200);
    for (number, mut client) in (0..).zip(clients) {
        running.push(tokio::spawn(async move {
            let (mut random, mut times) = (number * 2654435761 + 1, Vec::new());
            tokio::time::sleep_until(begin.into()).await;
            while begin.elapsed() < time {
                let asked = Instant::now();
                client.ask(next(&mut random), writes).await?;
                times.push(asked.elapsed().as_micros());
            }
            Ok::<_, Failure>(times)
        }));
    }
    let mut times = Vec::new();
    for client in running {
        times.extend(client.await??);
    }
    times.sort_unstable();
    let at = |share: usize| times[(times.len() - 1) * share / 100];
    let rate = times.len() as f64 / time.as_secs_f64();
    println!("{rate:.0} {} {}", at(50), at(99));
    Ok(())
}

/// Writes all keys.
pub async fn fill(clients: Vec<impl Ask>) -> Result<(), Failure> {
    let (count, mut running) = (clients.len(), Vec::new());
    for (part, mut client) in (0..).zip(clients) {
        running.push(tokio::spawn(async move {
            for key in (part..KEYS).step_by(count) {
                client.ask(key, true).await?;
            }
            Ok::<_, Failure>(())
        }));
    }
    for client in running {
        client.await??;
    }
    Ok(())
}

/// Measures a store in this process: prints a line each for the writes and the reads of many
/// clients, then of one.
pub async fn all<C: Ask + Clone>(
    nodes: &[C],
    clients: usize,
    time: Duration,
) -> Result<(), Failure> {
    let some = |count| nodes.iter().cycle().take(count).cloned().collect();
    fill(some(200)).await?;
    for (count, writes) in [(clients, true), (clients, false), (1, true), (1, false)] {
        load(some(count), time, writes).await?;
    }
    Ok(())
}
