//! The sockets of `ringwright_turmoil::net`, and what a killed process can still send.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::future::pending;
use std::io::ErrorKind;
use std::rc::Rc;

use ringwright::resource::{Constraint, Score};
use ringwright::simulation::reached;
use ringwright_turmoil::net::{TcpListener, TcpStream, UdpSocket};
use ringwright_turmoil::{FaultKind as K, Search, SimHosts};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};

use super::{MS, builder, hosts, now};

#[test]
fn reads_split_and_merge_writes_but_keep_all_bytes_in_order() {
    Search::new(0..2).faults(&[]).run(|trial| {
        let sent: Vec<u8> = (0..=250).cycle().take(40_000).collect();
        let mut sim = hosts(trial, 1, |_| {
            let sent = sent.clone();
            async move {
                let listener = TcpListener::bind("n1:80").await?;
                let (_reader, mut writer) = listener.accept().await?.0.into_split();
                for burst in sent.chunks(400) {
                    for message in burst.chunks(100) {
                        writer.write_all(message).await?;
                    }
                    sleep(50 * MS).await;
                }
                assert!((0..50).any(|_| {
                    let mut cx = std::task::Context::from_waker(std::task::Waker::noop());
                    let write = std::pin::pin!(writer.write(&[255; 5000])).poll(&mut cx);
                    matches!(write, std::task::Poll::Ready(Ok(1..5000)))
                }));
                drop(writer);
                pending().await
            }
        });
        let expected = sent.clone();
        sim.client("reader", async move {
            let mut stream = TcpStream::connect("n1:80").await?;
            let (mut received, mut lens, mut buffer) = (Vec::new(), BTreeSet::new(), [0; 4096]);
            while let len @ 1.. = stream.read(&mut buffer).await? {
                received.extend(buffer[..len].iter().copied().filter(|byte| *byte < 255));
                if received.len() < expected.len() {
                    lens.insert(len);
                }
            }
            assert_eq!(received, expected);
            assert!(lens.first() < Some(&100) && lens.last() > Some(&100));
            Ok(())
        });
        trial.run(&mut sim)
    });
}

const FLOATING: &str = "192.0.2.7:80";

/// Answers each byte and each datagram with the node's id. The address prefers n1.
async fn server(me: u8, requests: Rc<RefCell<Vec<(u8, u8)>>>) -> turmoil::Result {
    let builder = builder(me.into(), 3).floating_address("ip", "192.0.2.7/24");
    let _node = builder
        .constraint(Constraint::location("ip", 1, Score(100)))
        .start()
        .await?;
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    let socket = UdpSocket::bind("0.0.0.0:80").await?;
    tokio::spawn(async move {
        while let Ok((_, client)) = socket.recv_from(&mut [0]).await {
            socket.send_to(&[me], client).await.unwrap();
        }
    });
    loop {
        let (mut stream, requests) = (listener.accept().await?.0, requests.clone());
        tokio::task::spawn_local(async move {
            while let Ok(request) = stream.read_u8().await {
                requests.borrow_mut().push((me, request));
                let _ = stream.write_u8(me).await;
            }
        });
    }
}

async fn ask(stream: &mut TcpStream, request: u8) -> std::io::Result<u8> {
    stream.write_u8(request).await?;
    stream.read_u8().await
}

#[test]
fn a_floating_address_leads_to_its_holder_and_a_former_holder_is_cut_off() {
    let mut sim = turmoil::Builder::new();
    sim.rng_seed(1)
        .max_message_latency(2 * MS)
        .simulation_duration(60_000 * MS);
    let (mut sim, hosts, requests) = (sim.build(), SimHosts::new(1), Rc::<RefCell<_>>::default());
    for me in 1..=3 {
        let requests = Rc::clone(&requests);
        hosts.add(&mut sim, &format!("n{me}"), move || {
            server(me, requests.clone())
        });
    }
    sim.client("client", async {
        // No node has the address yet.
        sleep(5 * MS).await;
        let mut old = TcpStream::connect(FLOATING).await?;
        let mut idle = TcpStream::connect(FLOATING).await?;
        assert_eq!(
            (ask(&mut old, 1).await?, old.peer_addr()?),
            (1, FLOATING.parse()?)
        );
        let refusal = TcpListener::bind(FLOATING).await.unwrap_err();
        assert_eq!(refusal.kind(), ErrorKind::AddrNotAvailable);
        turmoil::partition("n1", "n2");
        turmoil::partition("n1", "n3");
        sleep(5000 * MS).await;
        assert_eq!(
            ask(&mut old, 2).await.unwrap_err().kind(),
            ErrorKind::ConnectionReset
        );
        assert!(timeout(2000 * MS, idle.read_u8()).await.is_err());
        let holder = ask(&mut TcpStream::connect(FLOATING).await?, 3).await?;
        assert_ne!(holder, 1);
        let (socket, mut answer) = (UdpSocket::bind("0.0.0.0:0").await?, [0]);
        socket.send_to(&[0], FLOATING).await?;
        assert_eq!(socket.recv_from(&mut answer).await?.1, FLOATING.parse()?);
        assert_eq!(answer, [holder]);
        // A connection that has sent nothing meanwhile outlasts the address's absence.
        turmoil::repair("n1", "n2");
        turmoil::repair("n1", "n3");
        sleep(10_000 * MS).await;
        assert_eq!(ask(&mut idle, 4).await?, 1);
        Ok(())
    });
    sim.run().unwrap();
    assert!(requests.take().iter().all(|(_, request)| *request != 2));
}

