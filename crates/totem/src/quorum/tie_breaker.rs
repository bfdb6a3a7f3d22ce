//! The option `auto_tie_breaker`: when a cluster splits into two halves with equal votes, the half
//! with the tie breaker node stays quorate.

use alloc::vec::Vec;

use crate::NodeId;

/// The node that breaks a tie. Numbers are those of the cmap key `runtime.votequorum.atb_type`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum TieBreaker {
    /// There is no tie breaker, so half of the votes are not enough (`atb_type` 0).
    #[default]
    Off,
    /// The node with the lowest id in the last membership that had a majority (`atb_type` 1).
    Lowest,
    /// The node with the highest id in the last membership that had a majority (`atb_type` 2).
    Highest,
    /// The first of these nodes that is present, unless an earlier node of the list was in the
    /// previous ring (`atb_type` 3).
    List(Vec<NodeId>),
}

impl TieBreaker {
    /// Parses `auto_tie_breaker_node`. Returns `None` if the text is neither `lowest` nor `highest`
    /// and does not start with an id.
    ///
    /// As in corosync, a list ends at the first item that is not a positive number, so `2,3` means
    /// node 2 only.
    pub(super) fn parse(text: &str) -> Option<Self> {
        match text {
            "lowest" => Some(Self::Lowest),
            "highest" => Some(Self::Highest),
            _ => match parse_ids(text) {
                list if list.is_empty() => None,
                list => Some(Self::List(list)),
            },
        }
    }

    pub(super) fn is_on(&self) -> bool {
        *self != Self::Off
    }

    /// Returns the value of `runtime.votequorum.atb_type`.
    pub fn code(&self) -> u32 {
        match self {
            Self::Off => 0,
            Self::Lowest => 1,
            Self::Highest => 2,
            Self::List(_) => 3,
        }
    }
}

/// Parses the integers at the start of `text` like C's `strtol`, up to the first that is missing or
/// zero.
fn parse_ids(mut text: &str) -> Vec<NodeId> {
    let mut ids = Vec::new();
    loop {
        text = text.trim_ascii_start();
        let sign = usize::from(text.starts_with(['+', '-']));
        let end = text[sign..]
            .find(|c: char| !c.is_ascii_digit())
            .map_or(text.len(), |n| sign + n);
        // Ids are signed 32-bit integers in corosync, so -3 is a valid id.
        let id = text[..end]
            .parse::<i64>()
            .map_or(0, |n| n.rem_euclid(1 << 32));
        match u32::try_from(id) {
            Ok(id) if id != 0 => ids.push(NodeId(id)),
            _ => return ids,
        }
        text = &text[end..];
    }
}

/// Returns the lowest and highest id of a membership, compared as signed numbers as in corosync.
pub(super) fn lowest_and_highest(
    members: impl Iterator<Item = NodeId>,
) -> Option<(NodeId, NodeId)> {
    let signed = |id: &NodeId| id.0.cast_signed();
    members.fold(None, |found, id| match found {
        None => Some((id, id)),
        Some((low, high)) => Some((
            core::cmp::min_by_key(low, id, signed),
            core::cmp::max_by_key(high, id, signed),
        )),
    })
}

/// Returns true if the ring `now` has the tie breaker node of `list`: it has a listed node, and no
/// node that is earlier in the list was in the previous ring, `before`.
pub(super) fn list_wins(list: &[NodeId], now: &[NodeId], before: &[NodeId]) -> bool {
    list.iter()
        .position(|id| now.contains(id))
        .is_some_and(|first| !list[..first].iter().any(|id| before.contains(id)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parse_matches_corosync() {
        let list = |ids: &[u32]| Some(TieBreaker::List(ids.iter().copied().map(NodeId).collect()));
        for (text, expected) in [
            ("lowest", Some(TieBreaker::Lowest)),
            ("highest", Some(TieBreaker::Highest)),
            ("3 1 2", list(&[3, 1, 2])),
            ("  7", list(&[7])),
            ("2,3", list(&[2])),
            ("4 0 5", list(&[4])),
            ("+4", list(&[4])),
            ("0", None),
            ("foo", None),
            ("Lowest", None),
            ("", None),
        ] {
            assert_eq!(TieBreaker::parse(text), expected, "{text:?}");
        }
    }

    #[test]
    fn list_wins_unless_an_earlier_entry_was_left_behind() {
        let n = |ids: &[u32]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();
        let list = n(&[3, 1]);
        assert!(list_wins(&list, &n(&[3, 4]), &n(&[1, 2, 3, 4])));
        assert!(!list_wins(&list, &n(&[1, 2]), &n(&[1, 2, 3, 4])));
        assert!(list_wins(&list, &n(&[1, 2]), &n(&[1, 2])));
        assert!(!list_wins(&list, &n(&[2, 4]), &n(&[1, 2, 4])));
    }

    #[test]
    fn ids_compare_as_signed() {
        let ids = [NodeId(5), NodeId(0x8000_0000), NodeId(1)];
        assert_eq!(
            lowest_and_highest(ids.into_iter()),
            Some((NodeId(0x8000_0000), NodeId(5)))
        );
    }
}
