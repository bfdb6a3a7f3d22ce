//! The configuration that every node stores on disk and that the members replicate: the CIB's text,
//! its version, and the last quorate ring that agreed on it.
//!
//! When members meet, they compare these values to find the newest configuration.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use core::fmt;

use ringwright_scheduler::cib::options::Setting;
use ringwright_scheduler::cib::{Cib, Diagnostic};
use serde::{Deserialize, Serialize};

use super::frequent::FrequentOptions;
use super::primitives::{PrimitiveIndex, PrimitiveInfo};
use super::resource_kinds::ResourceKinds;
use crate::codec::fnv;
use crate::resource::Agent;

/// Version of a CIB, compared as in Pacemaker: `admin_epoch`, then `epoch`, then `num_updates`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CibVersion {
    /// Only set by an administrator.
    pub admin_epoch: u64,
    /// Increases with every change of the configuration.
    pub epoch: u64,
    /// Increases with every change of the status, and restarts at 0 with every new epoch.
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

    /// Returns `admin_epoch` and `epoch`, which change only with the configuration and not with the
    /// status.
    pub(crate) fn epochs(self) -> (u64, u64) {
        (self.admin_epoch, self.epoch)
    }
}

/// The configuration part of the CIB (Pacemaker's cluster information base), as every node stores
/// it.
///
/// Configurations are compared first by their *term*, which is the sequence number of the last
/// quorate ring that agreed on them, and then by their version. The term comes first so that
/// acknowledged changes are never lost: a node that was cut off with a change that no other node
/// has seen has an older term, however high its version is.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "snapshot", serde(into = "String", try_from = "String"))]
pub struct StoredCib {
    /// The id of the cluster that this configuration belongs to; 0 until the first change.
    cluster_id: u64,
    /// The sequence number of the last quorate ring that agreed on this configuration; 0 if none
    /// has.
    term: u64,
    /// The current version, which may be later than the version written in `text`.
    version: CibVersion,
    /// The XML document.
    text: Arc<str>,
    /// The digest of `text`. It is cached because it is needed for every message.
    digest: u64,
    /// The parsed form of `text`.
    cib: Arc<Cib>,
    /// Which resources are leased, and whether there are services.
    resource_kinds: Arc<ResourceKinds>,
    /// The agent and meta-attributes of each primitive, by its id.
    primitives: Arc<PrimitiveIndex>,
    /// The parsed values of frequently used cluster options.
    frequent: FrequentOptions,
}

/// Identifies one version of the configuration on disk. A change of the status doesn't change the
/// mark, because the status isn't stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct ConfigMark {
    /// The sequence number of the last quorate ring that agreed on the configuration.
    pub(crate) term: u64,
    /// `admin_epoch` and `epoch`.
    pub(crate) epochs: (u64, u64),
    /// The digest of the document's text.
    digest: u64,
}

impl PartialEq for StoredCib {
    fn eq(&self, other: &Self) -> bool {
        (self.cluster_id, self.term, self.version, &self.text)
            == (other.cluster_id, other.term, other.version, &other.text)
    }
}

impl Eq for StoredCib {}

/// The reason why the contents of a file can't be read as a [`StoredCib`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DamagedCib {
    /// The last line, which has the term and the digest, is missing. The file was truncated, or
    /// another program wrote it.
    #[error("the last line, which holds the digest, is missing")]
    MissingTrailer,
    /// The digest doesn't match.
    #[error("digest mismatch: the file is corrupt")]
    Digest,
    /// The file is intact, but another release has written it in this format.
    #[error("it has format {0}, and this release reads format {FORMAT}")]
    Format(String),
    /// The file is intact, but its content isn't a CIB that this release accepts.
    #[error("{0}")]
    Cib(Diagnostic),
}

/// The format of the stored text. A text that names no format has this first format too.
const FORMAT: &str = "1";

