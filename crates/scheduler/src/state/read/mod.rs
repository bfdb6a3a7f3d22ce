//! Builds the [`State`].
//!
//! `ConfigReader` creates the nodes and resources. `StatusReader` then determines the state of each
//! node, finds the resource of each history, and has `Replay` apply the history's entries.

mod bundle;
mod config;
mod container;
mod history;
mod membership;
mod meta;
mod migration;
mod named;
mod nodes;
mod on_fail;
mod remote;
mod running;

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::action::Actions;
use super::cluster::Cluster;
use super::config::Config;
use super::scores::Scores;
use super::status::Status;
use crate::arena::Arena;
use crate::cib::value::is_true;
use crate::cib::{Cib, NvSet, Resource, Text, primitive};
use crate::error::UnsupportedFeatures;
use crate::options::Options;
use crate::release::Release;
use config::ConfigReader;
use nodes::StatusReader;

/// The result of stage 1. The [module's documentation](super) describes its parts.
pub(crate) struct State<'a> {
    pub(crate) cluster: Cluster<'a>,
    pub(crate) status: Status,
    pub(crate) scores: Scores,
    pub(crate) actions: Actions,
}

/// Reads the configuration and the status section.
pub(crate) fn read<'a>(cib: &'a Cib, options: &Options) -> Result<State<'a>, UnsupportedFeatures> {
    let features = unsupported_features(cib, options.release(cib));
    if features.is_empty() {
        Ok(read_unchecked(cib, options))
    } else {
        Err(UnsupportedFeatures { features })
    }
}

/// Like [`read`], but leaves out what isn't supported instead of refusing it.
pub(crate) fn read_unchecked<'a>(cib: &'a Cib, options: &Options) -> State<'a> {
    let mut state = read_configuration(cib, options, None);
    let State {
        cluster,
        status,
        scores,
        actions,
    } = &mut state;
    if options.scores {
        scores.start_recording(cluster);
    }
    StatusReader::new(cluster, status, scores, actions).read();
    state
}

/// Reads only the configuration. If `date_result` is set, every date expression of a node or
/// resource has that result.
pub(crate) fn read_configuration<'a>(
    cib: &'a Cib,
    options: &Options,
    date_result: Option<bool>,
) -> State<'a> {
    let (release, now) = (options.release(cib), options.time(cib));
    let config = Config::read(cib, release, now);
    let mut tags: BTreeMap<Text, Vec<Text>> = BTreeMap::new();
    for tag in &cib.tags {
        let members = tags.entry(Text::from(tag.attrs.id())).or_default();
        members.extend(tag.members.iter().cloned());
    }
    let mut cluster = Cluster {
        cib,
        now,
        date_result,
        release,
        has_fence_device: config.have_watchdog || is_true(cib.attrs.get("have-watchdog")),
        has_unfencing: config.fencing && names_unfencing(cib),
        has_remote_nodes: false,
        config,
        nodes: Arena::default(),
        sorted_nodes: Vec::new(),
        nodes_by_id: BTreeMap::new(),
        nodes_by_name: BTreeMap::new(),
        resources: Arena::default(),
        top_level: Vec::new(),
        resources_by_id: BTreeMap::new(),
        anonymous_instances: BTreeMap::new(),
        tags,
        histories: Vec::new(),
    };
    let (mut status, mut scores) = (Status::default(), Scores::default());
    let mut reader = ConfigReader {
        cluster: &mut cluster,
        status: &mut status,
        scores: &mut scores,
    };
    reader.read();
    State {
        cluster,
        status,
        scores,
        actions: Actions::default(),
    }
}

fn unsupported_features(cib: &Cib, release: Release) -> Vec<String> {
    let mut features = Vec::new();
    let schema = cib.attrs.get("validate-with");
    if release.upgrades_to_schema_4() && matches!(schema, None | Some("pacemaker-next")) {
        features.push("a configuration without a released schema".to_string());
    }
    for resource in &cib.resources {
        if let Resource::Bundle(bundle) = resource
            && !config::is_dropped(cib, release, resource)
        {
            features.extend(bundle::unsupported_feature(bundle));
        }
    }
    features
}

/// Returns true if any resource provides or requires unfencing. All resources then require it by
/// default, wherever they are defined.
fn names_unfencing(cib: &Cib) -> bool {
    let names_it = |set: &NvSet| {
        set.get("provides") == Some("unfencing") || set.get("requires") == Some("unfencing")
    };
    let primitives = primitive::primitives(cib);
    let sets = primitives
        .iter()
        .flat_map(|(_, sets)| sets)
        .copied()
        .flatten();
    sets.chain(&cib.rsc_defaults).any(names_it)
}
