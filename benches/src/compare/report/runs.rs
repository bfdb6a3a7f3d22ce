//! Filters and groups the runs of the comparison, for the tables and charts of its report.

use std::collections::BTreeMap;

use ringwright_run::bench::convergence::Summary;

use crate::compare::plan::{Job, ProtocolInfo, Results, Run};

/// A selection of the runs.
#[derive(Clone)]
pub(super) struct Runs<'a> {
    /// All protocols of the report, so that each has the same place and colour everywhere.
    pub(super) protocols: &'a [ProtocolInfo],
    /// The selected runs.
    runs: Vec<&'a Run>,
}

impl<'a> Runs<'a> {
    pub(super) fn new(results: &'a Results) -> Self {
        Self {
            protocols: &results.protocols,
            runs: results.runs.iter().collect(),
        }
    }

    pub(super) fn filter(&self, is_wanted: impl Fn(&Job) -> bool) -> Self {
        let runs = self.runs.iter().copied().filter(|run| is_wanted(&run.job));
        Self {
            protocols: self.protocols,
            runs: runs.collect(),
        }
    }

    /// Groups the runs by a key, in the order of the keys.
    pub(super) fn group_by<K: Ord>(&self, key: impl Fn(&Job) -> K) -> Vec<(K, Self)> {
        let mut groups: BTreeMap<K, Vec<&Run>> = BTreeMap::new();
        for run in &self.runs {
            groups.entry(key(&run.job)).or_default().push(run);
        }
        let protocols = self.protocols;
        groups
            .into_iter()
            .map(|(key, runs)| (key, Self { protocols, runs }))
            .collect()
    }

    /// Returns the runs of one protocol.
    pub(super) fn of_protocol(&self, protocol: &ProtocolInfo) -> Self {
        self.filter(|job| job.protocol == protocol.name)
    }

    /// Returns the statistics of the runs; `None` if there are none.
    pub(super) fn summary(&self) -> Option<Summary> {
        Summary::new(self.runs.iter().map(|run| run.measurement))
    }

    /// Returns the statistics of each protocol that has runs.
    pub(super) fn by_protocol(&self) -> Vec<(&'a ProtocolInfo, Summary)> {
        let summary = |protocol| Some((protocol, self.of_protocol(protocol).summary()?));
        self.protocols.iter().filter_map(summary).collect()
    }

    /// Returns the names of all protocols, for the legend of a chart.
    pub(super) fn names(&self) -> Vec<String> {
        self.protocols.iter().map(ProtocolInfo::label).collect()
    }
}
