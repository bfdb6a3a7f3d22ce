//! The option `--shard`, which divides the seeds of a sweep among several machines.
//!
//! The user either names the part, or lets it be derived from the environment variables of a Slurm
//! job array or a Kubernetes Indexed Job.

use std::ops::Range;

use ringwright_conf::term::Failure;
use serde::{Deserialize, Serialize};

/// One of several equal parts of a sweep.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    /// The part's number, counting from 1.
    pub index: u64,
    /// The total number of parts.
    pub of: u64,
}

/// The value of the option `--shard`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shard {
    /// `I/N`: part I of N.
    Given(Part),
    /// `auto` or `auto/N`: the part follows from the task's id in a job array. Without N, the
    /// number of parts is the size of the array.
    Auto(Option<u64>),
}

impl Part {
    /// The whole sweep.
    pub const WHOLE: Self = Self { index: 1, of: 1 };

    fn new(index: u64, of: u64) -> Result<Self, String> {
        if of == 0 || !(1..=of).contains(&index) {
            return Err(format!(
                "no part {index} of {of}: parts are numbered from 1"
            ));
        }
        Ok(Self { index, of })
    }

    /// Returns the seeds of this part. The parts are contiguous, and their lengths differ by at
    /// most one.
    pub fn seeds(self, all: &Range<u64>) -> Range<u64> {
        let end = |index: u64| {
            let length = u128::from(all.end - all.start);
            let part = length * u128::from(index) / u128::from(self.of);
            all.start + u64::try_from(part).unwrap_or(u64::MAX)
        };
        end(self.index - 1)..end(self.index)
    }
}

impl Shard {
    pub fn parse(text: &str) -> Result<Self, String> {
        let number = |text: &str| {
            text.parse::<u64>()
                .map_err(|_| "not I/N, auto or auto/N".to_owned())
        };
        match text.split_once('/') {
            None if text == "auto" => Ok(Self::Auto(None)),
            Some(("auto", of)) => Part::new(1, number(of)?).map(|part| Self::Auto(Some(part.of))),
            Some((index, of)) => Part::new(number(index)?, number(of)?).map(Self::Given),
            None => Err("not I/N, auto or auto/N".into()),
        }
    }

    /// Returns the part; `auto` uses the variables of the job array.
    pub fn resolve(self, variable: impl Fn(&str) -> Option<String>) -> Result<Part, Failure> {
        let of = match self {
            Self::Given(part) => return Ok(part),
            Self::Auto(of) => of,
        };
        let read = |name: &str| match variable(name) {
            None => Ok(None),
            Some(text) => text.trim().parse::<u64>().map(Some).map_err(|_| {
                Failure::new(format!("--shard auto: {name} is `{text}`, not a number"))
            }),
        };
        match (read("SLURM_ARRAY_TASK_ID")?, read("JOB_COMPLETION_INDEX")?) {
            (Some(_), Some(_)) => Err(Failure::new(
                "--shard auto: SLURM_ARRAY_TASK_ID and JOB_COMPLETION_INDEX are both set; use I/N",
            )),
            (Some(id), None) => slurm(id, of, read),
            (None, Some(index)) => part_from_kubernetes(index, of),
            (None, None) => Err(Failure::new(
                "--shard auto: neither SLURM_ARRAY_TASK_ID nor JOB_COMPLETION_INDEX is set, so this isn't a job array",
            )),
        }
    }
}

/// A Slurm job array, as its environment variables describe it. If some tasks are resubmitted, the
/// variables describe only those.
struct SlurmArray {
    /// This task's id.
    id: u64,
    /// The lowest task id.
    first: u64,
    /// The highest task id.
    last: u64,
    /// The distance between successive ids.
    step: u64,
    /// The number of tasks.
    count: u64,
}

fn slurm(
    id: u64,
    of: Option<u64>,
    read: impl Fn(&str) -> Result<Option<u64>, Failure>,
) -> Result<Part, Failure> {
    let array = SlurmArray {
        id,
        first: read("SLURM_ARRAY_TASK_MIN")?.unwrap_or(id),
        last: read("SLURM_ARRAY_TASK_MAX")?.unwrap_or(id),
        step: read("SLURM_ARRAY_TASK_STEP")?.unwrap_or(1).max(1),
        count: read("SLURM_ARRAY_TASK_COUNT")?.unwrap_or(1),
    };
    let part = of.map_or_else(
        || array.part_of_complete_array(),
        |of| array.part_by_task_id(of),
    );
    part.map_err(|why| Failure::new(format!("--shard auto: {why}")))
}

impl SlurmArray {
    /// Returns the part for `auto/N`, which is the task's id. If any id of the array is out of
    /// range, every task fails, so that none runs the wrong part.
    fn part_by_task_id(&self, of: u64) -> Result<Part, String> {
        let Self { first, last, .. } = self;
        if *first == 0 || *last > of {
            return Err(format!(
                "auto/{of} takes a task's id as its part, 1 to {of}, but these ids are {first} to {last}; use I/N"
            ));
        }
        Part::new(self.id, of)
    }

