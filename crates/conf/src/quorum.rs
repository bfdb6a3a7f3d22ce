//! The typed settings of the section `quorum`.
//!
//! This module only translates keys into the options of `ringwright_totem`'s votequorum. Whether
//! the options are consistent is checked in `checks::quorum`.

use ringwright_totem::quorum::{Algorithm, DeviceOptions, Options, TwoNode};

use crate::{Cmap, Config};

/// The key of an option of corosync with which a node's clean exit lowers the expected votes.
pub(crate) const ALLOW_DOWNSCALE: &str = "quorum.allow_downscale";

/// The quorum provider: `quorum.provider`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Provider {
    /// `corosync_votequorum`
    Votequorum,
    /// `corosync_ykd`
    Ykd,
}

/// The section `quorum`. Use [`Config::quorum_options`] to get its options together with the votes
/// of the nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    /// The provider; `None` if the key is absent, in which case a node is always quorate.
    pub provider: Option<Provider>,
    /// The options for votequorum, with an empty list of nodes.
    pub(crate) options: Options,
}

impl Quorum {
    pub(crate) fn read(cmap: &Cmap) -> Self {
        let u8 = |key: &str| cmap.u8(&format!("quorum.{key}"));
        let u32 = |key: &str| cmap.u32(&format!("quorum.{key}"));
        let provider = match cmap.text("quorum.provider") {
            Some("corosync_votequorum") => Some(Provider::Votequorum),
            Some("corosync_ykd") => Some(Provider::Ykd),
            _ => None,
        };
        let device = cmap
            .text("quorum.device.model")
            .filter(|model| !model.is_empty())
            .map(|model| DeviceOptions {
                algorithm: match (model, cmap.text("quorum.device.net.algorithm")) {
                    ("net", None | Some("ffsplit")) => Algorithm::Ffsplit,
                    ("net", Some("lms")) => Algorithm::Lms,
                    _ => Algorithm::Other,
                },
                votes: u32("device.votes"),
                timeout: u32("device.timeout"),
                sync_timeout: u32("device.sync_timeout"),
            });
        let two_node_semantics = match cmap.text("quorum.two_node_semantics") {
            Some("corosync") => TwoNode::Corosync,
            _ => TwoNode::Strict,
        };
        let options = Options {
            nodes: Vec::new(),
            expected_votes: u32("expected_votes").unwrap_or(0),
            votes: u32("votes"),
            two_node: u8("two_node").unwrap_or(0),
            two_node_semantics,
            wait_for_all: u8("wait_for_all"),
            auto_tie_breaker: u8("auto_tie_breaker").unwrap_or(0),
            auto_tie_breaker_node: cmap.text("quorum.auto_tie_breaker_node").map(Into::into),
            last_man_standing: u8("last_man_standing").unwrap_or(0),
            last_man_standing_window: u32("last_man_standing_window"),
            device,
            counts_own_list: false,
            witnesses: Vec::new(),
        };
        Self { provider, options }
    }
}

impl Config {
    /// Returns the keys of the votequorum options that the file switches on and ringwright lacks.
    /// Both options can make two sides of a split quorate, so a node refuses to start with them.
    pub fn unsupported_quorum_keys(&self) -> impl Iterator<Item = &'static str> {
        let keys = [ALLOW_DOWNSCALE, "quorum.expected_votes_tracking"].into_iter();
        keys.filter(|key| self.cmap.u8(key).is_some_and(|value| value != 0))
    }

    /// Returns a line for each of these keys that tells a user what a simulation does with the key.
    pub fn simulation_notices(&self) -> impl Iterator<Item = String> {
        self.unsupported_quorum_keys().map(|key| {
            format!(
                "{}: {key} is ignored by the simulated corosync, and refused by ringwright",
                self.file
            )
        })
    }

    /// Returns the reason why this file forces patient failure detection (corosync's timeouts),
    /// whichever clients run on the node. Returns `None` if the file allows fast failure detection.
    #[must_use]
    pub fn patient_cause(&self) -> Option<ringwright_totem::ring::Cause> {
        use ringwright_totem::ring::{Cause, FailureDetection};
        let timing = &self.totem.timing;
        let needs_no_majority =
            self.quorum.provider.is_some() && !self.quorum_options().exclusivity().is_plain();
        let is_auto = timing.failure_detection() == FailureDetection::Auto;
        timing
            .patience()
            .or((is_auto && needs_no_majority).then_some(Cause::Quorum))
    }

    /// Returns the options for votequorum, including the nodes with their votes. Before
    /// [`Config::resolve`], nodes with unknown ids are missing.
    #[must_use]
    pub fn quorum_options(&self) -> Options {
        let nodes = self
            .nodes
            .iter()
            .filter_map(|node| Some((node.id?, node.votes)))
            .collect();
        Options {
            nodes,
            ..self.quorum.options.clone()
        }
    }
}
