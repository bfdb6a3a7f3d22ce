//! **Internal to ringwright: any release may change it.**
//!
//! Parser for corosync.conf that accepts and rejects the same files as corosync 3.1.7, except for
//! ringwright's own keys. Every diagnostic has a location.
//!
//! Three layers that can be used independently:
//! - [`Document`]: the file as lines with sections, keys and locations; lossless.
//! - [`Cmap`]: the flat map of typed values that the daemon uses.
//! - [`Config`]: the typed configuration with defaults, as needed to start a node.
//!
//! ```
//! let text = "\
//! totem {
//!   version: 2
//!   transport: knet
//!   crypto_cipher: aes256
//!   crypto_hash: sha256
//!   tokn: 5000
//! }
//! nodelist {
//!   node {
//!     nodeid: 1
//!     ring0_addr: 192.168.56.2
//!   }
//!   node {
//!     nodeid: 2
//!     ring0_addr: 192.168.56.3
//!   }
//! }
//! ";
//! let parsed = ringwright_conf::parse("corosync.conf", text);
//! let findings: Vec<_> = parsed.diagnostics.iter().map(ToString::to_string).collect();
//! assert_eq!(
//!     findings,
//!     ["corosync.conf:6:3: warning: unknown key `totem.tokn` (did you mean `totem.token`?)"]
//! );
//!
//! let config = parsed.accepted().expect("a warning does not keep a node from starting");
//! assert_eq!(config.nodes.len(), 2);
//! let links = config.links();
//! assert_eq!((links[0].port, links[0].ping_timeout.as_millis()), (5405, 1500));
//! ```
//!
//! [`Config::knet`] returns everything that a node needs to speak knet except the [`Key`], which
//! the caller must read.
//!
//! Some keys are specific to ringwright; corosync accepts and ignores them.
//! `totem.failure_detection` chooses how soon a silent node counts as failed, see
//! [`ringwright_totem::ring::FailureDetection`]. `totem.detect_*` tune fast detection, see
//! [`ringwright_totem::ring::timing::Detection`]. `quorum.two_node_semantics: strict` (the default)
//! applies `two_node` to clusters of exactly two nodes, as documented in votequorum(5). `corosync`
//! applies it to any partition of at most two nodes, as corosync 3.1.7 does.
//!
//! The parser checks whether a node would start. [`lint`] finds what can stop or split the cluster.
//!
//! Parsing does no lookups. Left to check when starting a node: key files and log files that cannot
//! be opened, unknown names in `uidgid`, names in the nodelist without an address
//! ([`Config::resolve`]), and a host that is not in the nodelist ([`Config::local_node`]).
//! `mcastaddr` must be an address; a name that resolves to one is rejected.
//!
//! The daemon uses this crate to read its configuration, and `ringwright check` uses it to report
//! problems before a node starts.

#![warn(clippy::missing_errors_doc)]

mod address;
mod checks;
mod cmap;
mod config;
mod crypto;
mod diagnostic;
mod document;
mod ignored;
mod knet;
mod line;
#[doc(hidden)]
pub mod lint;
mod local;
mod logging;
mod lookalike;
mod nodelist;
mod quorum;
mod reload;
mod scheduling;
mod schema;
pub mod settings;
mod span;
mod store;
#[cfg(feature = "term")]
#[expect(
    clippy::missing_errors_doc,
    reason = "a `Failure` is a message for the user"
)]
pub mod term;
mod totem;
mod unknown;
mod value;
mod version;
mod watchdog;
mod words;

pub use address::network;
pub use checks::QUORUM_CONFLICT;
pub use cmap::{Cmap, Entry};
pub use config::{Config, InvalidConfig, Parsed, parse};
pub use crypto::{Cipher, Crypto, Hash, Key, KeySource, KeyTooShort};
pub use diagnostic::{Diagnostic, Severity};
pub use document::{Document, Line, LineKind};
pub use knet::{Compression, Knet, Link};
pub use logging::{Debug, Logging, Subsystem, Timestamp};
pub use nodelist::Node;
pub use quorum::{Provider, Quorum};
pub use ringwright_totem::cmap::Value;
pub use scheduling::Scheduling;
pub use schema::is_section;
pub use span::Span;
pub use totem::{Interface, IpVersion, Totem, Transport};
pub use version::CorosyncVersion;
pub use words::{CompressionModel, LinkMode, LinkProtocol};

/// Runs the README's examples as tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