    /// Returns the part for `auto`, which needs a complete array. An array that starts in the
    /// middle or has a single task probably repeats part of a larger one, and would run all seeds
    /// instead of only its share.
    fn part_of_complete_array(&self) -> Result<Part, String> {
        let Self { first, count, .. } = self;
        if *first > 1 || *count == 1 {
            return Err(format!(
                "an array of {count} from id {first} on may repeat tasks of a larger one, of unknown size; use auto/N if its ids start at 1, otherwise I/N"
            ));
        }
        let (offset, length) = (self.id.abs_diff(*first), self.last.abs_diff(*first));
        if offset % self.step != 0 || length / self.step + 1 != *count {
            return Err(format!(
                "the ids of the array are not evenly spaced from {first} on; use I/N"
            ));
        }
        Part::new(offset / self.step + 1, *count)
    }
}

/// Kubernetes counts from 0 and doesn't provide the number of completions.
fn part_from_kubernetes(index: u64, of: Option<u64>) -> Result<Part, Failure> {
    let of =
        of.ok_or("an Indexed Job does not say how many completions it has; use auto/N".to_owned());
    let part = of.and_then(|of| Part::new(index.saturating_add(1), of));
    part.map_err(|why| Failure::new(format!("--shard auto: {why}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolve(shard: &str, variables: &[(&str, &str)]) -> Result<(u64, u64), String> {
        let find = |name: &str| {
            let found = variables.iter().find(|(known, _)| *known == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        let shard = Shard::parse(shard)?;
        let part = shard
            .resolve(find)
            .map_err(|failure| format!("{failure:?}"))?;
        Ok((part.index, part.of))
    }

    #[test]
    fn parts_count_from_one() {
        assert_eq!(resolve("2/3", &[]), Ok((2, 3)));
        for wrong in ["0/3", "4/3", "1/0", "x/2", "1", "auto/0"] {
            assert!(resolve(wrong, &[]).is_err(), "{wrong}");
        }
    }

    #[test]
    fn parts_cover_all_seeds_once() {
        for (seeds, of) in [(0..10, 3), (5..8, 7), (0..u64::MAX, 5)] {
            let mut next = seeds.start;
            for index in 1..=of {
                let part = Part { index, of }.seeds(&seeds);
                assert_eq!(part.start, next);
                next = part.end;
            }
            assert_eq!(next, seeds.end);
        }
    }

    /// Resolves a shard in a Slurm array: id, minimum, maximum, step, count.
    fn slurm(shard: &str, array: [&str; 5]) -> Result<(u64, u64), String> {
        let names =
            ["ID", "MIN", "MAX", "STEP", "COUNT"].map(|of| format!("SLURM_ARRAY_TASK_{of}"));
        let variables: Vec<_> = names.iter().map(String::as_str).zip(array).collect();
        resolve(shard, &variables)
    }

    #[test]
    fn complete_array_determines_number_of_parts() {
        assert_eq!(slurm("auto", ["1", "1", "16", "1", "16"]), Ok((1, 16)));
        assert_eq!(slurm("auto", ["0", "0", "3", "1", "4"]), Ok((1, 4)));
        assert_eq!(slurm("auto", ["7", "1", "7", "2", "4"]), Ok((4, 4)));
        let uneven = slurm("auto", ["7", "1", "7", "1", "3"]).unwrap_err();
        assert!(uneven.contains("evenly"), "--array=1,3,7: {uneven}");
    }

    #[test]
    fn repeated_tasks_need_number_of_parts() {
        for again in [
            ["5", "5", "5", "1", "1"],
            ["1", "1", "1", "1", "1"],
            ["5", "5", "6", "1", "2"],
        ] {
            let why = slurm("auto", again).unwrap_err();
            assert!(why.contains("use auto/N"), "{why}");
        }
        assert_eq!(slurm("auto/16", ["5", "5", "5", "1", "1"]), Ok((5, 16)));
        assert_eq!(slurm("auto/16", ["9", "3", "9", "1", "2"]), Ok((9, 16)));
        assert_eq!(slurm("auto/16", ["16", "1", "16", "1", "16"]), Ok((16, 16)));
        for [first, last] in [["0", "15"], ["1", "17"]] {
            let why = slurm("auto/16", ["3", first, last, "1", "16"]).unwrap_err();
            assert!(why.contains("1 to 16"), "{why}");
        }
    }

    #[test]
    fn kubernetes_needs_number_of_parts() {
        let index = [("JOB_COMPLETION_INDEX", "3")];
        assert_eq!(resolve("auto/4", &index), Ok((4, 4)));
        assert!(resolve("auto", &index).unwrap_err().contains("use auto/N"));
        assert!(resolve("auto/3", &index).is_err());
        assert!(
            resolve("auto", &[])
                .unwrap_err()
                .contains("isn't a job array")
        );
        assert!(resolve("auto/4", &[("JOB_COMPLETION_INDEX", "x")]).is_err());
    }
}
