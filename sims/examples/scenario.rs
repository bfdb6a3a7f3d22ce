//! Runs a scenario by name and prints the output of each node's tools over time:
//! `scenario cut 2.4.3 7`.

use ringwright_sims::scenario::{self, Engine, Options};
use ringwright_sims::timeline::Lane;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let name = arguments.next().unwrap_or("cut".into());
    let implementation = arguments.next().unwrap_or("ringwright".into()).parse()?;
    let seed = arguments.next().unwrap_or("0".into()).parse()?;
    let engine: Engine = arguments.next().unwrap_or("step".into()).parse()?;
    let scenario = scenario::find(&name).ok_or("no such scenario")?;
    let case = scenario.case(seed, &Options::new(implementation));
    let run = ringwright_sims::run_on(engine, &case);
    println!("{}: {}\n", scenario.name, scenario.sentence);
    for fault in &run.timeline.faults {
        println!("{:>11}  {}", seconds(fault.at), fault.command);
    }
    for lane in &run.timeline.lanes {
        show(lane);
    }
    println!("\nfinal state: {}", run.outcome);
    for unmet in &run.unmet {
        println!("unmet expectation: {unmet}");
    }
    Ok(())
}

/// Prints one line for each interval in which a node's state, members and quorum stayed the same.
fn show(lane: &Lane) {
    println!("\n{} ({})", lane.name, lane.implementation);
    for span in &lane.spans {
        let floating = if span.floating {
            "  holds the floating address"
        } else {
            ""
        };
        let verdict = if span.quorate { 'Q' } else { '-' };
        println!(
            "{:>11}  {:<14} {:?}{verdict} {}{floating}",
            seconds(span.from),
            format!("{:?}", span.state),
            span.members,
            span.ring
        );
    }
}

fn seconds(micros: u64) -> String {
    format!("{}.{:03} s", micros / 1_000_000, micros / 1000 % 1000)
}
