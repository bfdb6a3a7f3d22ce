//! `measure sick`: measures how much one slow, paused or flaky ("sick") host delays the writes on
//! the healthy hosts.
//!
//! It compares ringwright's replica with etcd. The module `sickness` applies the faults, and `show`
//! presents the results.

mod show;
mod sickness;

use std::process::ExitCode;
use std::sync::Mutex;
use std::thread;

use clap::{Args, ValueEnum};
use ringwright_conf::term::{Failure, Outcome};
use serde::Serialize;

use super::figures::Files;
use super::site::{Bench, Process, Site, now};
use super::store::{Client, etcd_command, replica_command};
use sickness::Sickness;

/// Seconds for which the hosts are sick.
const SECONDS: f64 = 5.0;
/// Seconds of writes before the hosts fall sick.
const WARM_UP: f64 = 1.0;
/// Seconds between two writes of one host.
const PERIOD: f64 = 0.01;
/// Seconds that a store gets to replace a sick leader. The writes that begin meanwhile only count
/// for the longest gap.
const REACTION: f64 = 0.5;
/// Seconds for a store to have a leader.
const LEADER_LIMIT: f64 = 20.0;

/// The role of the first sick host in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
enum Role {
    /// Another host orders the writes
    Follower,
    /// It orders the writes: ringwright's sequencer, or Raft's leader
    Leader,
}

/// Measure what writers on healthy hosts notice of a sick host, with ringwright and, if installed,
/// etcd in turn
///
/// Requires root, iptables, a C compiler and the headers of libcpg and libquorum. Creates hosts in
/// network namespaces. Two healthy hosts each begin a write every 10 ms, over HTTP to the store on
/// their own host. A write is answered when a majority has synced it to disk. After a second,
/// another host is sick for five seconds. Each figure comes from a new cluster, and needs a machine
/// that is otherwise idle.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  measure sick
  measure sick --nodes 5 --sicknesses paused,two-slow --roles leader --svg sick.svg")]
pub(crate) struct Sick {
    /// Number of hosts, 3 to 9
    #[arg(long, value_name = "N", default_value = "3", value_parser = clap::value_parser!(u32).range(3..=9))]
    nodes: u32,
    /// What the sick host suffers from [default: all that the number of hosts allows]
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    sicknesses: Vec<Sickness>,
    /// What the sick host is to the store
    #[arg(
        long,
        value_name = "ROLE",
        value_delimiter = ',',
        default_value = "follower,leader"
    )]
    roles: Vec<Role>,
    #[command(flatten)]
    files: Files,
}

/// One store under one sickness.
#[derive(Debug, Serialize)]
struct Run {
    /// The name of the store.
    store: &'static str,
    /// What the sick host suffers from.
    sickness: Sickness,
    /// What the sick host is to the store.
    role: Role,
    /// The seconds that the writes took, in ascending order. A write that has failed counts as
    /// [`SECONDS`], or as long as it took.
    times: Vec<f64>,
    /// The longest time in which one of the writers had no write answered, in seconds.
    gap: f64,
}

/// One write of a host.
struct Write {
    /// When it began, in seconds on the monotonic clock.
    begun: f64,
    /// When it was answered, on the same clock; `None` if it failed.
    answered: Option<f64>,
}

/// The name of a store, and the command that runs it on a node.
type Store<'a> = (&'static str, Box<dyn Fn(u32) -> Vec<String> + 'a>);

impl Sick {
    fn sicknesses(&self) -> Result<Vec<Sickness>, Failure> {
        let fits = |it: &Sickness| it.host_faults().len() * 2 < self.nodes as usize;
        if let Some(other) = self.sicknesses.iter().find(|it| !fits(it)) {
            return Err(Failure::new(format!(
                "`{}` needs --nodes 5 or more",
                other.name()
            )));
        }
        let all = Sickness::value_variants().iter().copied().filter(fits);
        Ok(if self.sicknesses.is_empty() {
            all.collect()
        } else {
            self.sicknesses.clone()
        })
    }

    pub(crate) fn run(self) -> Outcome {
        self.files.try_open()?;
        let (sicknesses, all) = (self.sicknesses()?, &(1..=self.nodes).collect::<Vec<_>>());
        let own = std::env::current_exe()?;
        let mut stores: Vec<Store> = vec![(
            "ringwright",
            Box::new(|node| replica_command(&own, node, all)),
        )];
        if ringwright_testbed::is_installed("etcd") {
            stores.push(("etcd", Box::new(|node| etcd_command(node, all))));
        }
        let cases = self
            .roles
            .iter()
            .flat_map(|role| sicknesses.iter().map(|it| (*it, *role)));
        // Without a sickness the roles don't differ, so that case is only measured once.
        let is_repeated =
            |case: &_| *case == (Sickness::Well, Role::Leader) && self.roles.len() > 1;
        let cases: Vec<_> = cases.filter(|it| !is_repeated(it)).collect();
        let (bench, mut runs) = (Bench::new(cases.len() * stores.len())?, Vec::new());
        for case @ (sickness, role) in cases {
            let mut site = Site::new(&bench, self.nodes, sickness.round_trip())?;
            for store in &stores {
                bench
                    .announce(format!("{}, {role:?}: {}", sickness.name(), store.0).to_lowercase());
                runs.push(measure(&site, store, case)?);
                site.clear();
                bench.bar.inc(1);
            }
        }
        bench.bar.finish_and_clear();
        show::print(&runs, self.nodes)?;
        self.files.write(&runs, &show::chart(&runs, self.nodes))?;
        Ok(ExitCode::SUCCESS)
    }
}

