//! `ringwright resource utilization`: sets and shows how much of a node's capacity, such as memory,
//! a resource needs.
//!
//! `ringwright node attribute` and `node utilization` also use [`show`] to print their values.

use std::io::Write;

use clap::Args;
use ringwright_conf::term::Failure;
use ringwright_scheduler::cib::NvSet;
use ringwright_scheduler::cib::edit::{find, pairs, resource};

use crate::configuration::Configuration;

#[derive(Debug, Args)]
pub(super) struct Utilization {
    /// Id of the resource; by default all resources are shown
    resource: Option<String>,
    /// Amounts to set; NAME= removes an amount; without any, the current amounts are shown
    #[arg(value_name = "NAME=NUMBER")]
    pairs: Vec<String>,
    // Where the configuration is: in the running cluster, or in a file.
    #[command(flatten)]
    configuration: Configuration,
}

impl Utilization {
    pub(super) fn run(&self) -> Result<(), Failure> {
        let wanted = self.resource.as_deref();
        if let Some(id) = wanted.filter(|_| !self.pairs.is_empty()) {
            let pairs = pairs::amounts(&self.pairs)?;
            return self
                .configuration
                .change(|cib| resource::set_utilization(cib, id, &pairs));
        }
        let cib = self.configuration.read()?;
        wanted.map_or(Ok(()), |id| resource::check_exists(&cib, id))?;
        let all = find::primitives(&cib).into_iter();
        let all = all.map(|it| (it.attrs.id(), &*it.utilization));
        show("Resource Utilization", all, wanted, None)
    }
}

/// Prints values like pcs: a line for each node or resource in `owners` that has any. `wanted`
/// selects one owner, and `name` one value.
pub(super) fn show<'a>(
    title: &str,
    owners: impl Iterator<Item = (&'a str, &'a [NvSet])>,
    wanted: Option<&str>,
    name: Option<&str>,
) -> Result<(), Failure> {
    let mut out = anstream::stdout().lock();
    writeln!(out, "{title}:")?;
    for (owner, sets) in owners.filter(|(owner, _)| wanted.is_none_or(|it| it == *owner)) {
        let pairs = sets.iter().flat_map(|set| &set.pairs);
        let pairs = pairs.filter_map(|pair| Some((pair.get("name")?, pair.get("value")?)));
        let pairs = pairs.filter(|(pair, _)| name.is_none_or(|name| name == *pair));
        let values: Vec<String> = pairs
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        if !values.is_empty() {
            writeln!(out, " {owner}: {}", values.join(" "))?;
        }
    }
    Ok(())
}
