//! Connected programs written for corosync: their limits and statistics.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fs;
use std::rc::Rc;

use ringwright_ipc::Service;
use ringwright_node::{Cmap, CmapValue};

use crate::peer;

/// Maximum number of programs, in total and for each unprivileged user. Each takes 3 MiB of shared memory.
const PROGRAMS_MAX: usize = 2000;
const PROGRAMS_PER_USER_MAX: usize = 200;
/// Maximum number of unfinished handshakes for each unprivileged user. Each holds a file descriptor for two seconds.
const HANDSHAKES_PER_USER_MAX: usize = 50;

/// A connected program.
#[derive(Debug)]
pub(crate) struct Program {
    service: Service,
    pid: i32,
    uid: u32,
    name: String,
    pub(crate) requests: Cell<u64>,
    pub(crate) responses: Cell<u64>,
}

impl Program {
    /// Returns true for Pacemaker's main process.
    pub(crate) fn is_pacemaker(&self) -> bool {
        self.name == "pacemakerd"
    }
}

/// All connected programs, by number.
#[derive(Debug, Default)]
pub(crate) struct Programs {
    connected: RefCell<BTreeMap<u64, Rc<Program>>>,
    /// Number of connections since the start.
    count: Cell<u64>,
    /// Unfinished handshakes by user.
    handshakes: RefCell<BTreeMap<u32, usize>>,
}

/// Counts an unfinished handshake while it exists.
#[derive(Debug)]
pub(crate) struct PendingHandshake {
    programs: Rc<Programs>,
    uid: u32,
}

impl Drop for PendingHandshake {
    fn drop(&mut self) {
        let mut handshakes = self.programs.handshakes.borrow_mut();
        let count = handshakes.get(&self.uid).map_or(0, |count| count - 1);
        if count == 0 {
            handshakes.remove(&self.uid);
        } else {
            handshakes.insert(self.uid, count);
        }
    }
}

/// Counts a program as connected while it exists.
#[derive(Debug)]
pub(crate) struct Connected {
    programs: Rc<Programs>,
    number: u64,
    pub(crate) program: Rc<Program>,
}

impl Drop for Connected {
    fn drop(&mut self) {
        self.programs.connected.borrow_mut().remove(&self.number);
    }
}

impl Programs {
    /// Starts a handshake; `None` if its user has too many.
    pub(crate) fn begin_handshake(self: &Rc<Self>, uid: u32) -> Option<PendingHandshake> {
        let mut handshakes = self.handshakes.borrow_mut();
        let count = handshakes.entry(uid).or_default();
        let has_room = peer::is_trusted(uid) || *count < HANDSHAKES_PER_USER_MAX;
        has_room.then(|| {
            *count += 1;
            let programs = Rc::clone(self);
            PendingHandshake { programs, uid }
        })
    }

    /// Adds a program; `None` if there are too many.
    pub(crate) fn connect(
        self: &Rc<Self>,
        service: Service,
        pid: i32,
        uid: u32,
    ) -> Option<Connected> {
        let mut connected = self.connected.borrow_mut();
        let of_user = connected.values().filter(|program| program.uid == uid);
        let is_trusted = peer::is_trusted(uid);
        if connected.len() >= PROGRAMS_MAX
            || (!is_trusted && of_user.count() >= PROGRAMS_PER_USER_MAX)
        {
            return None;
        }
        let name = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
        let program = Rc::new(Program {
            service,
            pid,
            uid,
            name: name.trim_end().to_owned(),
            requests: Cell::new(0),
            responses: Cell::new(0),
        });
        let number = self.count.get() + 1;
        self.count.set(number);
        connected.insert(number, Rc::clone(&program));
        let programs = Rc::clone(self);
        Some(Connected {
            programs,
            number,
            program,
        })
    }

    /// Returns the keys below `stats.ipcs`, with corosync's names. Other counters of libqb are omitted.
    pub(crate) fn stats(&self) -> Cmap {
        let connected = self.connected.borrow();
        let active = connected.len() as u64;
        let mut keys = Cmap::from([
            ("stats.ipcs.global.active".into(), CmapValue::U64(active)),
            (
                "stats.ipcs.global.closed".into(),
                CmapValue::U64(self.count.get() - active),
            ),
        ]);
        for (number, program) in &*connected {
            let (service, pid) = (program.service.id(), program.pid);
            let prefix = format!("stats.ipcs.service{service}.{pid}.{number:#x}");
            let values = [
                ("procname", CmapValue::Str(program.name.clone())),
                ("requests", CmapValue::U64(program.requests.get())),
                ("responses", CmapValue::U64(program.responses.get())),
            ];
            keys.extend(values.map(|(key, value)| (format!("{prefix}.{key}"), value)));
        }
        keys
    }
}
