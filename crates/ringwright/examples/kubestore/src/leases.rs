//! etcd's leases: keys that are deleted unless their lease is renewed in time. Deadlines are in the
//! replica's agreed time, so no member has to lead the expiry, and a lease keeps its deadline when
//! members fail.

use etcd_client::proto::{
    PbLeaseGrantResponse, PbLeaseKeepAliveResponse, PbLeaseLeasesResponse, PbLeaseStatus,
    PbLeaseTimeToLiveResponse,
};
use redb::{ReadableTable, TableDefinition};

use crate::error::{Refusal, Result, ensure};
use crate::writer::{LEASED_KEYS, LEASES, Writer};

/// The deadline and the id of each lease.
pub const DEADLINES: TableDefinition<(i64, i64), ()> = TableDefinition::new("deadlines");

/// etcd's shortest time to live with its default timers, in seconds.
const TTL_MIN: i64 = 2;
/// etcd's longest time to live, in seconds.
const TTL_MAX: i64 = 9_000_000_000;
/// One second in microseconds.
const SECOND: i64 = 1_000_000;
/// One call of [`Writer::expire_leases`] ends this many leases, so that other commands don't wait
/// long.
const LEASES_PER_STEP: usize = 100;

/// In all methods, `now` is the agreed time in microseconds, rounded down.
impl Writer<'_> {
    /// Returns a lease's time to live and its deadline.
    fn lease(&self, id: i64) -> Result<Option<(i64, i64)>> {
        Ok(self
            .transaction
            .open_table(LEASES)?
            .get(id)?
            .map(|stored| stored.value()))
    }

    /// Sets a lease's time to live and its deadline; `None` removes the lease.
    pub fn set_lease(&mut self, id: i64, lease: Option<(i64, i64)>) -> Result<()> {
        let (mut leases, mut deadlines) = (
            self.transaction.open_table(LEASES)?,
            self.transaction.open_table(DEADLINES)?,
        );
        if let Some(old) = leases.remove(id)? {
            deadlines.remove((old.value().1, id))?;
        }
        if let Some((ttl, deadline)) = lease {
            leases.insert(id, (ttl, deadline))?;
            deadlines.insert((deadline, id), ())?;
        }
        Ok(())
    }

    /// Lets a lease last for `ttl` seconds from now.
    fn extend(&mut self, id: i64, ttl: i64, now: i64) -> Result<()> {
        // One microsecond makes up for the rounding of `now`.
        self.set_lease(id, Some((ttl, now + ttl * SECOND + 1)))
    }

    /// Creates a lease. If `id` is 0, an id is derived from the command's index, which no other
    /// command has.
    pub fn grant(
        &mut self,
        mut id: i64,
        ttl: i64,
        index: u64,
        now: i64,
    ) -> Result<PbLeaseGrantResponse> {
        ensure(ttl <= TTL_MAX, Refusal::LeaseTooLong)?;
        if id == 0 {
            // The high bit keeps these ids away from the small numbers that clients choose.
            id = (1 << 62 | index << 8).cast_signed();
            while self.lease(id)?.is_some() {
                id += 1;
            }
        }
        ensure(self.lease(id)?.is_none(), Refusal::LeaseExists)?;
        let ttl = ttl.max(TTL_MIN);
        self.extend(id, ttl, now)?;
        Ok(PbLeaseGrantResponse {
            id,
            ttl,
            ..Default::default()
        })
    }

    /// Renews a lease. A missing lease is reported as a time to live of 0.
    pub fn renew(&mut self, id: i64, now: i64) -> Result<PbLeaseKeepAliveResponse> {
        let ttl = self.lease(id)?.map_or(0, |(ttl, _)| ttl);
        if ttl > 0 {
            self.extend(id, ttl, now)?;
        }
        Ok(PbLeaseKeepAliveResponse {
            header: None,
            id,
            ttl,
        })
    }

    /// Removes a lease, and deletes its keys in one revision.
    pub fn revoke(&mut self, id: i64) -> Result<()> {
        ensure(self.lease(id)?.is_some(), Refusal::LeaseNotFound)?;
        self.changes = 0;
        for key in self.keys_of(id)? {
            self.append_deletion(&key, id)?;
        }
        self.set_lease(id, None)
    }

    fn keys_of(&self, id: i64) -> Result<Vec<Vec<u8>>> {
        let mut keys = Vec::new();
        for entry in self
            .transaction
            .open_table(LEASED_KEYS)?
            .range((id, &[][..])..)?
        {
            match entry?.0.value() {
                (lease, key) if lease == id => keys.push(key.to_vec()),
                _ => break,
            }
        }
        Ok(keys)
    }

    /// Returns the whole seconds that a lease has left. A missing lease is reported as -1.
    pub fn time_to_live(
        &self,
        id: i64,
        with_keys: bool,
        now: i64,
    ) -> Result<PbLeaseTimeToLiveResponse> {
        let (granted_ttl, ttl) = self.lease(id)?.map_or((0, -1), |(ttl, deadline)| {
            (ttl, (deadline - now).max(0) / SECOND)
        });
        let keys = if with_keys {
            self.keys_of(id)?
        } else {
            Vec::new()
        };
        Ok(PbLeaseTimeToLiveResponse {
            header: None,
            id,
            ttl,
            granted_ttl,
            keys,
        })
    }

    pub fn list_leases(&self) -> Result<PbLeaseLeasesResponse> {
        let deadlines = self.transaction.open_table(DEADLINES)?;
        let leases = deadlines.iter()?.map(|row| {
            Ok(PbLeaseStatus {
                id: row?.0.value().1,
            })
        });
        Ok(PbLeaseLeasesResponse {
            header: None,
            leases: leases.collect::<Result<_>>()?,
        })
    }

    /// Returns the earliest deadline, and its lease.
    pub fn next_expiry(&self) -> Result<Option<(i64, i64)>> {
        Ok(self
            .transaction
            .open_table(DEADLINES)?
            .first()?
            .map(|row| row.0.value()))
    }

    /// Revokes some of the leases whose deadlines have passed.
    pub fn expire_leases(&mut self, now: i64) -> Result<()> {
        for _ in 0..LEASES_PER_STEP {
            match self.next_expiry()? {
                Some((deadline, id)) if deadline <= now => self.revoke(id)?,
                _ => break,
            }
        }
        Ok(())
    }
}
