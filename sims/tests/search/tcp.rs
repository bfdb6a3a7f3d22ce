//! TCP under the faults of a search. The right answers are those of RFC 9293.

use std::cell::RefCell;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use ringwright::simulation::reached;
use ringwright_turmoil::{FaultKind as K, Search, Trial};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};
use turmoil::net::{TcpListener, TcpStream, UdpSocket};

use super::{MS, now};

/// When each exchange began and ended, and its error.
type Exchanges = Vec<(Range<Duration>, Option<ErrorKind>)>;

async fn echo() -> turmoil::Result {
    let listener = TcpListener::bind("0.0.0.0:7").await?;
    loop {
        let mut stream = listener.accept().await?.0;
        tokio::spawn(async move {
            while let Ok(byte) = stream.read_u8().await {
                let _ = stream.write_u8(byte).await;
            }
        });
    }
}

async fn exchange(kept: &mut Option<TcpStream>, byte: u8) -> io::Result<()> {
    let mut stream = match kept.take() {
        Some(stream) => stream,
        None => TcpStream::connect("server:7").await?,
    };
    stream.write_u8(byte).await?;
    assert_eq!(stream.read_u8().await?, byte);
    *kept = Some(stream).filter(|_| !byte.is_multiple_of(8));
    Ok(())
}

/// Lets five tasks on an ordinary turmoil host talk to a server, with a timeout of so many seconds.
fn talk(trial: &mut Trial, seconds: u64) -> turmoil::Result<Exchanges> {
    let (mut sim, exchanges) = (trial.builder().build(), Rc::<RefCell<Exchanges>>::default());
    trial.host(&mut sim, "server", echo);
    let shared = exchanges.clone();
    sim.host("client", move || {
        for task in 0..5 {
            let exchanges = shared.clone();
            tokio::task::spawn_local(async move {
                let mut stream = None;
                for byte in (task..=u8::MAX).cycle() {
                    sleep(100 * MS).await;
                    let began = now();
                    let result =
                        timeout(Duration::from_secs(seconds), exchange(&mut stream, byte)).await;
                    let error =
                        result.map_or(Some(ErrorKind::TimedOut), |it| it.err().map(|it| it.kind()));
                    tracing::info!(task, ?error);
                    exchanges.borrow_mut().push((began..now(), error));
                }
            });
        }
        std::future::pending()
    });
    trial.run(&mut sim)?;
    let exchanges = exchanges.take();
    let (time, error) = exchanges.last().ok_or("no exchange")?;
    assert!(
        error.is_none() && time.end + 1000 * MS > sim.elapsed(),
        "no recovery"
    );
    Ok(exchanges)
}

#[test]
fn faults_of_the_network_delay_a_connection_but_never_break_or_refuse_it() {
    for kind in [
        K::Cut,
        K::CutFromOutside,
        K::SendOnly,
        K::ReceiveOnly,
        K::Loss,
        K::Delay,
        K::LatePackets,
        K::Stall,
    ] {
        Search::new(0..4)
            .faults(&[kind])
            .must_reach("slow")
            .run(|trial| {
                for (time, error) in talk(trial, 3600)? {
                    assert_eq!(error, None);
                    if time.end > time.start + 1000 * MS {
                        reached("slow");
                    }
                }
                Ok(())
            });
    }
}

#[test]
fn a_cut_from_the_cluster_leaves_clients_alone() {
    Search::new(0..4).faults(&[K::CutFromCluster]).run(|trial| {
        assert!(talk(trial, 1)?.iter().all(|(_, error)| error.is_none()));
        Ok(())
    });
}

#[test]
fn a_host_without_power_is_silent_and_resets_old_connections_after_its_boot() {
    Search::new(0..8)
        .faults(&[K::Crash])
        .must_reach("silence")
        .must_reach("reset")
        .run(|trial| {
            for (time, error) in talk(trial, 2)? {
                let is_off = trial.faults().iter().any(|it| {
                    (it.time.start + trial.latency() * 3..it.time.end).contains(&time.end)
                });
                match error {
                    Some(ErrorKind::TimedOut) => reached("silence"),
                    Some(ErrorKind::ConnectionReset) if !is_off => reached("reset"),
                    _ => assert!(
                        !is_off && error != Some(ErrorKind::UnexpectedEof),
                        "{error:?} at {time:?}"
                    ),
                }
            }
            Ok(())
        });
}

#[test]
fn the_kernel_of_a_killed_process_closes_and_refuses_in_the_same_order_each_time() {
    for seed in [0, 2, 4] {
        let summary = Search::new(seed..seed + 2)
            .faults(&[K::Kill])
            .must_reach("refused")
            .try_run(|trial| {
                for (_, error) in talk(trial, 2)? {
                    assert_ne!(error, Some(ErrorKind::TimedOut));
                    if error == Some(ErrorKind::ConnectionRefused) {
                        reached("refused");
                    }
                }
                Ok(())
            });
        assert_eq!(summary.unwrap().difference, None);
    }
}

#[test]
fn a_forgotten_connection_only_ends_by_a_timeout() {
    let search = Search::new(0..8).faults(&[K::LostConnections]);
    search.run(|trial| talk(trial, 2).map(drop));
    let failure = search.find(|trial| talk(trial, 3600).map(drop)).unwrap();
    assert!(failure.error.contains("no recovery"), "{failure}");
}

#[test]
fn the_programs_datagrams_are_lost_or_overtaken() {
    for (kind, effect) in [
        (K::Loss, "lost"),
        (K::Cut, "lost"),
        (K::LatePackets, "overtaken"),
    ] {
        let summary = Search::new(0..4).faults(&[kind]).try_run(|trial| {
            let mut sim = trial.builder().build();
            trial.host(&mut sim, "sender", async || {
                let socket = UdpSocket::bind("0.0.0.0:9").await?;
                for number in 0..200 {
                    sleep(100 * MS).await;
                    socket.send_to(&[number], "receiver:9").await?;
                }
                Ok(())
            });
            sim.client("receiver", async {
                let (socket, mut byte, mut numbers) =
                    (UdpSocket::bind("0.0.0.0:9").await?, [0], Vec::new());
                while timeout(35_000 * MS, socket.recv_from(&mut byte))
                    .await
                    .is_ok()
                {
                    numbers.push(byte[0]);
                }
                if numbers.len() < 200 {
                    reached("lost");
                }
                if !numbers.is_sorted() {
                    reached("overtaken");
                }
                Ok(())
            });
            trial.run(&mut sim)
        });
        assert_eq!(
            summary.unwrap().reached.into_keys().collect::<Vec<_>>(),
            [effect]
        );
    }
}