fn leader(site: &Site<'_>) -> Result<u32, Failure> {
    let end = now() + LEADER_LIMIT;
    while now() < end {
        let leads = |node: &u32| {
            site.connect(*node)
                .and_then(|mut it| it.is_leader())
                .unwrap_or(false)
        };
        if let Some(leader) = site.hosts.nodes().into_iter().find(leads) {
            return Ok(leader);
        }
        site.bench.sleep(PERIOD)?;
    }
    Err(Failure::new("a store has no leader"))
}

/// Starts a store, and measures the writes of two healthy hosts while other hosts are sick.
fn measure(
    site: &Site<'_>,
    (store, words): &Store,
    (sickness, role): (Sickness, Role),
) -> Result<Run, Failure> {
    if sickness.round_trip() > 0 {
        site.set_far(0)?;
    }
    let processes: Vec<Process> = site.start_stores(words)?;
    // The sick hosts are at the end of this list, and the writers at its beginning.
    let leader = leader(site)?;
    let mut hosts = site.without(leader);
    hosts.insert(if role == Role::Leader { hosts.len() } else { 0 }, leader);
    let (begin, end) = (now() + WARM_UP, now() + WARM_UP + SECONDS);
    let writes = thread::scope(|scope| {
        let patients = hosts.iter().rev().zip(sickness.host_faults());
        let ailments: Vec<_> = patients
            .map(|(&node, ailment)| {
                let process = &processes[node as usize - 1];
                scope.spawn(move || ailment.afflict(site, (node, process), begin..end))
            })
            .collect();
        let threads = [hosts[0], hosts[1]].map(|node| scope.spawn(move || write(site, node, end)));
        ailments
            .into_iter()
            .try_for_each(|it| it.join().expect("an ailment doesn't panic"))?;
        let writes = threads.map(|it| it.join().expect("a writer doesn't panic"));
        writes.into_iter().collect::<Result<Vec<_>, Failure>>()
    })?;
    let counted_from = begin + if role == Role::Leader { REACTION } else { 0.0 };
    let counted = writes
        .iter()
        .flatten()
        .filter(|it| it.begun >= counted_from);
    let mut times: Vec<f64> = counted
        .map(|it| it.answered.map_or(SECONDS, |at| at - it.begun))
        .collect();
    times.sort_by(f64::total_cmp);
    let gap = writes
        .iter()
        .map(|it| longest_gap(it, begin, end))
        .fold(0.0, f64::max);
    Ok(Run {
        store,
        sickness,
        role,
        times,
        gap,
    })
}

/// Begins a write on a host every [`PERIOD`] until `end`, whatever the earlier writes do.
fn write(site: &Site<'_>, node: u32, end: f64) -> Result<Vec<Write>, Failure> {
    let idle = Mutex::new(Vec::<Client>::new());
    let pool = || idle.lock().expect("no write panics");
    let one = || {
        let (begun, client) = (now(), pool().pop());
        let client = client.map_or_else(|| site.connect(node), Ok);
        let client = client.and_then(|mut it| it.write().map(|()| it)).ok();
        let answered = client.is_some().then(now);
        pool().extend(client);
        Write { begun, answered }
    };
    thread::scope(|scope| {
        let (mut writes, mut next) = (Vec::new(), now());
        while next < end {
            writes.push(scope.spawn(one));
            next += PERIOD;
            site.bench.sleep(next - now())?;
        }
        Ok(writes
            .into_iter()
            .map(|it| it.join().expect("no write panics"))
            .collect())
    })
}

/// Returns the longest time between `begin` and `end` in which none of these writes was answered.
fn longest_gap(writes: &[Write], begin: f64, end: f64) -> f64 {
    let answers = writes.iter().filter_map(|it| it.answered);
    let mut times: Vec<f64> = answers
        .chain([begin, end])
        .map(|at| at.clamp(begin, end))
        .collect();
    times.sort_by(f64::total_cmp);
    times.windows(2).map(|it| it[1] - it[0]).fold(0.0, f64::max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_lasts_until_the_end_if_no_write_is_answered_any_more() {
        let gap = |answers: &[Option<f64>]| {
            let writes = answers.iter().map(|&answered| Write {
                begun: 0.0,
                answered,
            });
            longest_gap(&writes.collect::<Vec<_>>(), 1.0, 6.0).to_string()
        };
        assert_eq!(gap(&[Some(0.5), Some(4.0), Some(2.5), Some(5.0)]), "1.5");
        assert_eq!(gap(&[Some(2.0), None, Some(9.0)]), "4");
    }
}
