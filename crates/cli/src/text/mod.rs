//! Formats the output of commands. These are pure functions of the daemon's answers.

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
    Cluster, TIME, cluster, explained, node_attributes, nodes, resources, summary,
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
