//! Tests of a replica whose state lives in the application's own database, instead of in the
//! replica's snapshots.

use std::io::{self, Read, Write};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ringwright::replication::{ApplyError, Checkpoint, NotReady, Storage, WithStorage};

use super::{HostReplica, Lab};

/// A database that outlives its host's process.
#[derive(Clone, Default)]
pub(super) struct Database(Arc<Mutex<Tables>>);

#[derive(Default)]
struct Tables {
    /// The index of the last command, and the texts so far.
    current: (u64, String),
    /// The part of the database's contents that would survive a crash.
    durable: (u64, String),
    /// True while the database returns errors.
    is_failing: bool,
    /// True if the database can tell its earlier replies.
    has_replies: bool,
    /// The epoch of the last command.
    epoch: u64,
    /// The index of a command that an operator has skipped.
    skipped: u64,
    /// True while the program panics on the command `p`.
    has_bug: bool,
}

impl Database {
    /// Changes the data behind the replica's back.
    pub(super) fn damage(&self) {
        self.0.lock().unwrap().current.1.make_ascii_uppercase();
    }
}

pub(super) struct View(Database, (u64, String));

impl Storage for Database {
    type Command = String;
    type Reply = usize;
    type Checkpoint = View;

    fn apply(&mut self, index: u64, text: String) -> io::Result<usize> {
        let has_bug = self.0.lock().unwrap().has_bug;
        assert!(!has_bug || text != "p", "a bug");
        let tables = &mut *self.0.lock().unwrap();
        if tables.is_failing {
            return Err(io::ErrorKind::StorageFull.into());
        }
        assert_eq!(
            std::mem::replace(&mut tables.current.0, index)
                .max(tables.epoch)
                .max(tables.skipped)
                + 1,
            index
        );
        tables.current.1 += &text;
        Ok(tables.current.1.len())
    }

    fn set_epoch(&mut self, epoch: u64) {
        self.0.lock().unwrap().epoch = epoch;
    }

    fn reply(&self, index: u64) -> io::Result<Option<usize>> {
        // In these tests, each command adds one letter.
        let has_replies = self.0.lock().unwrap().has_replies;
        Ok(has_replies.then(|| index.try_into().unwrap()))
    }

    fn applied(&self) -> io::Result<u64> {
        Ok(self.0.lock().unwrap().current.0)
    }

    fn checkpoint(&mut self) -> io::Result<View> {
        Ok(View(self.clone(), self.0.lock().unwrap().current.clone()))
    }

    fn restore(&mut self, index: u64, _: u32, snapshot: &mut dyn Read) -> io::Result<()> {
        self.0.lock().unwrap().current = (index, io::read_to_string(snapshot)?);
        Ok(())
    }
}

impl Checkpoint for View {
    fn persist(&mut self) -> io::Result<()> {
        self.0.0.lock().unwrap().durable = self.1.clone();
        Ok(())
    }

    fn write(&mut self, snapshot: &mut dyn Write) -> io::Result<()> {
        snapshot.write_all(self.1.1.as_bytes())
    }
}

pub(super) fn text(lab: &mut Lab, on: &HostReplica<WithStorage<Database>>) -> String {
    lab.call(on, async |it| {
        it.read(|it| it.0.0.lock().unwrap().current.1.clone()).await
    })
    .unwrap()
}

#[test]
fn a_store_gets_each_command_once_whatever_it_keeps_in_a_crash() {
    let (mut lab, databases) = (Lab::new(3, 1), [(); 3].map(|()| Database::default()));
    let open =
        |lab: &mut Lab, id: u32| lab.open(id, WithStorage(databases[id as usize - 1].clone()));
    let [first, _second, _third] = [1, 2, 3].map(|id| open(&mut lab, id));
    let mut expected = String::new();
    let losses: [fn(&mut Tables); 4] = [
        |_| {},
        |it| it.current = it.durable.clone(),
        |it| *it = Tables::default(),
        |it| it.current.1 = "of another cluster".into(),
    ];
    for (round, lose) in losses.into_iter().enumerate() {
        for letter in 'a'..='e' {
            expected.push(letter);
            assert_eq!(lab.add(&first, &letter.to_string()), Ok(expected.len()));
        }
        lab.pass(Duration::from_millis(100));
        if round == 3 {
            lab.wipe(3);
        } else {
            lab.reboot(3);
        }
        lose(&mut databases[2].0.lock().unwrap());
        let third = open(&mut lab, 3);
        assert_eq!(text(&mut lab, &third), expected, "round {round}");
    }
}

