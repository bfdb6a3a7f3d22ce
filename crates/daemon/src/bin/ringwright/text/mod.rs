//! Formats the output of commands: the daemon's answers and the resource configuration, as text or
//! XML.
//!
//! The functions only build strings, which the commands in `command` print. Where corosync, pcs or
//! Pacemaker has a tool for the same purpose, they imitate its output.

mod alert;
mod cluster;
mod cmap;
mod constraint;
mod definition;
mod difference;
mod links;
mod outline;
mod quorum;
mod rule;
mod status;
mod why;
mod xml;

pub(crate) use alert::alerts;
pub(crate) use cluster::{
    ClusterView, TIME, cluster, node_attributes, nodes, resources, summary, with_reasons,
};
pub(crate) use cmap::cmap;
pub(crate) use constraint::constraints;
pub(crate) use definition::{defaults, definitions};
pub(crate) use difference::difference;
pub(crate) use links::links;
pub(crate) use quorum::quorum;
pub(crate) use status::{members, status};
pub(crate) use why::reasons;
pub(crate) use xml::status_xml;
