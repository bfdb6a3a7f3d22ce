//! The configuration that every node stores: its text, its version, and the last ring that agreed on it.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use core::fmt;

use ringwright_cib::options::Setting;
use ringwright_cib::primitive::{PrimitiveIndex, PrimitiveInfo};
use ringwright_cib::{Cib, Diagnostic};
use serde::{Deserialize, Serialize};

use super::dependents::AddressDependents;
use super::frequent::FrequentOptions;
use crate::codec::fnv;
use crate::resource::Agent;

/// Version of a CIB, compared as in Pacemaker: `admin_epoch`, then `epoch`, then `num_updates`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CibVersion {
    /// Only set by an administrator.
    pub admin_epoch: u64,
    /// Increases with every change of the configuration.
    pub epoch: u64,
    /// Increases with every change of the status, and restarts with every epoch.
    pub num_updates: u64,
}

impl fmt::Display for CibVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            admin_epoch,
            epoch,
            num_updates,
        } = self;
        write!(f, "{admin_epoch}.{epoch}.{num_updates}")
    }
}

impl CibVersion {
    /// Returns the version in a document's root element. Missing parts are 0.
    pub(crate) fn from_cib(cib: &Cib) -> Self {
        let number = |name| cib.attrs.get(name).and_then(|text| text.parse().ok());
        Self {
            admin_epoch: number("admin_epoch").unwrap_or(0),
            epoch: number("epoch").unwrap_or(0),
            num_updates: number("num_updates").unwrap_or(0),
        }
    }

    /// Returns the version without the part that counts status changes.
    pub(crate) fn configured(self) -> (u64, u64) {
        (self.admin_epoch, self.epoch)
    }
}

/// The configuration part of the cluster information base, as every node stores it.
///
/// Configurations are compared by the ring in which a quorate membership last agreed on them, then by version. The ring comes
/// first so that acknowledged changes are kept: a node that was cut off with a change that no other node has seen hasn't agreed
/// with a quorum since, however high its version.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct StoredCib {
    history: u64,
    term: u64,
    version: CibVersion,
    text: Arc<str>,
    /// Digest of the text, which is needed for every message.
    digest: u64,
    cib: Arc<Cib>,
    dependents: Arc<AddressDependents>,
    primitives: Arc<PrimitiveIndex>,
    frequent: FrequentOptions,
}

/// Identifies a stored configuration. Status changes don't change it, since they aren't stored on their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigMark {
    pub(crate) term: u64,
    /// `admin_epoch` and `epoch`.
    pub(crate) configured: (u64, u64),
    digest: u64,
}

impl PartialEq for StoredCib {
    fn eq(&self, other: &Self) -> bool {
        (self.history, self.term, self.version, &self.text)
            == (other.history, other.term, other.version, &other.text)
    }
}

impl Eq for StoredCib {}

/// Reason why stored bytes aren't a [`StoredCib`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Damaged {
    /// The last line, with the ring and the digest, is missing: the end was cut off, or something else wrote the file.
    #[error("the last line, which holds the digest, is missing")]
    NoSeal,
    /// The digest doesn't match.
    #[error("digest mismatch: the file is corrupt")]
    Digest,
    /// The content isn't a CIB.
    #[error("{0}")]
    Cib(Diagnostic),
}

/// Configuration of a new cluster, as written by `pcs cluster setup`: stickiness 1 keeps resources from moving because others do.
const EMPTY: &str = "<cib admin_epoch=\"0\" epoch=\"0\" num_updates=\"0\" validate-with=\"pacemaker-3.9\">\
<configuration><crm_config/><nodes/><resources/><constraints/>\
    <rsc_defaults><meta_attributes id=\"build-resource-defaults\"><nvpair id=\"build-resource-stickiness\" name=\"resource-stickiness\" \
    value=\"1\"/></meta_attributes></rsc_defaults></configuration><status/></cib>";

impl Default for StoredCib {
    /// An empty configuration that no ring has agreed on.
    fn default() -> Self {
        Self::parse("the empty configuration", EMPTY).expect("the built-in configuration is valid")
    }
}

impl StoredCib {
    /// Parses a whole `cib` document, ignoring its status section. `file` is its name in messages.
    ///
    /// # Errors
    /// The text isn't a cluster information base. The diagnostic points at the location.
    pub fn parse(file: &str, text: &str) -> Result<Self, Diagnostic> {
        let mut cib = Cib::parse(file, text)?.cib;
        cib.status = ringwright_cib::Status::default();
        let text = text.trim_end();
        Ok(Self {
            history: 0,
            term: 0,
            version: CibVersion::from_cib(&cib),
            text: text.into(),
            digest: fnv(text.as_bytes()),
            dependents: Arc::new(AddressDependents::new(&cib)),
            primitives: Arc::new(PrimitiveIndex::new(&cib)),
            frequent: FrequentOptions::new(&cib),
            cib: Arc::new(cib),
        })
    }

