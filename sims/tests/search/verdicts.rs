//! When a search fails, whether its seeds repeat, and what it reports.

use std::cell::Cell;
use std::future::pending;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ringwright::Node;
use ringwright::replication::StateMachine;
use ringwright_turmoil::{FaultKind as K, Search, SimHosts};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::{MS, assert_has, idle, start, three};

fn without_faults() -> Search {
    Search::new(0..1).faults(&[])
}

async fn panic_in_a_task() -> turmoil::Result {
    tokio::spawn(async {
        sleep(503 * MS).await;
        tracing::info!(order = 7, "handling <it>");
        panic!("an assertion")
    });
    pending().await
}

#[test]
fn a_panic_in_any_task_on_any_host_is_reported_with_its_time_and_the_programs_events() {
    for way in 0..3 {
        let failure = without_faults().find(|trial| {
            let mut sim = trial.builder().build();
            match way {
                0 => trial.host(&mut sim, "web", panic_in_a_task),
                1 => sim.host("web", panic_in_a_task),
                _ => sim.client("web", panic_in_a_task()),
            }
            trial.run(&mut sim)
        });
        let failure = failure.unwrap();
        assert_has(
            &failure.error,
            &["a task on web panicked at", "verdicts.rs:", "an assertion"],
        );
        assert_has(
            &failure,
            &[
                "fails at 0.503 s",
                "0.503 s  web       INFO handling <it> order=7",
            ],
        );
        assert_has(
            &std::fs::read_to_string(failure.page.unwrap()).unwrap(),
            &["handling &lt;it&gt;"],
        );
    }
}

/// `cargo xtask long` also runs this with `--cfg tokio_unstable`, with which a panic ends the
/// host's whole runtime.
#[test]
fn a_panic_in_a_task_beside_a_node_is_reported() {
    let failure = without_faults().find(|trial| {
        three(trial, |me| async move {
            let _node = start(me).await?;
            panic_in_a_task().await
        })
    });
    assert_has(&failure.unwrap().error, &["an assertion"]);
}

#[test]
fn the_short_timeline_has_the_events_that_the_error_names() {
    let failure = without_faults().find(|trial| {
        let mut sim = trial.builder().build();
        trial.host(&mut sim, "web", || idle(0));
        sim.client("audit", async {
            for order in 0..100 {
                tracing::info!("ships {order}");
            }
            Ok(())
        });
        trial.run(&mut sim)?;
        Err("order 17 was shipped twice".into())
    });
    assert_has(&failure.unwrap(), &["ships 17"]);
}

#[test]
fn the_short_timeline_has_a_rare_warning_and_the_page_has_a_lane_for_each_host() {
    let failure = without_faults().find(|trial| {
        let mut sim = trial.builder().build();
        trial.host(&mut sim, "web", async || {
            tracing::warn!("the sender has ended");
            for order in 0..50 {
                tracing::info!("takes order {order}");
                tracing::warn!("order {order} waits");
            }
            pending().await
        });
        sim.host("silent", || idle(0));
        trial.run(&mut sim)?;
        Err("nothing was sent".into())
    });
    let failure = failure.unwrap();
    assert_has(
        &failure,
        &["the sender has ended", "order 49 waits", "takes order 49"],
    );
    let page = std::fs::read_to_string(failure.page.unwrap()).unwrap();
    assert_has(&page, &["<div>web</div>", "<div>silent</div>", "id=zoom"]);
}

#[test]
fn a_panic_also_ends_a_simulation_by_hand() {
    let mut sim = turmoil::Builder::new().build();
    SimHosts::new(0).add(&mut sim, "web", panic_in_a_task);
    assert_has(
        &(0..1000).find_map(|_| sim.step().err()).unwrap(),
        &["web", "an assertion"],
    );
}

/// A state whose `apply` depends on its host, without showing that in a reply. The command `true`
/// panics.
#[derive(Default, Serialize, Deserialize)]
struct Moody(u64);

thread_local! {
    /// All hosts of a run share it.
    static CALLS: Cell<u64> = const { Cell::new(0) };
}

impl StateMachine for Moody {
    type Command = bool;
    type Reply = ();

    fn apply(&mut self, panics: bool) {
        assert!(!panics, "a bad command");
        self.0 = CALLS.replace(CALLS.get() + 1);
    }
}

#[test]
fn replicas_that_differ_or_panic_fail_the_search() {
    for (panics, expected) in [(false, "replicas differ"), (true, "a bad command")] {
        let failure = without_faults().find(|trial| {
            three(trial, |me| async move {
                let replica = start(me).await?.replica("moody", Moody::default()).await?;
                while replica.apply(panics).await.is_err() {}
                pending().await
            })
        });
        assert_has(&failure.unwrap().error, &[expected]);
    }
}

#[test]
fn a_search_fails_if_its_cluster_never_serves_or_a_condition_is_never_reached() {
    let failure = without_faults().find(|trial| {
        three(trial, async |me| {
            let peers = (1..=3).map(|id| (id, format!("n{id}")));
            let _node = Node::builder(me)
                .replication()
                .peers(peers)
                .key([u8::try_from(me)?; 32])
                .start()
                .await?;
            pending().await
        })
    });
    assert_has(&failure.unwrap().error, &["never served", "quorum"]);
    let failure = without_faults()
        .must_reach("a retry")
        .find(|trial| three(trial, idle));
    assert_eq!(failure.unwrap().error, "no seed has reached `a retry`");
}

