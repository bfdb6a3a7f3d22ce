//! The command-line options that describe a benchmark's network, and how long it is observed.

use clap::{Args, ValueEnum};
use ringwright_step::convergence::Profile;
use ringwright_step::host::ProcessorCost;

/// The predefined network profiles.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum NamedProfile {
    /// A quiet local network
    Lan,
    /// Virtual machines, each of which stalls for 0.01 to 5 s four times an hour
    Vm,
    /// Processes that pause like the machines of `vm`, while their kernels go on
    Pauses,
    /// Three regions, with a round trip of 60 ms between them
    Regions,
    /// A network that loses 10 % of all packets
    Lossy,
}

/// The options that describe the network.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Network")]
pub struct NetworkOptions {
    /// The profile of the network; the other options change single values of it
    #[arg(long, value_name = "PROFILE", default_value = "lan")]
    network: NamedProfile,
    /// The least one-way latency in ms; up to as much again is added at random
    #[arg(long, value_name = "MS", value_parser = |text: &str| scaled(text, 1000, 10_000))]
    latency: Option<u32>,
    /// The share of packets that each link loses, in percent
    #[arg(long, value_name = "PERCENT", value_parser = |text: &str| scaled(text.trim_end_matches('%'), 10, 100))]
    loss: Option<u32>,
    /// The mean time between two stalls of the same host, in seconds; 0 means never
    #[arg(long, value_name = "SECONDS")]
    stall_every: Option<u32>,
    /// The longest stall in ms [default: 5000]
    #[arg(long, value_name = "MS", value_parser = clap::value_parser!(u32).range(10..=600_000))]
    stall_max: Option<u32>,
    /// The processor time for sending or receiving one datagram, in µs
    #[arg(long, value_name = "US", default_value_t = ProcessorCost::USUAL.datagram_us, value_parser = clap::value_parser!(u32).range(..=10_000))]
    datagram_cost: u32,
    /// Let all nodes share this many cores, as on one test machine [default: a core for each node]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1024))]
    shared_cores: Option<u32>,
}

impl NetworkOptions {
    /// Returns the network that the options describe.
    pub fn profile(&self) -> Profile {
        let named = match self.network {
            NamedProfile::Lan => Profile::LAN,
            NamedProfile::Vm => Profile::VM,
            NamedProfile::Pauses => Profile::LAN.with_pauses(),
            NamedProfile::Regions => Profile::REGIONS,
            NamedProfile::Lossy => Profile::LOSSY,
        };
        // The length of stalls would mean nothing on hosts that never stall.
        let implied = self.stall_max.map(|_| Profile::VM.stall_interval_s);
        Profile {
            latency_us: self.latency.unwrap_or(named.latency_us),
            loss_permille: self.loss.unwrap_or(named.loss_permille),
            stall_interval_s: self
                .stall_every
                .or(implied)
                .unwrap_or(named.stall_interval_s),
            stall_max_ms: self.stall_max.unwrap_or(named.stall_max_ms),
            processor: ProcessorCost {
                datagram_us: self.datagram_cost,
                shared_cores: self.shared_cores.unwrap_or(0),
            },
            ..named
        }
    }
}

/// Parses a decimal number from 0 to `max`, and returns it multiplied by `factor` and rounded up.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the range is checked"
)]
fn scaled(text: &str, factor: u32, max: u32) -> Result<u32, String> {
    let number = text
        .parse()
        .ok()
        .filter(|it| (0.0..=f64::from(max)).contains(it));
    let number: f64 = number.ok_or_else(|| format!("must be a number from 0 to {max}"))?;
    // The subtraction keeps an inexact product such as 1.1 × 1000 from being rounded up.
    Ok((number * f64::from(factor) - 1e-6).ceil() as u32)
}

/// Parses the hours for which an idle cluster is observed.
pub fn parse_hours(text: &str) -> Result<f64, String> {
    let hours = text.parse().ok().filter(|it| *it > 0.0 && *it <= 10_000.0);
    hours.ok_or_else(|| "must be a number above 0 and up to 10000".into())
}
