//! [`Role`], the state of a resource on a node. The scheduler compares a resource's current role
//! with its next one to derive the actions.

/// The state of a resource on a node. Roles are ordered from `Unknown` to `Promoted`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// The role is unknown.
    #[default]
    Unknown,
    /// Not running.
    Stopped,
    /// Running.
    Started,
    /// An instance of a promotable clone that is running, but not promoted.
    Unpromoted,
    /// An instance of a promotable clone that is promoted.
    Promoted,
}

impl Role {
    /// Returns the current name of the role.
    pub fn name(self) -> &'static str {
        match self {
            Self::Unknown => "Unknown",
            Self::Stopped => "Stopped",
            Self::Started => "Started",
            Self::Unpromoted => "Unpromoted",
            Self::Promoted => "Promoted",
        }
    }

    /// Parses current and old names, ignoring case.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        const NAMES: [(&str, Role); 6] = [
            ("Stopped", Role::Stopped),
            ("Started", Role::Started),
            ("Unpromoted", Role::Unpromoted),
            ("Slave", Role::Unpromoted),
            ("Promoted", Role::Promoted),
            ("Master", Role::Promoted),
        ];
        NAMES
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(text))
            .map(|(_, role)| *role)
    }
}
