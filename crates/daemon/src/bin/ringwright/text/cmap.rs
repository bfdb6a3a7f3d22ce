//! Formats the keys of the configuration map for `ringwright cmap`, in the layout of
//! `corosync-cmapctl`.

use ringwright_daemon::control::report::CmapEntry;

/// Formats a key.
pub(crate) fn cmap(key: &CmapEntry) -> String {
    let CmapEntry { path, kind, value } = key;
    format!("{path} ({kind}) = {value}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_formatted_like_corosync() {
        let key = |name: &str, kind: &str, value: &str| {
            cmap(&CmapEntry {
                path: format!("runtime.members.1.{name}"),
                kind: kind.into(),
                value: value.into(),
            })
        };
        let listing = [
            key("config_version", "u64", "0"),
            key("ip", "str", "r(0) ip(192.168.56.2) "),
            key("join_count", "u32", "1"),
            key("status", "str", "joined"),
        ];
        assert_eq!(
            listing,
            [
                "runtime.members.1.config_version (u64) = 0",
                "runtime.members.1.ip (str) = r(0) ip(192.168.56.2) ",
                "runtime.members.1.join_count (u32) = 1",
                "runtime.members.1.status (str) = joined",
            ]
        );
    }
}
