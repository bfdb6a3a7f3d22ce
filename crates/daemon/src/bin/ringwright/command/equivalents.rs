//! Hints for users who type a command of pcs or crmsh that `ringwright` doesn't have.
//!
//! `main` looks the command line up here before clap parses it, and prints the equivalent command
//! as the error.

/// The hint for the `resource debug-*` commands of pcs.
const DEBUG: &str =
    "the last lines of a failed agent are in `ringwright status`, and the daemon's log has all";

/// The words of a pcs or crmsh command, and its equivalent or a hint.
const EQUIVALENTS: [(&str, &str); 81] = [
    (
        "acl",
        "only root and the daemon's user may change a cluster",
    ),
    ("booth", "only Pacemaker supports tickets: `pcs booth`"),
    ("cib commit", "`ringwright cib load`"),
    ("cib new", "`ringwright cib show > FILE`, then -f FILE"),
    (
        "cluster add",
        "add the node to every corosync.conf, then `ringwright reload`",
    ),
    (
        "cluster auth",
        "nodes authenticate by a shared key: `ringwright keygen`",
    ),
    ("cluster corosync", "`cat /etc/corosync/corosync.conf`"),
    ("cluster destroy", "`systemctl disable --now ringwright`"),
    ("cluster disable", "`systemctl disable ringwright`"),
    (
        "cluster edit",
        "`ringwright cib show > FILE`, then `ringwright cib replace FILE`",
    ),
    ("cluster enable", "`systemctl enable ringwright`"),
    ("cluster health", "`ringwright status`"),
    ("cluster kill", "`systemctl kill ringwright`"),
    (
        "cluster node",
        "change the nodelist in every corosync.conf, then `ringwright reload`",
    ),
    ("cluster reload", "`ringwright reload`"),
    (
        "cluster remove",
        "remove the node from every corosync.conf, then `ringwright reload`",
    ),
    ("cluster restart", "`systemctl restart ringwright`"),
    (
        "cluster setup",
        "write /etc/corosync/corosync.conf, then `ringwright check --local` and `ringwright keygen`",
    ),
    ("cluster start", "`systemctl start ringwright`"),
    ("cluster stop", "`systemctl stop ringwright`"),
    ("cluster verify", "`ringwright place FILE`"),
    (
        "config backup",
        "`ringwright cib show --configuration > FILE`",
    ),
    (
        "config checkpoint",
        "cib.previous.xml in the state directory is the configuration before the last change",
    ),
    ("config restore", "`ringwright cib replace FILE`"),
    ("configure alert", "`ringwright alert create`"),
    ("configure clone", "`ringwright resource clone`"),
    (
        "configure colocation",
        "`ringwright constraint colocation add`",
    ),
    (
        "configure delete",
        "`ringwright resource delete`, or `ringwright constraint delete`",
    ),
    (
        "configure edit",
        "`ringwright cib show --crm > FILE`, then `ringwright cib load FILE`",
    ),
    (
        "configure fencing_topology",
        "`ringwright stonith level add`",
    ),
    ("configure group", "`ringwright resource group add`"),
    ("configure load", "`ringwright cib load`"),
    ("configure location", "`ringwright constraint location`"),
    ("configure ms", "`ringwright resource promotable`"),
    ("configure op_defaults", "`ringwright resource op defaults`"),
    ("configure order", "`ringwright constraint order`"),
    ("configure primitive", "`ringwright resource create`"),
    ("configure property", "`ringwright property set`"),
    ("configure rsc_defaults", "`ringwright resource defaults`"),
    ("configure rsc_ticket", "`ringwright constraint ticket add`"),
    ("configure save", "`ringwright cib show --crm > FILE`"),
    ("configure show", "`ringwright cib show --crm`"),
    ("configure tag", "`ringwright tag create`"),
    ("configure verify", "`ringwright place FILE`"),
    ("crm_attribute", "`ringwright node attribute`"),
    ("crm_mon", "`ringwright status`"),
    ("crm_resource", "`ringwright resource`"),
    ("crm_simulate", "`ringwright place FILE`"),
    ("cibadmin", "`ringwright cib`"),
    (
        "node clearstate",
        "`ringwright stonith confirm`, but only if the node is certainly off: otherwise two nodes may write to the same data",
    ),
    (
        "node delete",
        "remove the node from every corosync.conf, then `ringwright reload`",
    ),
    ("node fence", "`ringwright stonith fence`"),
    ("node online", "`ringwright node unstandby`"),
    ("node ready", "`ringwright node unmaintenance`"),
    ("node show", "`ringwright status`"),
    (
        "host",
        "nodes authenticate by a shared key: `ringwright keygen`",
    ),
    (
        "pcsd",
        "there is no such daemon: every node takes all commands",
    ),
    ("qdevice", "`ringwright quorum`"),
    ("quorum config", "`ringwright cmap quorum`"),
    (
        "quorum device",
        "change `quorum { device }` in every corosync.conf, then `ringwright reload`",
    ),
    ("quorum unblock", "`ringwright quorum cancel-wait-for-all`"),
    (
        "resource bundle",
        "only Pacemaker supports bundles: `pcs resource bundle`",
    ),
    ("resource constraints", "`ringwright constraint ref`"),
    ("resource debug-demote", DEBUG),
    ("resource debug-monitor", DEBUG),
    ("resource debug-promote", DEBUG),
    ("resource debug-start", DEBUG),
    ("resource debug-stop", DEBUG),
    (
        "resource demote",
        "`ringwright resource meta ID target-role=Unpromoted`",
    ),
    ("resource migrate", "`ringwright resource move`"),
    ("resource param", "`ringwright resource update`"),
    (
        "resource promote",
        "`ringwright resource meta ID target-role=Promoted`",
    ),
    ("resource providers", "`ringwright resource agents`"),
    ("resource relations", "`ringwright constraint ref`"),
    ("resource relocate", "`ringwright resource move`"),
    ("resource standards", "`ringwright resource agents`"),
    ("resource start", "`ringwright resource enable`"),
    ("resource stop", "`ringwright resource disable`"),
    ("resource unmigrate", "`ringwright resource clear`"),
    ("resource unmove", "`ringwright resource clear`"),
    (
        "stonith sbd",
        "sbd is not needed: set resources.watchdog_device in corosync.conf, then `ringwright property set stonith-watchdog-timeout=30s`",
    ),
];

