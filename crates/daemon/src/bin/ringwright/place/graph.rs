//! Names the steps of a plan for the outputs of `ringwright place`: in plain words, and in the
//! notation of Pacemaker's tools (`label`).

use ringwright_scheduler::Step;

/// Returns the action, the resource and the node.
pub(super) fn step_cells(step: &Step) -> [String; 3] {
    let task = match (&step.fence, step.interval_ms) {
        (Some(how), _) => format!("fence ({how})"),
        (None, 0) if step.task == "monitor" => "probe".into(),
        (None, 0) => step.task.clone(),
        (None, ms) if ms % 1000 == 0 => format!("{} every {} s", step.task, ms / 1000),
        (None, ms) => format!("{} every {ms} ms", step.task),
    };
    let name = step
        .resource
        .as_ref()
        .map_or_else(String::new, ToString::to_string);
    let node = step
        .node
        .as_ref()
        .map_or_else(String::new, ToString::to_string);
    [task, name, node]
}

/// Returns the action, the resource and the node as one text.
pub(super) fn name(step: &Step) -> String {
    let parts = step_cells(step);
    let parts: Vec<&str> = parts
        .iter()
        .map(|part| &**part)
        .filter(|part| !part.is_empty())
        .collect();
    parts.join(" ")
}

pub(super) mod label {
    //! Names in the format of Pacemaker's tools.

    use ringwright_scheduler::{ScoreEntry, Step};

    /// Formats a step: `RSC_TASK_INTERVAL NODE`, `stonith-HOW NODE`, `do_shutdown NODE`.
    pub(in crate::place) fn step(step: &Step) -> String {
        let key = match &step.fence {
            Some(how) => format!("stonith-{how}"),
            None if step.resource.is_none() && !step.task.is_empty() && !step.pseudo => {
                step.task.clone()
            }
            None => step.key.clone(),
        };
        match &step.node {
            Some(node) => format!("{key} {node}"),
            None => key,
        }
    }

    /// Formats a score: `STEP: RSC allocation score on NODE: SCORE`.
    pub(in crate::place) fn score(entry: &ScoreEntry) -> String {
        let score = number(entry.score);
        format!(
            "{}: {} allocation score on {}: {score}",
            entry.step, entry.resource, entry.node
        )
    }

    /// Formats a score, as `INFINITY` or `-INFINITY` at the limits.
    pub(in crate::place) fn number(score: i32) -> String {
        ringwright_scheduler::cib::score::text(score)
    }
}
