//! `ringwright bench`: benchmarks on all cores, and their output.

pub(crate) mod changes;
pub(crate) mod convergence;
pub(crate) mod hosts;
pub(crate) mod lab;
mod parallel;
mod processor;
pub(crate) mod reach;
mod sample;
mod sweep;
mod table;
pub(crate) mod throughput;

use ringwright_sims::Implementation;

pub(crate) use sweep::Sweep;

/// Returns an implementation's program name.
fn program(implementation: Implementation) -> String {
    match implementation {
        Implementation::Ringwright => implementation.to_string(),
        _ => format!("corosync {implementation}"),
    }
}

/// Returns the value of `totem.failure_detection` for ringwright nodes.
fn detection(is_patient: bool) -> &'static str {
    if is_patient { "patient" } else { "fast" }
}

/// Parses a percentage such as `2.5` and returns it in permille.
pub(crate) fn permille(text: &str) -> Result<u32, String> {
    let percent: f64 = text
        .trim_end_matches('%')
        .parse()
        .map_err(|_| "not a number of percent")?;
    let permille = (0..=1000).find(|&permille| f64::from(permille) >= percent * 10.0);
    permille
        .filter(|_| percent >= 0.0)
        .ok_or_else(|| "not between 0 and 100".into())
}
