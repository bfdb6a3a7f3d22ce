//! Tests of how a failing simulation is reported: it prints the command that replays its seed, and
//! a panic of the application fails the test.

use std::env;
use std::process::Command;
use std::rc::Rc;
use std::time::Duration;

use ringwright_sims::script::Store;
use ringwright_sims::{ScriptedCluster, Settings, Turmoil, seeds};

/// Set in the process that is meant to fail.
const FAILS: &str = "RINGWRIGHT_TEST_FAILS";

#[test]
fn a_failure_prints_the_line_that_replays_it() {
    if env::var_os(FAILS).is_some() {
        return seeds(0..5, |seed| {
            let mut cluster = ScriptedCluster::started(Settings::new(1, seed));
            println!("tries {seed}");
            cluster.until("a seed other than 2", |_| seed != 2);
        });
    }
    let name = "embedding::a_failure_prints_the_line_that_replays_it";
    let run = |seed: Option<&str>| {
        let mut child = Command::new(env::current_exe().unwrap());
        child.args(["--exact", name]).env(FAILS, "1");
        child
            .env("CARGO_PKG_NAME", "board")
            .env_remove("RINGWRIGHT_SEED");
        child.envs(seed.map(|seed| ("RINGWRIGHT_SEED", seed)));
        let output = child.output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.success(), text)
    };
    let line = format!("replay: RINGWRIGHT_SEED=2 cargo test -p board -- --exact {name}\n");
    for (seed, tries) in [(None, 3), (Some("2"), 1)] {
        let (passed, text) = run(seed);
        assert!(!passed && text.contains(&line), "{text}");
        assert!(
            text.contains("did not happen: a seed other than 2 (seed 2)"),
            "{text}"
        );
        assert_eq!(text.matches("tries ").count(), tries, "{text}");
    }
    assert!(run(Some("9")).0);
    let (passed, text) = run(Some("two"));
    assert!(!passed && text.contains("not a decimal number"), "{text}");
}

#[test]
#[should_panic(expected = "a task on n1 panicked")]
fn a_panic_of_the_application_fails_the_test() {
    let settings = Settings::new(1, 7);
    let world = Turmoil::with_application(
        &settings,
        Rc::new(|_, _| Box::pin(async { panic!("the application's mistake") })),
    );
    let mut cluster = ScriptedCluster::over(world, settings);
    cluster.start(1, Store::Lost).pass(Duration::from_secs(1));
}