/// The request is sent while the old holder still has the address, and is lost in the cut.
#[test]
fn a_retransmission_goes_to_the_next_holder() {
    Search::new(0..8)
        .faults(&[K::Cut])
        .must_reach("reset")
        .run(|trial| {
            let resets = Rc::new(RefCell::new(Vec::new()));
            let mut sim = hosts(trial, 3, |me| server(me.try_into().unwrap(), Rc::default()));
            let shared = resets.clone();
            sim.client("client", async move {
                sleep(1000 * MS).await;
                while now() < 20_000 * MS {
                    let mut stream = TcpStream::connect(FLOATING).await?;
                    while now() < 20_000 * MS {
                        sleep(150 * MS).await;
                        let asked = now();
                        // The answer may be lost after the request was acknowledged.
                        match timeout(30_000 * MS, ask(&mut stream, 0)).await {
                            Ok(Ok(_)) => continue,
                            Ok(Err(_)) => shared.borrow_mut().push(asked..now()),
                            Err(_) => {}
                        }
                        break;
                    }
                }
                Ok(())
            });
            trial.run(&mut sim)?;
            if resets
                .borrow()
                .iter()
                .any(|wait| wait.end > wait.start + 400 * MS)
            {
                reached("reset");
            }
            Ok(())
        });
}

/// Runs a function when it is dropped.
struct Farewell<F: FnMut()>(F);

impl<F: FnMut()> Drop for Farewell<F> {
    fn drop(&mut self) {
        self.0();
    }
}

/// Says goodbye from the destructors of both kinds of task, with both kinds of socket.
async fn polite() -> turmoil::Result {
    let [local, spawned] = [
        TcpStream::connect("peer:1").await?,
        TcpStream::connect("peer:1").await?,
    ]
    .map(|stream| Farewell(move || _ = stream.try_write(b"bye")));
    tokio::spawn(async move {
        pending::<()>().await;
        drop(spawned);
    });
    let stream = turmoil::net::TcpStream::connect("peer:2").await?;
    let socket = turmoil::net::UdpSocket::bind("0.0.0.0:0").await?;
    let plain = Farewell(move || {
        _ = (
            stream.try_write(b"bye"),
            socket.try_send_to(b"bye", "peer:1"),
        );
    });
    pending::<()>().await;
    drop((local, plain));
    Ok(())
}

#[test]
fn a_killed_process_says_no_goodbye_but_its_connections_are_closed() {
    for kind in [K::Kill, K::Crash] {
        let summary = Search::new(0..2).faults(&[kind]).try_run(|trial| {
            let mut sim = hosts(trial, 1, |_| polite());
            sim.host("peer", async || {
                for (port, name) in [(1, "closed"), (2, "plain")] {
                    let listener = TcpListener::bind(("0.0.0.0", port)).await?;
                    tokio::spawn(async move {
                        while let Ok((mut stream, _)) = listener.accept().await {
                            tokio::spawn(async move {
                                assert_eq!(stream.read(&mut [0]).await.unwrap_or(0), 0);
                                reached(name);
                            });
                        }
                    });
                }
                UdpSocket::bind("0.0.0.0:1")
                    .await?
                    .recv_from(&mut [0])
                    .await?;
                Err("a datagram from a destructor".into())
            });
            trial.run(&mut sim)
        });
        assert_eq!(
            summary.unwrap().reached.contains_key("closed"),
            kind == K::Kill
        );
    }
}
