//! Rewrites a command line in the style of pcs so that clap can parse it. `main` calls this first.
//!
//! pcs takes its options anywhere, and scripts such as Ansible's put them before the command's
//! name, followed by `--`. clap wants them after the name. A few commands of pcs also have another
//! name here.

use std::ffi::OsString;

use clap::CommandFactory;

use super::Cli;

/// Options of pcs whose value may be the next word.
const WITH_VALUE: [&str; 6] = [
    "-f",
    "--file",
    "--control",
    "--group",
    "--before",
    "--after",
];

/// Commands that only read this host's agents, and so have no use for a file.
const WITHOUT_FILE: [&str; 4] = [
    "resource agents",
    "resource describe",
    "stonith describe",
    "stonith list",
];

/// Commands of pcs that have another name here: pcs's name, and ours.
const SYNONYMS: [(&str, &str); 8] = [
    ("cluster standby", "node standby"),
    ("cluster status", "status"),
    ("cluster unstandby", "node unstandby"),
    ("property defaults", "property config --defaults"),
    ("quorum expected-votes", "quorum expected"),
    ("quorum status", "quorum"),
    ("resource safe-disable", "resource disable --safe"),
    ("stonith cleanup", "resource cleanup"),
];

/// Returns the words after the program's name, with the options that precede or interrupt the
/// command's name moved behind it.
pub(crate) fn reorder_options(words: Vec<OsString>) -> Vec<OsString> {
    let text = |word: &OsString| word.to_string_lossy().into_owned();
    let mut words = std::collections::VecDeque::from(words);
    let (mut options, mut path, mut has_ended) =
        (Vec::<Vec<OsString>>::new(), Vec::<String>::new(), false);
    let root = Cli::command();
    let mut command = &root;
    while let Some(word) = words
        .front()
        .map(text)
        .filter(|_| command.has_subcommands())
    {
        let named = [path.join(" "), word.clone()].join(" ");
        if let Some((_, ours)) = SYNONYMS.iter().find(|(theirs, _)| *theirs == named) {
            // Put our words in place of pcs's, and parse them from the root again.
            words.pop_front();
            ours.rsplit(' ')
                .for_each(|word| words.push_front(word.into()));
            (command, path) = (&root, Vec::new());
        } else if let Some(inner) = command.find_subcommand(&word) {
            words.pop_front();
            path.push(word);
            command = inner;
        } else if word == "--" && !has_ended {
            words.pop_front();
            has_ended = true;
        } else if word.starts_with('-') && !has_ended {
            let count = 1 + usize::from(WITH_VALUE.contains(&&*word));
            options.push(words.drain(..count.min(words.len())).collect());
        } else {
            break;
        }
    }
    // Scripts pass `--force` to every command, so it is dropped for a command that doesn't have it.
    let takes_force = command
        .get_arguments()
        .any(|it| it.get_long() == Some("force"));
    let takes_file = !WITHOUT_FILE.contains(&&*path.join(" "));
    options.retain(|option| {
        (option[0] != "--force" || takes_force) && (option[0] != "-f" || takes_file)
    });
    if path.first().is_some_and(|name| name == "constraint") {
        // The words of a constraint may begin with a hyphen even without `--`.
        words.retain(|word| word != "--");
    } else if has_ended
        && words.iter().any(|word| text(word).starts_with('-'))
        && !words.contains(&"--".into())
    {
        // Put the `--` back, so that clap doesn't take the remaining words for options.
        words.push_front("--".into());
    }
    let path = path.into_iter().map(OsString::from);
    path.chain(options.into_iter().flatten())
        .chain(words)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_move_behind_the_command() {
        for (theirs, ours) in [
            (
                "-f x --force -- resource create a b",
                "resource create -f x --force a b",
            ),
            (
                "resource --group list create a b",
                "resource create --group list a b",
            ),
            (
                "-f x --force -- resource enable a",
                "resource enable -f x a",
            ),
            (
                "-f x constraint colocation add a with b -- -5",
                "constraint colocation -f x add a with b -5",
            ),
            (
                "-f x -- node attribute n1 -a=1",
                "node attribute -f x -- n1 -a=1",
            ),
            ("-f x cluster standby n1", "node standby -f x n1"),
            (
                "-f x resource describe IPaddr2",
                "resource describe IPaddr2",
            ),
            ("status --wait-members 3", "status --wait-members 3"),
            ("node -c file --name n1", "node -c file --name n1"),
            ("explain -v -- -log", "explain -v -- -log"),
            ("--help", "--help"),
        ] {
            let words = reorder_options(theirs.split(' ').map(OsString::from).collect());
            assert_eq!(words.join(" ".as_ref()), ours);
        }
    }
}