/// Words and options of pcs that a ringwright command lacks: the command, the word, and what to do
/// instead.
const OPTIONS: [(&str, &str, &str); 6] = [
    (
        "resource config",
        "--output-format",
        "`ringwright cib show --crm` prints text that `cib load` reads",
    ),
    (
        "resource failcount",
        "reset",
        "use `ringwright resource cleanup`",
    ),
    (
        "resource move",
        "--strict",
        "`ringwright place --why ID --node NODE` shows what keeps it away",
    ),
    (
        "stonith fence",
        "--off",
        "use `ringwright property set stonith-action=off` first",
    ),
    (
        "stonith history",
        "cleanup",
        "a failed fencing is tried again by itself; `ringwright status` shows why it fails",
    ),
    (
        "stonith history",
        "update",
        "all members have the same history",
    ),
];

/// Returns an error message with the equivalent command, if `words` are a known command of pcs or
/// crmsh that doesn't exist here.
pub(crate) fn equivalent(words: &[String]) -> Option<String> {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let (shell, words) = match &words[..] {
        [shell @ ("pcs" | "crm"), words @ ..] => (Some(shell), words),
        words => (None, words),
    };
    let line = words.get(..2).unwrap_or(words).join(" ");
    let has = |option: &str| {
        words
            .iter()
            .skip(2)
            .any(|word| word.split('=').next() == Some(option))
    };
    if let Some((_, option, here)) = OPTIONS
        .iter()
        .find(|(known, option, _)| *known == line && has(option))
    {
        return Some(format!("`ringwright {line}` has no `{option}`: {here}"));
    }
    let is_it = |known: &str| known == line || words.first() == Some(&known);
    let found = EQUIVALENTS.iter().find(|(known, _)| is_it(known));
    match (found, shell) {
        (Some((known, here)), _) if here.starts_with('`') => {
            Some(format!("`{known}` is not a ringwright command; use {here}"))
        }
        (Some((known, here)), _) => Some(format!("`{known}` is not a ringwright command: {here}")),
        (None, Some(shell)) => Some(format!("use `ringwright {line} …` without `{shell}`")),
        (None, None) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn pcs_and_crmsh_commands_lead_to_ours() {
        let equivalent =
            |line: &str| equivalent(&line.split(' ').map(str::to_owned).collect::<Vec<_>>());
        for (line, here) in [
            (
                "resource migrate web n2",
                "`resource migrate` is not a ringwright command; use `ringwright resource move`",
            ),
            (
                "crm resource stop web",
                "`resource stop` is not a ringwright command; use `ringwright resource disable`",
            ),
            (
                "resource failcount reset web",
                "`ringwright resource failcount` has no `reset`: use `ringwright resource cleanup`",
            ),
            (
                "pcs resource enable web",
                "use `ringwright resource enable …` without `pcs`",
            ),
        ] {
            assert_eq!(equivalent(line).as_deref(), Some(here));
        }
        assert_eq!(equivalent("resource move web n2"), None);
    }

    #[test]
    fn no_ringwright_term_is_shadowed() {
        let ours = super::super::Cli::command();
        for (line, _) in EQUIVALENTS {
            let mut words = line.split(' ');
            let first = words.next().and_then(|word| ours.find_subcommand(word));
            let found = match words.next() {
                Some(word) => first.and_then(|command| command.find_subcommand(word)),
                None => first,
            };
            assert!(found.is_none(), "{line}");
        }
    }
}