    /// Returns the configuration with this term and version.
    #[must_use]
    pub fn stamped(&self, term: u64, version: CibVersion) -> Self {
        Self {
            term,
            version,
            ..self.clone()
        }
    }

    /// Returns the same configuration as a part of this history.
    #[must_use]
    pub fn in_history(self, history: u64) -> Self {
        Self { history, ..self }
    }

    /// The identity of the installation, which it gets with its first change, or with the first agreement on a file; 0 before that.
    #[must_use]
    pub fn history(&self) -> u64 {
        self.history
    }

    /// Sequence number of the quorate ring whose members last agreed on this configuration; 0 if none did.
    #[must_use]
    pub fn term(&self) -> u64 {
        self.term
    }

    /// The current version. The one in the text is older.
    #[must_use]
    pub fn version(&self) -> CibVersion {
        self.version
    }

    /// The document as last replaced.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the document without status, with the current version.
    #[must_use]
    pub fn cib(&self) -> Cib {
        let mut cib = (*self.cib).clone();
        let CibVersion {
            admin_epoch,
            epoch,
            num_updates,
        } = self.version;
        cib.attrs.set("admin_epoch", &admin_epoch.to_string());
        cib.attrs.set("epoch", &epoch.to_string());
        cib.attrs.set("num_updates", &num_updates.to_string());
        cib
    }

    /// The document, with the version it was written with.
    #[must_use]
    pub fn document(&self) -> &Cib {
        &self.cib
    }

    /// Services and routes that depend on the configured addresses.
    pub(crate) fn dependents(&self) -> &AddressDependents {
        &self.dependents
    }

    /// Returns a primitive. The id may be that of a clone instance.
    pub(crate) fn primitive(&self, id: &str) -> Option<&PrimitiveInfo> {
        self.primitives.get(id)
    }

    /// Returns true if `target-role` stops a primitive, or the group or clone around it.
    #[must_use]
    pub fn is_disabled(&self, id: &str) -> bool {
        self.primitive(id).is_some_and(|it| it.is_stopped)
    }

    /// Returns a primitive's agent; `None` if there is no such primitive, or its agent has no valid name.
    pub(crate) fn agent_of(&self, id: &str) -> Option<&Agent> {
        self.primitive(id)?.agent.as_ref()
    }

    /// Returns true if the two differ at most in nodes, attributes and cluster options.
    pub(crate) fn has_same_resources(&self, other: &Self) -> bool {
        let (one, other) = (&self.cib, &other.cib);
        one.resources == other.resources
            && one.templates == other.templates
            && one.constraints == other.constraints
            && one.rsc_defaults == other.rsc_defaults
            && one.op_defaults == other.op_defaults
            && one.fencing_topology == other.fencing_topology
            && one.tags == other.tags
    }

    /// Returns true if the whole cluster is in maintenance.
    pub(crate) fn is_in_maintenance(&self) -> bool {
        self.frequent.is_in_maintenance
    }

    pub(crate) fn frequent(&self) -> &FrequentOptions {
        &self.frequent
    }

    /// Returns a cluster option's configured value.
    #[must_use]
    pub fn option(&self, name: &str) -> Option<&str> {
        self.cib.option(name)
    }