/// The configuration of a new cluster. Like `pcs cluster setup`, it sets a stickiness of 1, so that
/// a resource doesn't move merely because other resources do.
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
        cib.status = ringwright_scheduler::cib::Status::default();
        let text = text.trim_end();
        let primitives = PrimitiveIndex::new(&cib);
        Ok(Self {
            cluster_id: 0,
            term: 0,
            version: CibVersion::from_cib(&cib),
            text: text.into(),
            digest: fnv(text.as_bytes()),
            resource_kinds: Arc::new(ResourceKinds::new(&cib, &primitives)),
            primitives: Arc::new(primitives),
            frequent: FrequentOptions::new(&cib),
            cib: Arc::new(cib),
        })
    }

    /// Returns a copy of the configuration with this term and version.
    #[must_use]
    pub fn with_version(&self, term: u64, version: CibVersion) -> Self {
        Self {
            term,
            version,
            ..self.clone()
        }
    }

    /// Returns the same configuration with this cluster id.
    #[must_use]
    pub fn with_cluster_id(self, cluster_id: u64) -> Self {
        Self { cluster_id, ..self }
    }

    /// Returns the id of the cluster that this configuration belongs to. The id is chosen at the
    /// first change, or when a quorum first agrees on a file that was put in place by hand. It is 0
    /// before that.
    #[must_use]
    pub fn cluster_id(&self) -> u64 {
        self.cluster_id
    }

    /// Sequence number of the quorate ring whose members last agreed on this configuration; 0 if
    /// none did.
    #[must_use]
    pub fn term(&self) -> u64 {
        self.term
    }

    /// Returns the current version. The version that is written in [`Self::text`] may be older.
    #[must_use]
    pub fn version(&self) -> CibVersion {
        self.version
    }

    /// Returns the XML document as it was last submitted.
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

    /// Returns the parsed document, with the version that its text has.
    #[must_use]
    pub fn document(&self) -> &Cib {
        &self.cib
    }

    /// Returns which resources are leased, and whether there are services.
    pub(crate) fn resource_kinds(&self) -> &ResourceKinds {
        &self.resource_kinds
    }

    /// Returns a primitive. The id may be that of a clone instance.
    pub(crate) fn primitive(&self, id: &str) -> Option<&PrimitiveInfo> {
        self.primitives.get(id)
    }

    /// Returns true if `target-role` stops a primitive, also if it is inherited or a default.
    #[must_use]
    pub fn is_disabled(&self, id: &str) -> bool {
        self.primitive(id)
            .is_some_and(|primitive| primitive.is_stopped)
    }

    /// Returns a primitive's agent; `None` if there is no such primitive, or its agent has no valid
    /// name.
    pub(crate) fn agent_of(&self, id: &str) -> Option<&Agent> {
        self.primitive(id)?.agent.as_ref()
    }

    /// Returns true if the two configurations differ at most in their nodes, node attributes and
    /// cluster options.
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

    /// Returns the parsed values of frequently used cluster options.
    pub(crate) fn frequent(&self) -> &FrequentOptions {
        &self.frequent
    }

    /// Returns a cluster option's configured value.
    #[must_use]
    pub fn option(&self, name: &str) -> Option<&str> {
        self.cib.option(name)
    }

    /// Returns the effective value of a cluster option, which is its default if it isn't
    /// configured.
    pub(crate) fn setting(&self, name: &str) -> Setting<'_> {
        self.cib.setting(name)
    }

    /// Returns the text to write to disk: the document, followed by an XML comment with the term,
    /// the version, the cluster id, the format and a digest.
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
        if self.cluster_id != 0 {
            line = format!("{line}, history {:x}", self.cluster_id);
        }
        line = format!("{line}, format {FORMAT}");
        let digest = fnv(line.as_bytes());
        format!("{line}, digest {digest:016x} -->\n")
    }

    /// Reads the output of [`StoredCib::encode`]. `file` is the file's name in messages.
    ///
    /// # Errors
    ///
    /// Fails if the text was truncated or changed after it was encoded, or has another format.
    pub fn decode(file: &str, stored: &str) -> Result<Self, DamagedCib> {
        let (line, trailer) = stored
            .rsplit_once(", digest ")
            .ok_or(DamagedCib::MissingTrailer)?;
        let digest = trailer
            .strip_suffix(" -->\n")
            .ok_or(DamagedCib::MissingTrailer)?;
        if u64::from_str_radix(digest, 16) != Ok(fnv(line.as_bytes())) || digest.len() != 16 {
            return Err(DamagedCib::Digest);
        }
        let (line, format) = line
            .rsplit_once(", format ")
            .filter(|(_, format)| !format.contains('\n'))
            .unwrap_or((line, FORMAT));
        if format != FORMAT {
            return Err(DamagedCib::Format(format.into()));
        }
        let (text, facts) = line
            .rsplit_once("\n<!-- ringwright: ring ")
            .ok_or(DamagedCib::MissingTrailer)?;
        let facts = facts.split(", history ").next().unwrap_or(facts);
        let (term, version) = facts
            .split_once(", version ")
            .ok_or(DamagedCib::MissingTrailer)?;
        let term = u64::from_str_radix(term, 16).map_err(|_| DamagedCib::MissingTrailer)?;
        let mut numbers = version.split('.').map(|number| number.parse().ok());
        let mut number = || numbers.next().flatten().ok_or(DamagedCib::MissingTrailer);
        let version = CibVersion {
            admin_epoch: number()?,
            epoch: number()?,
            num_updates: number()?,
        };
        let config = Self::parse(file, text).map_err(DamagedCib::Cib)?;
        Ok(config
            .with_version(term, version)
            .with_cluster_id(Self::cluster_id_in(stored)))
    }

    /// Returns the [cluster id](StoredCib::cluster_id) in the output of [`StoredCib::encode`]
    /// without parsing the document, or 0 if there is none.
    #[must_use]
    pub fn cluster_id_in(stored: &str) -> u64 {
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
            .and_then(|digits| u64::from_str_radix(digits, 16).ok())
            .unwrap_or(0)
    }

    /// Returns the key by which configurations are ordered from oldest to newest. The digest only
    /// breaks ties.
    pub(crate) fn rank(&self) -> (u64, CibVersion, u64) {
        (self.term, self.version, self.digest)
    }

    /// Returns the mark that identifies this configuration in
    /// [`Input::Stored`](crate::Input::Stored).
    #[must_use]
    pub fn mark(&self) -> ConfigMark {
        ConfigMark {
            term: self.term,
            epochs: self.version.epochs(),
            digest: self.digest,
        }
    }

    /// Returns the same configuration after the quorate ring with sequence number `ring` has agreed
    /// on it. That number becomes the term. If ring numbers have restarted because all nodes lost
    /// their state, the term increases by one instead.
    pub(crate) fn agreed_on_ring(&self, ring: u64) -> Self {
        let next = self.term.saturating_add(1);
        let term = if ring < self.term { next } else { ring };
        // The cluster id comes from the digest, so that the same file, put on several nodes by
        // hand, gives the same id.
        let is_first = self.cluster_id == 0 && self.version.epochs() != (0, 0);
        let history = if is_first {
            self.digest >> 40 | 1
        } else {
            self.cluster_id
        };
        self.with_version(term, self.version)
            .with_cluster_id(history)
    }
}