#[test]
fn a_store_that_fails_only_holds_up_its_own_replica() {
    let (mut lab, databases) = (Lab::new(3, 1), [(); 3].map(|()| Database::default()));
    let [first, _second, third] =
        [1, 2, 3].map(|id| lab.open(id, WithStorage(databases[id as usize - 1].clone())));
    lab.add(&first, "a").unwrap();
    assert_eq!(text(&mut lab, &third), "a");
    databases[2].0.lock().unwrap().is_failing = true;
    assert_eq!(lab.add(&first, "b"), Ok(2));
    lab.pass(Duration::from_millis(100));
    assert_eq!(
        lab.call(&third, async |it| it.status().await)
            .unwrap()
            .stall
            .unwrap()
            .0
            .index,
        2
    );
    databases[2].0.lock().unwrap().is_failing = false;
    assert_eq!(text(&mut lab, &third), "ab");
}

#[test]
fn a_retry_after_a_restart_is_not_applied_again_and_gets_the_reply_that_the_store_has_kept() {
    let (mut lab, databases) = (Lab::new(3, 1), [(); 3].map(|()| Database::default()));
    let open = |lab: &mut Lab| {
        [1, 2, 3].map(|id| lab.open(id, WithStorage(databases[id as usize - 1].clone())))
    };
    let before = open(&mut lab);
    // The last snapshot is made before the request, so the replicas have to repeat the request from
    // their logs.
    for _ in 0..6 {
        lab.add(&before[0], "a").unwrap();
    }
    let id = lab.request_id(&before[0]);
    assert_eq!(lab.add_once(&before[0], id, "b"), Ok(7));
    lab.pass(Duration::from_millis(100));
    databases[0].0.lock().unwrap().has_replies = true;
    for id in 1..=3 {
        lab.reboot(id);
    }
    let after = open(&mut lab);
    assert_eq!(lab.add_once(&after[0], id, "b"), Ok(7));
    assert_eq!(
        lab.add_once(&after[1], id, "b"),
        Err(ApplyError::ReplyForgotten)
    );
    for replica in &after {
        assert_eq!(text(&mut lab, replica), "aaaaaab");
    }
}

#[test]
fn a_backup_is_only_restored_into_an_empty_store_which_then_survives_restarts() {
    let (mut lab, [used, empty]) = (Lab::single(1), [(); 2].map(|()| Database::default()));
    let store = lab.open(1, WithStorage(used.clone()));
    lab.add(&store, "a").unwrap();
    lab.call(&store, async |it| it.backup("/backup").await)
        .unwrap();
    lab.add(&store, "b").unwrap();
    lab.remove_list_files(1);
    let refused = lab.open_with(1, WithStorage(used.clone()), |it| it.restore("/backup"));
    let refused = refused.unwrap();
    lab.add(&refused, "c").unwrap_err();
    assert_eq!(used.0.lock().unwrap().current.1, "ab");
    let restored = lab.restore_alone(WithStorage(empty.clone()));
    // This snapshot is in the new epoch, of which the store has no command yet.
    lab.call(&restored, async |it| it.backup("/backup").await)
        .unwrap();
    lab.reboot(1);
    let again = lab.open(1, WithStorage(empty));
    assert_eq!(lab.add(&again, "c"), Ok(2));
}

#[test]
fn a_store_that_is_ahead_of_its_log_stays_out_of_service_until_it_is_replaced() {
    let (mut lab, databases) = (Lab::new(3, 1), [(); 3].map(|()| Database::default()));
    let open =
        |lab: &mut Lab, id: u32| lab.open(id, WithStorage(databases[id as usize - 1].clone()));
    let [first, _second, third] = [1, 2, 3].map(|id| open(&mut lab, id));
    lab.add(&third, "a").unwrap();
    lab.pass(Duration::from_secs(1));
    databases[2].0.lock().unwrap().current = (3, "xyz".into());
    // The log overtakes the store in the first round, so only the stored finding shows the fault.
    for _ in 0..2 {
        lab.reboot(3);
        let third = open(&mut lab, 3);
        lab.pass(Duration::from_secs(3));
        for _ in 0..3 {
            lab.add(&first, "b").unwrap();
        }
        lab.pass(Duration::from_secs(1));
        assert_eq!(lab.status(&third).not_ready, Some(NotReady::WrongState));
    }
    lab.remove_list_files(3);
    let third = lab.open(3, WithStorage(Database::default()));
    lab.until(|lab| lab.readiness(3).is_ok());
    assert_eq!(text(&mut lab, &third), "abbbbbb");
}

#[test]
fn a_store_with_more_commands_than_the_cluster_is_kept_before_it_is_replaced() {
    let (mut lab, full) = (Lab::new(3, 1), Database::default());
    full.0.lock().unwrap().current = (8, "precious".into());
    let [first, _second] = [1, 2].map(|id| lab.open(id, WithStorage(Database::default())));
    lab.add(&first, "a").unwrap();
    let third = lab.open(3, WithStorage(full));
    assert_eq!(text(&mut lab, &third), "a");
    let files = lab.hosts.disk("n3").backup();
    assert!(files.iter().any(
        |(path, bytes)| path.ends_with("replica-list.replaced-1.store")
            && bytes.ends_with(b"precious")
    ));
}