#[test]
fn tasks_on_one_guard_or_on_the_members_wake_in_the_same_order_each_time() {
    let summary = without_faults().must_reach("woken").try_run(|trial| {
        three(trial, async |me| {
            let node = start(me).await?;
            let members = node.watch_peers();
            for (task, mut members) in vec![members; 8].into_iter().enumerate() {
                tokio::spawn(async move {
                    while members.changed().await.is_ok() {
                        tracing::info!(task);
                    }
                });
            }
            let leadership = node.campaign("leader").await?;
            for (task, guard) in vec![leadership.elected().await?; 8].into_iter().enumerate() {
                tokio::spawn(async move {
                    guard.ending().await;
                    tracing::info!(task);
                    ringwright::simulation::reached("woken");
                });
            }
            sleep(500 * MS).await;
            leadership.resign().await?;
            pending().await
        })
    });
    assert_eq!(summary.unwrap().difference, None);
}

#[test]
#[cfg(target_os = "linux")]
fn hash_keys_follow_from_the_seed_but_only_within_a_run() {
    use std::hash::{BuildHasher, RandomState};
    let hash = || RandomState::new().hash_one(0);
    let hashes = std::sync::Mutex::new(std::collections::BTreeSet::new());
    Search::new(0..2).faults(&[]).run(|trial| {
        three(trial, idle)?;
        hashes.lock().unwrap().insert(hash());
        Ok(())
    });
    assert_eq!(hashes.lock().unwrap().len(), 2, "each seed has run twice");
    let [one, other] = [(); 2].map(|()| std::thread::spawn(hash).join().unwrap());
    assert_ne!(one, other);
}

#[test]
fn runs_that_differ_are_reported_with_their_first_difference() {
    for first_fails in [false, true] {
        let runs = AtomicU64::new(0);
        let result = without_faults().try_run(|trial| {
            let run = runs.fetch_add(1, Ordering::Relaxed);
            tracing::info!(run);
            three(trial, idle)?;
            assert!(!first_fails || run > 0);
            Ok(())
        });
        assert_eq!(result.is_err(), first_fails);
        let text = result.map_or_else(|it| it.to_string(), |it| it.to_string());
        assert_has(
            &text,
            &[
                "doesn't repeat",
                "run=0",
                "run=1",
                "outside the test's closure",
            ],
        );
    }
}

/// Returns a command that runs the current test in another process, or `None` within that process.
fn child() -> Option<Command> {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command
        .args([
            "--exact",
            std::thread::current().name().unwrap(),
            "--nocapture",
        ])
        .env("IS_CHILD", "1");
    std::env::var_os("IS_CHILD").is_none().then_some(command)
}

#[test]
fn shrinking_keeps_the_failure_and_its_replay_line_repeats_it_with_logs() {
    let failure = Search::new(0..1).faults(&[K::Crash]).find(|trial| {
        let boots = Cell::new(0);
        three(trial, |me| {
            boots.set(boots.get() + 1);
            async move {
                tracing::debug!("booted");
                idle(me).await
            }
        })?;
        Err(if boots.get() > 3 {
            format!("data lost in {} boots", boots.get())
        } else {
            "no restart".into()
        }
        .into())
    });
    let report = failure.unwrap().to_string();
    assert_has(
        &report,
        &[
            "data lost in 4 boots",
            "exact clocks, after 1 fault",
            ":20ms",
        ],
    );
    let Some(mut replay) = child() else {
        return println!("{report}");
    };
    let variables = report
        .lines()
        .last()
        .unwrap()
        .split(' ')
        .filter_map(|it| it.split_once('='));
    let output = replay
        .envs(variables)
        .env("RUST_LOG", "debug")
        .output()
        .unwrap();
    assert_has(
        &String::from_utf8_lossy(&output.stdout),
        &[
            &report,
            concat!(
                "0.000 s  n2       DEBUG ",
                env!("CARGO_CRATE_NAME"),
                ": booted"
            ),
        ],
    );
}

#[test]
fn the_environment_asks_for_more_seeds_or_gives_a_time_budget() {
    if child().is_none() {
        let failure = Search::new(3..5).faults(&[]).find(|trial| {
            trial.run(&mut trial.builder().build())?;
            assert!(trial.seed() < 8);
            Ok(())
        });
        return eprintln!("failing seed: {:?}", failure.map(|failure| failure.seed));
    }
    for (variables, expected) in [
        (&[("RINGWRIGHT_SEEDS", "4")][..], "4 seeds passed"),
        (&[("RINGWRIGHT_SEEDS", "20..22")], "failing seed: Some(20)"),
        (&[("RINGWRIGHT_SECONDS", "3600")], "failing seed: Some(8)"),
        (&[("RINGWRIGHT_SECONDS", "0")], "failing seed: None"),
        (
            &[("RINGWRIGHT_SECONDS", "3600"), ("RINGWRIGHT_SEEDS", "3")],
            "3 seeds passed",
        ),
        (
            &[("RINGWRIGHT_SEEDS", "many")],
            "RINGWRIGHT_SEEDS=many: not a count",
        ),
    ] {
        let output = child().unwrap().envs(variables.iter().copied()).output();
        assert_has(
            &String::from_utf8_lossy(&output.unwrap().stderr),
            &[expected],
        );
    }
}

#[test]
fn a_seed_that_never_ends_is_named() {
    let Some(mut child) = child() else {
        return Search::new(7..8).time_limit(Duration::ZERO).run(|_| {
            loop {
                std::thread::park();
            }
        });
    };
    let output = child.output().unwrap();
    assert_eq!(output.status.code(), Some(101));
    assert_has(
        &String::from_utf8_lossy(&output.stderr),
        &["seed 7 doesn't end", "replay: RINGWRIGHT_SEED=7"],
    );
}
