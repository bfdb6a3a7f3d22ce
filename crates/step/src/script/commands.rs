//! The syntax of every script command. The parser looks up command names here and quotes the usage
//! in its errors, and `ringwright sim commands` prints the whole table.

/// The syntax of a command.
#[derive(Debug, PartialEq, Eq)]
pub struct CommandSyntax {
    /// The name and arguments: capitals are placeholders, and parts in brackets are optional.
    pub usage: &'static str,
    /// A description of its effect.
    pub description: &'static str,
    /// An example line.
    pub example: &'static str,
}

impl CommandSyntax {
    /// Returns the command's name.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.usage.split(' ').next().unwrap_or_default()
    }

    /// Returns the syntax of a command.
    pub(super) fn find(name: &str) -> Option<&'static Self> {
        COMMANDS.iter().find(|syntax| syntax.name() == name)
    }
}

const fn command(
    usage: &'static str,
    description: &'static str,
    example: &'static str,
) -> CommandSyntax {
    CommandSyntax {
        usage,
        description,
        example,
    }
}

/// All commands. NODE is a number, NODES are numbers separated by commas, TIME is a duration such
/// as `10s`, `250ms` or `50us`.
pub const COMMANDS: [CommandSyntax; 30] = [
    command(
        "start NODE [kept|lost]",
        "the daemon starts, with its stored ring sequence or without",
        "0s start 1",
    ),
    command("stop NODE", "the daemon leaves gracefully", "10s stop 1"),
    command(
        "restart NODE",
        "the daemon leaves gracefully and starts again",
        "10s restart 1",
    ),
    command("crash NODE", "the daemon is killed", "10s crash 1"),
    command(
        "crash-at-store NODE durable|lost",
        "the daemon is killed the next time it stores its ring sequence: just after that, or just before",
        "10s crash-at-store 1 lost",
    ),
    command(
        "pause NODE",
        "the daemon's process is paused",
        "10s pause 1",
    ),
    command(
        "stall NODE",
        "the whole machine stands still: it answers no ping, and its packets wait",
        "10s stall 1",
    ),
    command(
        "resume NODE",
        "the daemon's process, or the machine, is resumed",
        "15s resume 1",
    ),
    command(
        "when NODE gather|commit|recovery|operational COMMAND...",
        "applies another command the next time the node enters that phase",
        "10s when 1 recovery crash 2",
    ),
    command(
        "cut NODES >|<> NODES",
        "all datagrams are lost, in one direction or both",
        "10s cut 1 <> 2,3",
    ),
    command(
        "mend NODES >|<> NODES",
        "all datagrams arrive again",
        "20s mend 1 <> 2,3",
    ),
    command(
        "link NODES >|<> NODES [cut] [loss=SHARE] [duplicate=SHARE] [reorder=SHARE] \
        [delay=TIME] [jitter=TIME] [late=TIME] [late-len=BYTES] [len=BYTES] [rate=KBIT] [queue=TIME] \
        [shared=sender|receiver] [ping-loss=SHARE] [only=LINK]",
        "sets the properties of a path; a SHARE is in permille or in percent: loss=200 is loss=20%; \
        datagrams of `late-len` and more always come `late`; `only` selects one of several networks, as with links of knet",
        "10s link 1 > 2 loss=20% delay=5ms",
    ),
    command(
        "heal",
        "all paths are perfect again, and pending `when`, `lose` and `crash-at-store` commands are cancelled",
        "20s heal",
    ),
    command(
        "lose COUNT KIND to NODE",
        "the next frames of a kind are lost: token, mcast, mergedetect, join, commit or holdcancel",
        "10s lose 2 token to 1",
    ),
    command(
        "down NODE",
        "the machine's interface goes down",
        "10s down 1",
    ),
    command(
        "flush NODE",
        "the machine's interface loses its addresses",
        "10s flush 1",
    ),
    command(
        "up NODE",
        "the machine's interface is up with its addresses",
        "20s up 1",
    ),
    command(
        "twin NODE on|off",
        "another machine also has the node's address, or no longer has it",
        "10s twin 1 on",
    ),
    command(
        "forget NODES",
        "the neighbour tables (ARP) of these machines are flushed",
        "10s forget 2,3",
    ),
    command(
        "disk NODE TIME",
        "the machine's disk takes up to this long to store a ring sequence",
        "10s disk 1 2s",
    ),
    command(
        "install NODE PROGRAM",
        "replaces the daemon with corosync-3.1.7, another version or ringwright, which takes effect at the next start",
        "10s install 1 corosync-3.1.7",
    ),
    command(
        "key NODE NUMBER",
        "replaces the key file, which takes effect at the next start",
        "10s key 1 2",
    ),
    command(
        "file NODE NAME",
        "replaces corosync.conf, which takes effect at the next reload or start",
        "10s file 1 other.conf",
    ),
    command(
        "reload NODE",
        "all members of the node's ring reload their corosync.conf",
        "10s reload 1",
    ),
    command(
        "qdevice NODE cut|mend|kill|start|pause|resume",
        "the machine's link to the quorum device's server is cut or mended, or its corosync-qdevice is killed, started, paused or resumed",
        "10s qdevice 1 cut",
    ),
    command(
        "qnetd kill|start",
        "the quorum device's server is killed, or started",
        "10s qnetd kill",
    ),
    command(
        "inject NODE HEX",
        "the node receives a datagram that no node sent",
        "10s inject 1 00ff",
    ),
    command(
        "join NODE:PID GROUP",
        "a process joins a group",
        "5s join 1:1 red",
    ),
    command(
        "quit NODE:PID GROUP",
        "a process leaves a group",
        "9s quit 1:1 red",
    ),
    command(
        "send NODE:PID GROUP BYTES",
        "a process sends a message of this length",
        "6s send 1:1 red 200",
    ),
];

#[cfg(test)]
mod tests {
    use super::super::text;
    use super::*;

    #[test]
    fn every_example_is_valid() {
        for syntax in &COMMANDS {
            let script = text::parse(syntax.example).expect(syntax.example);
            let name = syntax.example.split(' ').nth(1);
            assert_eq!(name, Some(syntax.name()), "{script:?}");
        }
    }
}