#[test]
fn a_restarted_store_gives_a_snapshot_to_the_voter_that_its_term_needs() {
    let (mut lab, kept) = (Lab::new(2, 1), Database::default());
    let first = lab.open(1, WithStorage(kept.clone()));
    let _second = lab.open(2, WithStorage(Database::default()));
    for _ in 0..6 {
        lab.add(&first, "a").unwrap();
    }
    lab.reboot(1);
    lab.wipe(2);
    let _first = lab.open(1, WithStorage(kept));
    let second = lab.open(2, WithStorage(Database::default()));
    lab.recover(1, [1, 2]).unwrap();
    assert_eq!(text(&mut lab, &second), "aaaaaa");
}

#[test]
fn a_corrected_release_does_not_apply_a_command_that_was_skipped_in_its_absence() {
    let (mut lab, databases) = (Lab::new(3, 1), <[Database; 3]>::default());
    let all = [1, 2, 3].map(|id| lab.open(id, WithStorage(databases[id as usize - 1].clone())));
    lab.add(&all[2], "a").unwrap();
    lab.pass(Duration::from_secs(1));
    for database in &databases {
        let tables = &mut *database.0.lock().unwrap();
        (tables.has_bug, tables.skipped) = (true, 2);
    }
    lab.add(&all[0], "p").unwrap_err();
    lab.reboot(3);
    lab.skip(&all[0], 2).unwrap();
    lab.add(&all[0], "b").unwrap();
    databases[2].0.lock().unwrap().has_bug = false;
    let third = lab.open(3, WithStorage(databases[2].clone()));
    assert_eq!(text(&mut lab, &third), "ab");
}

/// The database's next release, which hasn't changed the schema yet. The number is the version that
/// it gives its snapshots.
struct Upgraded(Database, u32);

impl Storage for Upgraded {
    type Command = String;
    type Reply = usize;
    type Checkpoint = View;
    const VERSION: u32 = Database::VERSION + 1;

    fn snapshot_version(&self) -> u32 {
        self.1
    }

    fn apply(&mut self, index: u64, text: String) -> io::Result<usize> {
        self.0.apply(index, text)
    }

    fn applied(&self) -> io::Result<u64> {
        self.0.applied()
    }

    fn checkpoint(&mut self) -> io::Result<View> {
        self.0.checkpoint()
    }

    fn restore(&mut self, index: u64, version: u32, snapshot: &mut dyn Read) -> io::Result<()> {
        self.0.restore(index, version, snapshot)
    }
}

/// Writes `a` to `N` stores, and reboots all hosts. Then it starts a bare majority with the next
/// release, and writes `b`.
fn upgrade_majority<const N: usize>(
    lab: &mut Lab,
    databases: &[Database; N],
    snapshot_version: u32,
) -> Vec<HostReplica<WithStorage<Upgraded>>> {
    let hosts = || (1..).zip(databases.clone());
    let old: Vec<_> = hosts()
        .map(|(id, it)| lab.open(id, WithStorage(it)))
        .collect();
    lab.add(&old[0], "a").unwrap();
    lab.pass(Duration::from_secs(1));
    hosts().for_each(|(id, _)| lab.reboot(id));
    let majority = hosts().take(N / 2 + 1);
    let new: Vec<_> = majority
        .map(|(id, it)| lab.open(id, WithStorage(Upgraded(it, snapshot_version))))
        .collect();
    lab.add(&new[0], "b").unwrap();
    new
}

#[test]
fn two_lagging_members_with_the_earlier_release_catch_up_from_upgraded_members() {
    let (mut lab, databases) = (Lab::new(5, 1), <[Database; 5]>::default());
    let _new = upgrade_majority(&mut lab, &databases, Upgraded::VERSION);
    // The two meet each other before they meet the majority.
    let paths = ["n1", "n2", "n3"]
        .map(|new| [(new, "n4"), (new, "n5")])
        .concat();
    for &(new, old) in &paths {
        lab.sim.partition(new, old);
    }
    let lagging = [4, 5].map(|id| lab.open(id, WithStorage(databases[id as usize - 1].clone())));
    lab.pass(Duration::from_secs(2));
    for &(new, old) in &paths {
        lab.sim.repair(new, old);
    }
    for replica in &lagging {
        assert_eq!(text(&mut lab, replica), "ab");
    }
}

#[test]
fn the_earlier_release_takes_an_upgraded_stores_snapshot_only_in_its_own_version() {
    for version in [Database::VERSION, Upgraded::VERSION] {
        let (mut lab, empty) = (Lab::new(3, 1), Database::default());
        let _new = upgrade_majority(&mut lab, &<[Database; 3]>::default(), version);
        lab.wipe(3);
        let third = lab.open(3, WithStorage(empty.clone()));
        let read = lab.call(&third, async |it| it.read(|_| ()).await);
        let data = empty.0.lock().unwrap().current.1.clone();
        if version == Database::VERSION {
            assert_eq!((read, &*data), (Ok(()), "ab"));
        } else {
            assert!(
                format!("{read:?}").contains("Outdated") && data.is_empty(),
                "{read:?}"
            );
        }
    }
}