    /// Returns a cluster option's value in force.
    pub(crate) fn setting(&self, name: &str) -> Setting<'_> {
        self.cib.setting(name)
    }

    /// Returns the bytes to store: the document, and a comment with the other fields and a digest.
    #[must_use]
    pub fn encode(&self) -> String {
        let CibVersion {
            admin_epoch,
            epoch,
            num_updates,
        } = self.version;
        let text = self.text.trim_end();
        let mut line = format!(
            "{text}\n<!-- ringwright: ring {:x}, version {admin_epoch}.{epoch}.{num_updates}",
            self.term
        );
        if self.history != 0 {
            line = format!("{line}, history {:x}", self.history);
        }
        let digest = fnv(line.as_bytes());
        format!("{line}, digest {digest:016x} -->\n")
    }

    /// Reads the output of [`StoredCib::encode`].
    ///
    /// # Errors
    /// The bytes aren't what was written.
    pub fn decode(file: &str, stored: &str) -> Result<Self, Damaged> {
        let (line, seal) = stored.rsplit_once(", digest ").ok_or(Damaged::NoSeal)?;
        let digest = seal.strip_suffix(" -->\n").ok_or(Damaged::NoSeal)?;
        if u64::from_str_radix(digest, 16) != Ok(fnv(line.as_bytes())) || digest.len() != 16 {
            return Err(Damaged::Digest);
        }
        let (text, facts) = line
            .rsplit_once("\n<!-- ringwright: ring ")
            .ok_or(Damaged::NoSeal)?;
        let facts = facts.split(", history ").next().unwrap_or(facts);
        let (term, version) = facts.split_once(", version ").ok_or(Damaged::NoSeal)?;
        let term = u64::from_str_radix(term, 16).map_err(|_| Damaged::NoSeal)?;
        let mut numbers = version.split('.').map(|number| number.parse().ok());
        let mut number = || numbers.next().flatten().ok_or(Damaged::NoSeal);
        let version = CibVersion {
            admin_epoch: number()?,
            epoch: number()?,
            num_updates: number()?,
        };
        let base = Self::parse(file, text).map_err(Damaged::Cib)?;
        Ok(base
            .stamped(term, version)
            .in_history(Self::history_in(stored)))
    }

    /// Returns the [history](StoredCib::history) in the output of [`StoredCib::encode`], without reading the document; 0 if there is none.
    #[must_use]
    pub fn history_in(stored: &str) -> u64 {
        let history = || {
            stored
                .lines()
                .next_back()?
                .split_once(", history ")?
                .1
                .split(',')
                .next()
        };
        history()
            .and_then(|it| u64::from_str_radix(it, 16).ok())
            .unwrap_or(0)
    }

    /// Sort key for comparing configurations. The digest only breaks ties.
    pub(crate) fn rank(&self) -> (u64, CibVersion, u64) {
        (self.term, self.version, self.digest)
    }

    /// Returns the mark by which the store refers to this configuration.
    #[must_use]
    pub fn mark(&self) -> ConfigMark {
        ConfigMark {
            term: self.term,
            configured: self.version.configured(),
            digest: self.digest,
        }
    }

    /// Returns the same configuration, agreed on by the quorate members of a ring. The term is the ring's sequence number, or
    /// the next higher term if all nodes have lost their sequence numbers and ring numbers restart.
    pub(crate) fn agreed(&self, ring: u64) -> Self {
        let next = self.term.saturating_add(1);
        let term = if ring < self.term { next } else { ring };
        // The same file, put on several nodes by hand, begins the same history.
        let is_first = self.history == 0 && self.version.configured() != (0, 0);
        let history = if is_first {
            self.digest >> 40 | 1
        } else {
            self.history
        };
        self.stamped(term, self.version).in_history(history)
    }
}

impl From<StoredCib> for String {
    fn from(base: StoredCib) -> Self {
        base.encode()
    }
}

impl TryFrom<String> for StoredCib {
    type Error = Damaged;

    fn try_from(stored: String) -> Result<Self, Damaged> {
        Self::decode("the configuration", &stored)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn base() -> StoredCib {
        let text = EMPTY.replace("epoch=\"0\" num", "epoch=\"12\" num");
        let base = StoredCib::parse("cib.xml", &text).unwrap();
        let version = base.version();
        base.stamped(0x1f, version).in_history(0xabc)
    }

    #[test]
    fn decode_detects_truncation_and_flipped_bits() {
        let stored = base().encode();
        assert_eq!(StoredCib::decode("cib.xml", &stored), Ok(base()));
        for len in 0..stored.len() {
            assert!(
                StoredCib::decode("cib.xml", &stored[..len]).is_err(),
                "{len} bytes"
            );
        }
        for at in 0..stored.len() {
            let mut bytes = stored.clone().into_bytes();
            bytes[at] ^= 1;
            let Ok(text) = String::from_utf8(bytes) else {
                continue;
            };
            assert!(StoredCib::decode("cib.xml", &text).is_err(), "byte {at}");
        }
    }

    #[test]
    fn term_outranks_version() {
        let cut_off = base();
        let version = CibVersion {
            epoch: 11,
            ..cut_off.version()
        };
        let agreed = cut_off.stamped(0x23, version);
        assert!(agreed.rank() > cut_off.rank());
        let higher = CibVersion {
            admin_epoch: 1,
            ..CibVersion::default()
        };
        assert!(cut_off.stamped(0x1f, higher).rank() > cut_off.rank());
    }

    #[test]
    fn highest_score_wins() {
        let sets = "<crm_config><cluster_property_set id=\"a\"><nvpair id=\"a1\" name=\"x\" value=\"1\"/>\
</cluster_property_set><cluster_property_set id=\"b\" score=\"5\"><nvpair id=\"b1\" name=\"x\" value=\"2\"/>\
</cluster_property_set></crm_config>";
        let text = EMPTY.replace("<crm_config/>", sets);
        let base = StoredCib::parse("cib.xml", &text).unwrap();
        assert_eq!((base.option("x"), base.option("y")), (Some("2"), None));
    }
}
