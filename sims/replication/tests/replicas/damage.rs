//! Tries every combination of damage on three disks, and compares the outcome with the table in
//! `docs/embedding/replicas.md`.

use std::fmt::Write;
use std::time::Duration;

use ringwright_turmoil::Files;

use super::{Lab, List, name};

const LOG: &str = "/data/replica-list.log";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Damage {
    Sound,
    Behind,
    LastBatch,
    Middle,
    LostEnd,
    Wiped,
    Backup,
    Foreign,
}

use Damage::{Backup, Behind, Foreign, LastBatch, LostEnd, Middle, Sound, Wiped};

const ALL: [Damage; 8] = [
    Sound, Behind, LastBatch, Middle, LostEnd, Wiped, Backup, Foreign,
];

/// Returns the outcome that the table promises for these disks.
fn promise(disks: [Damage; 3]) -> &'static str {
    let count = |kinds: &[Damage]| disks.iter().filter(|it| kinds.contains(it)).count();
    if count(&[Sound, Behind]) >= 2 {
        "all"
    } else if count(&[Wiped]) == 3 {
        "empty"
    } else {
        "refuses"
    }
}

/// Commits two texts that the backups have, and three more without the host that is behind. Returns
/// the backups.
fn write(lab: &mut Lab, text: &str, behind: Option<u32>) -> Vec<Files> {
    let lists = lab.lists::<3>();
    let writer = lists.iter().find(|it| Some(it.0) != behind).unwrap();
    let mut backups = Vec::new();
    for number in 0..5 {
        if number == 2 {
            lab.pass(Duration::from_millis(100));
            backups = (1..=3)
                .map(|id| lab.hosts.disk(&name(id)).backup())
                .collect();
            behind.inspect(|id| lab.sim.crash(name(*id)));
        }
        lab.add(writer, text).unwrap();
    }
    lab.pass(Duration::from_millis(100));
    for id in 1..=3 {
        lab.sim.crash(name(id));
    }
    backups
}

fn batches(log: &[u8]) -> Vec<usize> {
    (0..log.len())
        .filter(|at| log[*at..].starts_with(b"rwreplic"))
        .collect()
}

fn outcome(disks: [Damage; 3], foreign_disks: &[Files]) -> &'static str {
    let mut lab = Lab::new(3, 1);
    let behind = (1..)
        .zip(disks)
        .find(|(_, it)| *it == Behind)
        .map(|(id, _)| id);
    let backups = write(&mut lab, "own", behind);
    for ((id, damage), (backup, foreign)) in
        (1..).zip(disks).zip(backups.into_iter().zip(foreign_disks))
    {
        let disk = lab.hosts.disk(&name(id));
        let flip = |place: fn(usize) -> usize| {
            disk.corrupt(LOG, |log| {
                let at = batches(log)[place(batches(log).len())];
                log[at + 26] ^= 1;
            });
        };
        match damage {
            Sound | Behind => {}
            LastBatch => flip(|count| count - 1),
            Middle => flip(|count| (count - 1) / 2),
            LostEnd => disk.corrupt(LOG, |log| log.truncate(*batches(log).last().unwrap())),
            Wiped => disk.restore(Files::default()),
            Backup => disk.restore(backup),
            Foreign => disk.restore(foreign.clone()),
        }
        lab.reboot(id);
    }
    let open = |id| lab.open_with(id, List::default(), |it| it.timeout(Duration::from_secs(1)));
    let lists = [1, 2, 3].map(open).map(Result::unwrap);
    // A new cluster first listens for an old one.
    lab.pass(Duration::from_secs(2));
    let reads = lists.each_ref().map(|on| {
        let replica = on.1.clone();
        lab.begin(on.0, async move |_| {
            replica.read(|list| list.0.clone()).await
        })
    });
    let reads = reads.map(|read| lab.finish(read).ok());
    let Some(list) = reads.iter().flatten().next() else {
        return "refuses";
    };
    for (read, damage) in reads.iter().zip(disks) {
        assert_eq!(
            read.as_ref(),
            Some(list).filter(|_| damage != Foreign),
            "{disks:?}"
        );
    }
    match (list.len(), list.first().map(String::as_str)) {
        (0, _) => "empty",
        (5, Some("own")) => "all",
        _ => panic!("{disks:?}: {list:?}"),
    }
}

/// Two hosts can't be behind, as the third commits nothing alone.
fn is_possible(disks: [Damage; 3]) -> bool {
    disks.iter().filter(|it| **it == Behind).count() < 2
}

fn check(all: impl Iterator<Item = [Damage; 3]>) {
    let mut other = Lab::new(3, 2);
    write(&mut other, "other", None);
    let foreign_disks: Vec<_> = (1..=3)
        .map(|id| other.hosts.disk(&name(id)).backup())
        .collect();
    for disks in all.filter(|it| is_possible(*it)) {
        assert_eq!(outcome(disks, &foreign_disks), promise(disks), "{disks:?}");
    }
}

#[test]
fn one_damaged_disk_loses_nothing_and_two_are_refused() {
    let one = ALL.map(|damage| [damage, Behind, Sound]);
    check(
        one.into_iter()
            .chain([[LastBatch, Behind, Middle], [Wiped, Backup, Wiped]]),
    );
}

#[test]
#[ignore = "takes minutes"]
fn long_every_combination_of_damage_has_its_outcome() {
    check((0..512).map(|at| [at % 8, at / 8 % 8, at / 64].map(|at| ALL[at])));
}

#[test]
fn the_document_has_the_table() {
    let words = [
        "sound",
        "behind",
        "last batch",
        "middle",
        "lost end",
        "wiped",
        "backup",
        "foreign",
    ];
    let mut table = format!(
        "| two disks \\ the third | {} |\n|{}\n",
        words.join(" | "),
        "---|".repeat(9)
    );
    for (first, one) in ALL.into_iter().enumerate() {
        for (second, other) in ALL.into_iter().enumerate().skip(first) {
            let cell = |third| {
                Some([one, other, third])
                    .filter(|it| is_possible(*it))
                    .map_or("", promise)
            };
            let cells = ALL.map(cell);
            if cells.iter().any(|it| !["", "refuses"].contains(it)) {
                writeln!(
                    table,
                    "| {}, {} | {} |",
                    words[first],
                    words[second],
                    cells.join(" | ").replace("refuses", "–")
                )
                .unwrap();
            }
        }
    }
    assert!(
        include_str!("../../../../docs/embedding/replicas.md").contains(&table),
        "{table}"
    );
}
