//! The service under crashes, cuts and bad disks.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use lockd::{Command, Locks, report, wait_for_lock};
use ringwright::Node;
use ringwright::replication::{ApplyError, Replica};
use ringwright_turmoil::Search;
use tokio::time::sleep;

/// Each lock that was granted: its token, its session, and when it was asked for and granted.
type Grants = Rc<RefCell<Vec<(u64, u64, Duration, Duration)>>>;

const TTL: Duration = Duration::from_secs(2);

fn now() -> Duration {
    turmoil::sim_elapsed().unwrap()
}

/// Opens exactly one session, however often its request has to be sent.
async fn open_session(locks: &Replica<Locks>) -> Option<u64> {
    let id = locks.request_id().await.ok()?;
    loop {
        match locks.apply(Command::Open(TTL)).request_id(id).await {
            Err(ApplyError::Unknown(_) | ApplyError::Unavailable(_)) => {}
            reply => return reply.ok()?.ok(),
        }
    }
}

/// A client that takes the lock and never gives it back, so only the end of its session frees it.
async fn client(locks: &Replica<Locks>, grants: &Grants) {
    loop {
        let asked = now();
        if let Some(session) = open_session(locks).await
            && let Ok(Ok(token)) = wait_for_lock(locks, "printer", session).await
        {
            grants.borrow_mut().push((token, session, asked, now()));
        }
        sleep(Duration::from_secs(1)).await;
    }
}

async fn instance(me: u32, grants: Grants) -> turmoil::Result {
    let peers = (1..=3).map(|id| (id, format!("n{id}:7400")));
    let node = Node::builder(me)
        .replication()
        .peers(peers)
        .key([7; 32])
        .store("/data")
        .start()
        .await?;
    let locks = node.replica("locks", Locks::default()).await?;
    tokio::select! {
        biased;
        ended = report(&node, &locks) => Ok(ended?),
        () = client(&locks, &grants) => Ok(()),
    }
}

#[test]
fn a_lock_passes_on_when_its_session_is_over_and_not_before() {
    Search::new(0..8).run(|trial| {
        let (mut sim, grants) = (trial.builder().build(), Grants::default());
        for me in 1..=3 {
            let grants = grants.clone();
            trial.host(&mut sim, &format!("n{me}"), move || instance(me, grants.clone()));
        }
        trial.run(&mut sim)?;
        let (count, end) = (grants.borrow().len(), sim.elapsed() + Duration::from_secs(120));
        while grants.borrow().len() < count + 2 {
            assert!(sim.elapsed() < end, "the lock stays with a session that is over");
            sim.step()?;
        }
        let mut grants = grants.take();
        grants.sort_unstable();
        for [(_, session, asked, _), (_, next, _, granted)] in grants.array_windows() {
            assert!(*granted >= *asked + TTL, "session {next} got the lock while {session} had it");
        }
        Ok(())
    });
}
