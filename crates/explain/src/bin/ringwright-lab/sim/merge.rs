//! `ringwright sim merge`: combines the result files of a sweep that was run in parts.
//!
//! It refuses parts that are missing, duplicated or from different sweeps, because the totals would
//! be wrong.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use ringwright_conf::term::{Failure, Outcome};
use ringwright_run::bench::shard::Part as Shard;

use super::UNUSABLE;
use super::tally::{OutputOptions, Part};

/// Shows the results as if the sweep had run in one piece.
pub(crate) fn merge(files: &[PathBuf], output: &OutputOptions) -> Outcome {
    let mut parts: BTreeMap<u64, (&Path, Part)> = BTreeMap::new();
    for file in files {
        let part = Part::read(file)?;
        if let Some((other, first)) = parts.values().next()
            && let Some(why) = difference(first, &part)
        {
            return Err(refused(&format!(
                "{} and {}: {why}",
                other.display(),
                file.display()
            )));
        }
        let (index, of) = (part.shard.index, part.shard.of);
        if let Some((other, _)) = parts.insert(index, (file, part)) {
            let (other, file) = (other.display(), file.display());
            return Err(refused(&format!(
                "{other} and {file} are both part {index} of {of}"
            )));
        }
    }
    combine(parts)?.show(output)
}

/// Returns why two parts don't belong to the same sweep.
fn difference(one: &Part, other: &Part) -> Option<String> {
    let differ = |what: &str, one: &dyn std::fmt::Display, other: &dyn std::fmt::Display| {
        Some(format!("{what} differ: {one} and {other}"))
    };
    let (a, b) = (&one.subject, &other.subject);
    if one.ringwright != other.ringwright {
        return differ("versions", &one.ringwright, &other.ringwright);
    }
    if a.name != b.name {
        return differ("scenarios", &a.name, &b.name);
    }
    if a.implementation != b.implementation {
        return differ("implementations", &a.implementation, &b.implementation);
    }
    if a.engine != b.engine {
        return differ("engines", &a.engine, &b.engine);
    }
    if one.seeds != other.seeds {
        let range = |part: &Part| format!("{}..{}", part.seeds.start, part.seeds.end);
        return differ("seeds", &range(one), &range(other));
    }
    if one.counted_at != other.counted_at {
        return differ("times of counting", &one.counted_at, &other.counted_at);
    }
    if one.shard.of != other.shard.of {
        return differ("numbers of parts", &one.shard.of, &other.shard.of);
    }
    // Ignore the command, because it contains file names, which may differ between machines.
    let mut same = b.clone();
    same.command.clone_from(&a.command);
    (*a != same).then(|| format!("options or files differ:\n  {}\n  {}", a.command, b.command))
}

/// Adds up the parts, after checking that all are present and that each ran all its seeds.
fn combine(parts: BTreeMap<u64, (&Path, Part)>) -> Result<Part, Failure> {
    let mut all = parts.into_values();
    let (path, mut whole) = all.next().ok_or_else(|| refused("no file was given"))?;
    let of = whole.shard.of;
    let mut present = vec![(path, whole.shard, whole.summary.runs)];
    for (path, part) in all {
        present.push((path, part.shard, part.summary.runs));
        whole.summary.merge(part.summary);
    }
    let missing: Vec<String> = (1..=of)
        .filter(|index| present.iter().all(|(_, shard, _)| shard.index != *index))
        .map(|index| index.to_string())
        .take(20)
        .collect();
    if !missing.is_empty() {
        let missing = missing.join(", ");
        return Err(refused(&format!("missing of {of} parts: {missing}")));
    }
    for (path, shard, runs) in present {
        let seeds = shard.seeds(&whole.seeds);
        if runs != seeds.end - seeds.start {
            let path = path.display();
            return Err(refused(&format!(
                "{path}: {runs} runs, but seeds {}..{}",
                seeds.start, seeds.end
            )));
        }
    }
    whole.shard = Shard::WHOLE;
    Ok(whole)
}

fn refused(why: &str) -> Failure {
    Failure::with_status(UNUSABLE, format!("cannot merge: {why}"))
}
