//! Helpers for the lint rules that compare a setting across the files of several nodes.
//!
//! A rule collects one [`FileValue`] per file and passes them to [`report_difference`], which
//! points to the odd one out.

use std::collections::BTreeMap;

use super::cluster::ClusterConfigs;
use super::rule::{Finding, Findings};
use crate::{Config, Node, Span};

/// The value that a setting has in one file.
#[derive(Clone, Debug)]
pub(super) struct FileValue {
    /// The index of the file.
    pub(super) file: usize,
    /// The location of the value, or of the section in which it is missing.
    pub(super) span: Span,
    /// The value as displayed and compared.
    pub(super) value: String,
}

/// Calls `answer` to extract a value from each file. A file for which it returns `None` is skipped.
pub(super) fn values<'a>(
    cluster: &'a ClusterConfigs,
    mut answer: impl FnMut(&'a Config) -> Option<(Span, String)>,
) -> Vec<FileValue> {
    let answers = cluster.configs().filter_map(|(file, config)| {
        let (span, value) = answer(config)?;
        Some(FileValue { file, span, value })
    });
    answers.collect()
}

/// Calls `answer` for every node of every file, and groups the values by the key that it returns,
/// such as the node id. If a key occurs twice in one file, only its first value counts.
pub(super) fn values_by_node<'a, K: Ord>(
    cluster: &'a ClusterConfigs,
    mut answer: impl FnMut(&'a Config, &'a Node) -> Option<(K, Span, String)>,
) -> BTreeMap<K, Vec<FileValue>> {
    let mut values: BTreeMap<K, Vec<FileValue>> = BTreeMap::new();
    for (file, config) in cluster.configs() {
        for node in &config.nodes {
            let Some((key, span, value)) = answer(config, node) else {
                continue;
            };
            let described = values.entry(key).or_default();
            if described.last().is_none_or(|last| last.file != file) {
                described.push(FileValue { file, span, value });
            }
        }
    }
    values
}

/// Collects the value of the key at `path` from each file. A file without the key has the value
/// "nothing".
pub(super) fn values_by_file(cluster: &ClusterConfigs, path: &str) -> Vec<FileValue> {
    values(cluster, |config| {
        let entry = config.cmap.get(path);
        let value = entry.map_or_else(|| "nothing".into(), |entry| entry.value.to_string());
        Some((config.span_of(path), value))
    })
}

/// Adds a finding if the values aren't all equal. Its main location is at the rarest value, which
/// is the most likely mistake, and it has one more location for each other value. `what` names the
/// setting in the message.
pub(super) fn report_difference<'f>(
    cluster: &ClusterConfigs,
    found: &'f mut Findings,
    what: &str,
    values: Vec<FileValue>,
) -> Option<&'f mut Finding> {
    let groups = group_equal_values(values);
    if groups.len() < 2 {
        return None;
    }
    let described: Vec<_> = groups
        .iter()
        .map(|values| format!("{} in {}", values[0].value, describe_files(cluster, values)))
        .collect();
    let odd = &groups[0][0];
    let finding = found.add_at(
        odd.file,
        odd.span,
        format!("{what} differs: {}", described.join(", ")),
    );
    finding.label(label(&groups[0]));
    for values in &groups[1..] {
        finding.label_at(values[0].file, values[0].span, label(values));
    }
    Some(finding)
}

/// Groups equal values, smallest group first. Among groups of equal size, the group that first
/// appears in a later file comes first.
fn group_equal_values(values: Vec<FileValue>) -> Vec<Vec<FileValue>> {
    let mut groups: Vec<Vec<FileValue>> = Vec::new();
    for entry in values {
        match groups
            .iter_mut()
            .find(|group| group[0].value == entry.value)
        {
            Some(group) => group.push(entry),
            None => groups.push(vec![entry]),
        }
    }
    groups.reverse();
    groups.sort_by_key(Vec::len);
    groups
}

fn label(values: &[FileValue]) -> String {
    let value = &values[0].value;
    match values.len() - 1 {
        0 => value.clone(),
        1 => format!("{value}, as in 1 other file"),
        more => format!("{value}, as in {more} other files"),
    }
}

/// Returns the names of the files with these values, or their number if there are more than two.
pub(super) fn describe_files(cluster: &ClusterConfigs, values: &[FileValue]) -> String {
    match values {
        [one] => cluster.file_name(one.file).to_owned(),
        [one, two] => format!(
            "{} and {}",
            cluster.file_name(one.file),
            cluster.file_name(two.file)
        ),
        many => format!("{} files", many.len()),
    }
}
