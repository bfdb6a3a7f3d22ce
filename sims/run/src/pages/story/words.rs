//! The wording for a node's state, its view of the membership, and its software.
//!
//! It is kept in one place so that the terminal output, the figures and the pages agree.

use ringwright_step::timeline::{Lane, Span, State, View};
use ringwright_step::{Implementation, Timeline};

/// States by their names in the style sheet, with descriptions.
pub const STATES: &[(&str, &str)] = &[
    ("off", "no daemon runs"),
    ("loading", "loads"),
    ("waiting", "waits for its address"),
    ("gather", "gather: looks for members"),
    ("commit", "commit: a ring is agreed on"),
    ("recovery", "recovery: old messages are exchanged"),
    ("operational", "operational: messages are ordered"),
    ("paused", "its process is paused"),
    ("send-only", "send-only: receives nothing"),
    ("dead", "dead: aborted, exited or killed"),
];

/// Returns a short name for a state.
pub fn state(state: &State) -> String {
    let word = match state {
        State::Off => "off",
        State::Loading => "loading",
        State::Waiting => "waits for its address",
        State::Gather => "gather",
        State::Commit => "commit",
        State::Recovery => "recovery",
        State::Operational => "operational",
        State::Paused => "paused",
        State::SendOnly => "send-only",
        State::Dead { how } => return format!("dead: {how}"),
    };
    word.into()
}

/// Returns true if the tools on a node show members and quorum.
pub fn shows_membership(span: &Span) -> bool {
    let runs = !matches!(
        span.state,
        State::Off | State::Loading | State::Waiting | State::Dead { .. }
    );
    runs && !span.members.is_empty()
}

/// Describes what the tools of a node show: `members 2, 3; no quorum`.
pub fn view(view: &View) -> String {
    match view {
        View::Off => "off".into(),
        View::Dead => "dead".into(),
        View::Waits => "waits for its address".into(),
        View::Members(members, _) if members.is_empty() => "no ring yet".into(),
        View::Members(members, is_quorate) => {
            let members: Vec<String> = members.iter().map(ToString::to_string).collect();
            let quorum = if *is_quorate { "quorate" } else { "no quorum" };
            format!("members {}; {quorum}", members.join(", "))
        }
    }
}

/// Formats members as `{1,2,3}`.
pub fn set(members: &[u32]) -> String {
    let members: Vec<String> = members.iter().map(ToString::to_string).collect();
    format!("{{{}}}", members.join(","))
}

/// Shortens three or more consecutive numbers in views: `{1,2,3,5}` becomes `{1-3,5}`.
pub fn abbreviate_ranges(views: &str) -> String {
    let mut is_inside = false;
    let parts = views.split_inclusive(['{', '}']).map(|part| {
        let was_inside = std::mem::replace(&mut is_inside, part.ends_with('{'));
        match part.strip_suffix('}') {
            Some(members) if was_inside => runs(members) + "}",
            _ => part.to_owned(),
        }
    });
    parts.collect()
}

fn runs(members: &str) -> String {
    let numbers: Vec<u32> = members.split(',').flat_map(str::parse).collect();
    let runs = numbers.chunk_by(|one, next| one.checked_add(1) == Some(*next));
    let runs = runs.map(|run| match run {
        [first, _, .., last] => format!("{first}-{last}"),
        few => few.iter().map(u32::to_string).collect::<Vec<_>>().join(","),
    });
    runs.collect::<Vec<_>>().join(",")
}

/// Returns `corosync 2.4.3` or `ringwright`.
pub fn software(lane: &Lane) -> String {
    implementation(lane.implementation)
}

/// Returns what the machines of a run have, such as `corosync 3.1.7 and ringwright`.
pub fn software_of(timeline: &Timeline) -> String {
    let mut all: Vec<_> = timeline.lanes.iter().map(software).collect();
    all.sort();
    all.dedup();
    all.join(" and ")
}

/// Returns `corosync 2.4.3` or `ringwright`.
pub fn implementation(implementation: Implementation) -> String {
    match implementation {
        Implementation::Ringwright => "ringwright".into(),
        corosync => format!("corosync {corosync}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consecutive_members_become_ranges() {
        for (long, short) in [
            ("{1,2,3,4,6,7,16} quorate", "{1-4,6,7,16} quorate"),
            ("{1} {2,3}", "{1} {2,3}"),
            ("{} {7,8,9}", "{} {7-9}"),
        ] {
            assert_eq!(abbreviate_ranges(long), short);
        }
    }
}
