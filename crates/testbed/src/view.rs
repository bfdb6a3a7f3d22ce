//! Parses the output of `corosync-quorumtool -s`, and of `ringwright quorum`, which has the same
//! format.
//!
//! `Lab` uses it to compare what the nodes of a mixed cluster believe.

/// A node's view of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct View {
    /// The id of the node's ring.
    pub ring_id: String,
    /// True if the node has quorum.
    pub quorate: bool,
    /// The expected votes.
    pub expected: u32,
    /// The highest expected votes of any member.
    pub highest: u32,
    /// The votes of all members.
    pub total: u32,
    /// The votes that are needed for quorum.
    pub quorum: u32,
    /// The flags, such as `Quorate` and `2Node`.
    pub flags: Vec<String>,
    /// The node ids of the members.
    pub members: Vec<usize>,
}

impl View {
    /// Returns `None` if the output is incomplete.
    pub fn parse(text: &str) -> Option<Self> {
        let field = |name: &str| {
            text.lines()
                .find_map(|line| line.strip_prefix(name))
                .map(str::trim)
        };
        let number = |name: &str| field(name)?.split_whitespace().next()?.parse().ok();
        let rows = text
            .lines()
            .skip_while(|line| !line.contains("Nodeid"))
            .skip(1);
        Some(Self {
            ring_id: field("Ring ID:")?.to_string(),
            quorate: field("Quorate:")? == "Yes",
            expected: number("Expected votes:")?,
            highest: number("Highest expected:")?,
            total: number("Total votes:")?,
            quorum: number("Quorum:")?,
            flags: field("Flags:")?
                .split_whitespace()
                .map(String::from)
                .collect(),
            members: rows
                .filter_map(|row| row.split_whitespace().next()?.parse().ok())
                .collect(),
        })
    }

    /// Returns true if two nodes are in the same ring and agree on it.
    pub fn agrees_with(&self, other: &Self) -> bool {
        (&self.ring_id, self.quorate, &self.members)
            == (&other.ring_id, other.quorate, &other.members)
            && (self.expected, self.total, self.quorum)
                == (other.expected, other.total, other.quorum)
    }
}
