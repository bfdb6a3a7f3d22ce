//! What the faults of a search do to processes, and where they aim.

use std::cell::{Cell, RefCell};
use std::future::pending;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ringwright::simulation::{fault_point, reached};
use ringwright_turmoil::{FaultKind as K, Search, is_upgraded, shutdown_signal};
use tokio::time::{Instant, sleep};
use turmoil::net::UdpSocket;

use super::{Counter, MS, idle, now, start, three};

#[test]
fn a_pause_stops_every_task_but_not_the_clock() {
    Search::new(0..6).faults(&[K::Pause]).run(|trial| {
        let (turns, mut sim) = (Arc::new(Mutex::new(Vec::new())), trial.builder().build());
        let shared = turns.clone();
        trial.host(&mut sim, "n1", move || {
            let turns = shared.clone();
            let task = move |socket: Option<UdpSocket>| {
                let (turns, origin) = (turns.clone(), Instant::now());
                async move {
                    loop {
                        match &socket {
                            Some(socket) => drop(socket.recv_from(&mut [0]).await),
                            None => sleep(37 * MS).await,
                        }
                        assert_eq!(origin.elapsed(), now());
                        turns.lock().unwrap().push(now());
                    }
                }
            };
            async move {
                tokio::spawn(task(None));
                tokio::spawn(task(Some(UdpSocket::bind("0.0.0.0:9").await?)));
                tokio::task::spawn_local(task(None));
                pending().await
            }
        });
        sim.host("sender", async || {
            let socket = UdpSocket::bind("0.0.0.0:9").await?;
            loop {
                socket.send_to(&[0], "n1:9").await?;
                sleep(50 * MS).await;
            }
        });
        trial.run(&mut sim)?;
        let turns = turns.lock().unwrap();
        for fault in trial.faults() {
            assert_eq!(
                turns
                    .iter()
                    .find(|at| fault.time.start < **at && **at < fault.time.end),
                None
            );
        }
        assert!(*turns.last().unwrap() + 100 * MS > sim.elapsed());
        Ok(())
    });
}

#[test]
fn a_stop_gives_a_program_five_seconds_and_a_kill_gives_it_none() {
    for (kind, names) in [(K::Stop, &["flushed"][..]), (K::Kill, &[])] {
        let summary = Search::new(0..3).faults(&[kind]).try_run(|trial| {
            three(trial, async |_| {
                shutdown_signal().await;
                sleep(4900 * MS).await;
                reached("flushed");
                sleep(200 * MS).await;
                panic!("the process should have been killed")
            })
        });
        assert_eq!(
            summary.unwrap().reached.into_keys().collect::<Vec<_>>(),
            names
        );
    }
}

#[test]
fn an_upgrade_restarts_one_node_at_a_time_and_sometimes_goes_back() {
    Search::new(0..8)
        .faults(&[K::Upgrade])
        .must_reach("rollback")
        .run(|trial| {
            let (releases, last_start) =
                (RefCell::new([false; 3]), Rc::new(Cell::new(Duration::ZERO)));
            three(trial, |me| {
                if std::mem::replace(&mut releases.borrow_mut()[me as usize - 1], is_upgraded()) {
                    reached("rollback");
                }
                let last_start = last_start.clone();
                async move {
                    assert!(last_start.replace(now()) < now() || now().is_zero());
                    shutdown_signal().await;
                    Ok(())
                }
            })?;
            assert_eq!(releases.take(), [true; 3]);
            Ok(())
        });
}

/// A blind fault can't come between the two statements at all.
#[test]
fn a_fault_hits_a_marked_point() {
    for kind in [K::Kill, K::Pause] {
        let failure = Search::new(0..8).faults(&[kind]).find(|trial| {
            let all = <[Rc<Cell<Option<Duration>>>; 3]>::default();
            three(trial, |me| {
                let begun = all[me as usize - 1].clone();
                async move {
                    loop {
                        sleep(700 * MS).await;
                        assert_eq!(begun.replace(Some(now())), None);
                        fault_point("half done").await;
                        assert!(now() < begun.take().unwrap() + 15 * MS);
                    }
                }
            })
        });
        assert!(
            failure
                .as_ref()
                .unwrap()
                .to_string()
                .contains("at `half done`"),
            "{failure:?}"
        );
    }
}

#[test]
fn faults_wait_for_work_aim_at_it_and_spare_only_nodes() {
    let aims = ["during a command", "aimed at", "after a failover", "db is"];
    let search = aims
        .into_iter()
        .chain(["spared", "waited"])
        .fold(Search::new(0..14).faults(&[K::Crash]), Search::must_reach);
    let summary = search.try_run(|trial| {
        let mut sim = trial.builder().build();
        trial.host(&mut sim, "db", || idle(0));
        for me in 1..=3 {
            trial.host(&mut sim, &format!("n{me}"), move || async move {
                let node = start(me).await?;
                // The replica doesn't serve until a majority has opened it.
                if me > 1 {
                    sleep((9000 * MS).saturating_sub(now())).await;
                }
                let (counter, _leadership) = (
                    node.replica("counter", Counter::default()).await?,
                    node.campaign("leader").await?,
                );
                loop {
                    let _ = counter.apply(()).await;
                    sleep(500 * MS).await;
                }
            });
        }
        trial.run(&mut sim)?;
        aims.into_iter()
            .filter(|aim| trial.faults().iter().any(|it| it.to_string().contains(aim)))
            .for_each(reached);
        if trial.faults()[0].time.start > 9000 * MS {
            reached("waited");
        }
        if !trial.spared().is_empty() {
            reached("spared");
            assert!(trial.spared().len() == 2 && !trial.spared().contains(&"db".into()));
            assert!(
                trial
                    .faults()
                    .iter()
                    .all(|it| it.hosts[0] != "db" && !trial.spared().contains(&it.hosts[0]))
            );
        }
        Ok(())
    });
    let summary = summary.unwrap();
    assert!(
        summary.reached["waited"] > 9 && summary.failovers > 0 && summary.commands > 0,
        "{summary}"
    );
}

#[test]
fn faults_hit_the_programs_reads_commands_and_guard_checks_without_any_mark() {
    let aims = [
        "after a read in simulations::search::faults",
        "the command at sims/tests/search/faults.rs",
        "after the guard's check at sims/tests/search/faults.rs",
    ];
    let search = Search::new(0..16).faults(&[K::Cut]);
    aims.into_iter()
        .fold(search, Search::must_reach)
        .run(|trial| {
            three(trial, async |me| {
                let node = start(me).await?;
                let counter = node.replica("counter", Counter::default()).await?;
                let candidacy = node.campaign("leader").await?;
                loop {
                    let guard = candidacy.elected().await?;
                    if counter.read(|counter| counter.0).await.is_ok() && guard.is_valid() {
                        let _ = counter.apply(()).guard(&guard).await;
                    }
                    sleep(700 * MS).await;
                }
            })?;
            let is_hit = |aim: &&str| trial.faults().iter().any(|it| it.to_string().contains(aim));
            aims.into_iter().filter(is_hit).for_each(reached);
            Ok(())
        });
}
