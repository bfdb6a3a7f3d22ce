//! The program `hosts`, which makes the testbed's virtual hosts available on the command line.
//!
//! The scripts in `crates/xtask/` use it, and it is handy for trying things by hand. Each call is a
//! separate process, which works because all state is in the kernel and in files.

use std::io::read_to_string;
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, ExitCode};
use std::time::Duration;

use ringwright_faults::{FaultGenerator, FaultKind, Rng};
use ringwright_testbed::{HUB, NamespaceHosts};

const USAGE: &str = "\
Creates hosts on this machine, each with its own network, processes and directories. Needs root, iproute2 and iptables.

  hosts up N                      create hosts 1 to N; host I has 192.168.56.(I + 1)/24 on eth0
  hosts down                      kill all their processes and remove them
  hosts exec I COMMAND...         run a command on host I, or in the network of the `hub`
  hosts start I NAME COMMAND...   run it in the background; its output goes to NAME.log in the host's directory
  hosts stop I NAME [SIGNAL]      send NAME a signal (default: TERM) and wait for its end, at most 5 s
  hosts signal I SIGNAL           send a signal to all processes of a host
  hosts conf I < FILE             give host I this corosync.conf
  hosts cut I, heal I             take the host's port of the bridge down, up; its own interface stays up
  hosts linkdown I, linkup I      take the host's interface down, up
  hosts drop I J, undrop I J      drop all packets from host I to host J, stop dropping them
  hosts loss I PERCENT            drop this share of incoming UDP packets on host I; 0 ends it
  hosts poweroff I, poweron I     remove a host but for its files, create it again
  hosts dir I                     print the host's directory: etc, run, varlib, pcmk, shm, log
  hosts draw SEED N COUNT KINDS WITHIN LENGTHS
                                  print COUNT random faults of N hosts as lines of JSON, with times in seconds, without causing
                                  them. They begin WITHIN so many ms, and last up to one of LENGTHS ms. KINDS and LENGTHS are
                                  separated by commas; an unknown kind lists all kinds

LAB names a set of hosts (default: lab). Sets are isolated from each other. LAB_DIR is where their directories are made.";

fn main() -> ExitCode {
    std::panic::set_hook(Box::new(|panic| {
        eprintln!("hosts: {}", panic.payload_as_str().unwrap_or_default());
    }));
    let hosts = NamespaceHosts::named(&std::env::var("LAB").unwrap_or_else(|_| "lab".into()));
    let words: Vec<String> = std::env::args().skip(1).collect();
    let number = |word: &str| {
        if word == "hub" {
            HUB
        } else {
            word.parse()
                .unwrap_or_else(|_| panic!("`{word}` is not a number"))
        }
    };
    match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["up", count] => hosts.up(number(count)),
        ["down"] => hosts.down(),
        ["exec", host, program, ref arguments @ ..] => {
            let status = hosts
                .spawn(number(host), Command::new(program).args(arguments))
                .wait()
                .unwrap();
            let code = status.code().or(status.signal().map(|signal| 128 + signal));
            return code
                .and_then(|it| u8::try_from(it).ok())
                .unwrap_or(1)
                .into();
        }
        ["start", host, name, ref command @ ..] if !command.is_empty() => {
            hosts.launch(number(host), name, command);
        }
        ["stop", host, name] => hosts.end(number(host), name, "TERM"),
        ["stop", host, name, signal] => hosts.end(number(host), name, signal),
        ["signal", host, signal] => {
            hosts.signal_all(number(host), format!("SIG{signal}").parse().unwrap());
        }
        ["conf", host] => hosts.configure(number(host), &read_to_string(std::io::stdin()).unwrap()),
        ["cut", host] => hosts.cut(number(host)),
        ["heal", host] => hosts.heal(number(host)),
        ["linkdown", host] => drop(hosts.ip(number(host), "link set eth0 down")),
        ["linkup", host] => drop(hosts.ip(number(host), "link set eth0 up")),
        ["drop", from, to] => hosts.block(number(from), number(to)),
        ["undrop", from, to] => hosts.unblock(number(from), number(to)),
        ["loss", host, percent] => hosts.loss(number(host), percent.parse().unwrap()),
        ["poweroff", host] => hosts.power_off(number(host)),
        ["poweron", host] => hosts.power_on(number(host)),
        ["dir", host] => println!("{}", hosts.dir(number(host)).display()),
        ["draw", seed, count, faults, kinds, within, lengths] => {
            let millis = |word| Duration::from_millis(number(word) as u64);
            let kinds = FaultKind::named(kinds).unwrap_or_else(|error| panic!("{error}"));
            let lengths: Vec<_> = lengths.split(',').map(millis).collect();
            let count = u32::try_from(number(count)).expect("few hosts");
            assert!(count >= 2, "faults need at least two hosts");
            let generator =
                FaultGenerator::new(count, &kinds, Duration::ZERO..millis(within), &lengths);
            print_faults(generator, number(seed) as u64, number(faults) as u64);
        }
        _ => {
            eprintln!("{USAGE}");
            return ExitCode::from(2);
        }
    }
    ExitCode::SUCCESS
}

fn print_faults(mut generator: FaultGenerator, seed: u64, count: u64) {
    // Some faults hit several hosts at once.
    generator.clustering = (300, Duration::from_millis(1));
    for fault in generator.overlapping(&mut Rng::new(seed), count) {
        let line = serde_json::json!({
            "kind": fault.kind.name(),
            "host": fault.host,
            "start": fault.time.start.as_secs_f64(),
            "end": fault.time.end.as_secs_f64(),
            "paths": fault.paths(generator.hosts),
        });
        println!("{line}");
    }
}