impl From<StoredCib> for String {
    fn from(config: StoredCib) -> Self {
        config.encode()
    }
}

impl TryFrom<String> for StoredCib {
    type Error = DamagedCib;

    fn try_from(stored: String) -> Result<Self, DamagedCib> {
        Self::decode("the configuration", &stored)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config() -> StoredCib {
        let text = EMPTY.replace("epoch=\"0\" num", "epoch=\"12\" num");
        let config = StoredCib::parse("cib.xml", &text).unwrap();
        let version = config.version();
        config.with_version(0x1f, version).with_cluster_id(0xabc)
    }

    #[test]
    fn decode_detects_truncation_and_flipped_bits() {
        let stored = config().encode();
        assert_eq!(StoredCib::decode("cib.xml", &stored), Ok(config()));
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
        let cut_off = config();
        let version = CibVersion {
            epoch: 11,
            ..cut_off.version()
        };
        let agreed = cut_off.with_version(0x23, version);
        assert!(agreed.rank() > cut_off.rank());
        let higher = CibVersion {
            admin_epoch: 1,
            ..CibVersion::default()
        };
        assert!(cut_off.with_version(0x1f, higher).rank() > cut_off.rank());
    }

    #[test]
    fn highest_score_wins() {
        let sets = "<crm_config><cluster_property_set id=\"a\"><nvpair id=\"a1\" name=\"x\" value=\"1\"/>\
</cluster_property_set><cluster_property_set id=\"b\" score=\"5\"><nvpair id=\"b1\" name=\"x\" value=\"2\"/>\
</cluster_property_set></crm_config>";
        let text = EMPTY.replace("<crm_config/>", sets);
        let config = StoredCib::parse("cib.xml", &text).unwrap();
        assert_eq!((config.option("x"), config.option("y")), (Some("2"), None));
    }
}
