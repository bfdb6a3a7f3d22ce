//! Removes keys and passwords from what the nodes have sent.
//!
//! The script only sends a salted digest of the key file. But corosync.conf may contain the key,
//! and a log may quote the parameters of a fence device. This module removes the values that a
//! configuration marks as secret, and recognises further secrets by the text before them. It
//! removes rather too much than too little.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::Regex;

/// Replaces a secret.
pub(crate) const PLACEHOLDER: &str = "(removed)";

/// A secret of fewer bytes is only removed where it is a whole word.
const DISTINCTIVE_BYTES: usize = 6;

/// Matches the names of secrets. `token` alone isn't among them, because that is corosync's
/// timeout, and `authkey` is the key's file.
const NAMES: &str = r"(?:pass(?:wd|word|phrase|\b)|pwd|secret|credential|community|psk|(?:api|access|private|priv|app)[_-]?(?:key|token)|auth[_-](?:key|token))";

/// Matches text that a secret follows.
static BEFORE_SECRET: LazyLock<Regex> = LazyLock::new(|| {
    let forms = [
        // `password=x`, `"password": "x"` and `password (str) = x`.
        format!(r#"{NAMES}[\w-]*(?:\[[\w.-]+)?["'\]]*\s*(?:\(str\) =|[=:])"#),
        // `--password x`.
format!(r"--[\w-]*{NAMES}[\w-]*\s"),
// The options of fence agents and their tools, and what a verbose agent sends to its device.
r"\b(?:ipmitool|sshpass|snmp\w+|curl|mysql\w*|fence_\w+)\b.*?(?:\s-[a-z]|\bDEBUG:|\bSent:|\bExecuting:|\bRunning command:)".to_owned(),
// The command lines of other programs, as systemd, the kernel, its audit log, sudo and QEMU's guest
// agent report them.
r"\bsystemd(?:\[\d+\])?: (?:Start(?:ed|ing)|Stopp(?:ed|ing)|Finished|Failed to start) (?:\S+ - )?(?:\[systemd-run\] )?.?/\S+\s".to_owned(),
r"\bcommand line(?: parameters|:)|\b(?:proctitle|cmdline|cmd|command|argc|args)=|\bguest-exec called:".to_owned(),
        // The key in corosync.conf and in cmap, and the commands of a quorum device's heuristics,
        // which may have any secret in them.
        r"^[\s#]*(?:\S+\.)?(?:key|exec_\S*)\s*:|\b(?:totem\.key|heuristics\.exec_\S*) \(\w+\) ="
            .to_owned(),
        r"authorization:|\btoken=".to_owned(),
    ];
    Regex::new(&format!("(?i){}", forms.join("|"))).expect("a valid expression")
});

/// Matches an XML element with an attribute that names a secret. The value may come before that
/// attribute, so the whole element goes.
static ELEMENT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(&format!(r#"(?i)<[^<>]*(?:name|id)=\\?["'][\w-]*{NAMES}"#))
        .expect("a valid expression")
});

/// Matches the user and the password in a URL.
static IN_URL: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"://[^/\s:@]*:(\S*)@").expect("a valid expression"));

/// The values that the nodes' configurations mark as secret, the longest first, since a secret may
/// contain another secret.
#[derive(Default)]
pub(crate) struct Secrets(BTreeSet<(Reverse<usize>, String)>);

impl Secrets {
    /// Adds a secret, in the spellings that XML, a URL and a shell give it.
    pub(crate) fn add(&mut self, value: &str) {
        // These are the values of switches such as `use_password`.
        if value.len() < 3 || ["true", "false", "yes", "off", "none"].contains(&value) {
            return;
        }
        let in_xml = value
            .replace('&', "&amp;")
            .replace('<', "&lt;")
            .replace('>', "&gt;")
            .replace('"', "&quot;");
        let encoded = |byte: u8| {
            if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
                char::from(byte).to_string()
            } else {
                format!("%{byte:02X}")
            }
        };
        let spellings = [
            value.to_owned(),
            in_xml,
            value.bytes().map(encoded).collect(),
            value.replace('\'', r"'\''"),
            value.replace('\'', r#"'"'"'"#),
        ];
        self.0.extend(spellings.map(|it| (Reverse(it.len()), it)));
    }

    /// Adds a setting's value if the setting is named like a secret, and the password if the value
    /// has a URL.
    pub(crate) fn add_setting(&mut self, name: &str, value: &str) {
        static NAME: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(&format!(r"(?i){NAMES}|^(?:totem\.)?key$|token$"))
                .expect("a valid expression")
        });
        // corosync's `token` is a time.
        if NAME.is_match(name) && !(name.ends_with("token") && value.parse::<u32>().is_ok()) {
            self.add(value);
        }
        if let Some(found) = IN_URL.captures(value) {
            self.add(&found[1]);
        }
    }

    /// Returns a text without these secrets, and without what [`removed`] recognises.
    pub(crate) fn remove_from(&self, text: &str) -> String {
        removed(&self.replace_values(text))
    }

    /// Replaces each of these secrets in a text.
    pub(crate) fn replace_values(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, (_, secret)| {
            let (mut kept, mut from) = (String::new(), 0);
            for (start, _) in text.match_indices(secret) {
                let end = start + secret.len();
                let is_word = !text[..start].ends_with(char::is_alphanumeric)
                    && !text[end..].starts_with(char::is_alphanumeric);
                if is_word || secret.len() >= DISTINCTIVE_BYTES {
                    kept.extend([&text[from..start], PLACEHOLDER]);
                    from = end;
                }
            }
            kept + &text[from..]
        })
    }
}

/// Returns a text without its secrets and control characters. Each line is cut off where its first
/// secret begins.
pub(crate) fn removed(text: &str) -> String {
    let mut kept = String::with_capacity(text.len());
    for line in text.lines() {
        let line = line.replace(|it: char| it.is_control() && it != '\t', " ");
        let line = IN_URL.replace_all(&line, "://(removed)@");
        let starts = [
            BEFORE_SECRET.find(&line).map(|it| it.end()),
            ELEMENT.find(&line).map(|it| it.start()),
        ];
        match starts.into_iter().flatten().min() {
            Some(start) => kept.extend([line[..start].trim_end(), " ", PLACEHOLDER]),
            None => kept.push_str(&line),
        }
        kept.push('\n');
    }
    kept
}

/// Returns a corosync.conf without its secrets. A key is replaced by a text that is long enough, so
/// that the file stays valid.
pub(crate) fn removed_from_config(text: &str) -> String {
    static KEY: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(?m)^(\s*(?:totem\.)?key\s*:).*").expect("a valid expression")
    });
    // A comment is free text, in which a password can be written in any way.
    static COMMENT: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(&format!(r"(?im)^([ \t]*#).*{NAMES}.*")).expect("a valid expression")
    });
    let text = removed(&COMMENT.replace_all(text, format!("$1 {PLACEHOLDER}")));
    KEY.replace_all(&text, format!("$1 {PLACEHOLDER:.<128}"))
        .into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_removed() {
        for line in [
            "totem.key (str) = hunter2",
            "quorum.device.heuristics.exec_web (str) = /usr/bin/curl -u admin:hunter2 web",
            r#"++ <nvpair id="fence-ip-passwd" name="passwd" value="hunter2"/>"#,
            r#"<nvpair value="hunter2" name="ipmi_password"/>"#,
            "+ /cib/nvpair[@id='fence-password']:  @value=hunter2",
            "notice: parameters: ip=192.0.2.1 login=admin Passwd=hunter2 lanplus=1",
            r#"{"api_key": "hunter2"}"#,
            "Executing: /usr/bin/ipmitool -H 192.0.2.1 -U admin -P hunter2 chassis power off",
            "fence_apc --ip 192.0.2.1 --password hunter2",
            "mirror https://admin:hunter2@web/file",
            "db_pass=hunter2",
            "token=hunter2",
            "notice: Setting db_password[n1]: (unset) -> hunter2",
            "warning: fence_apc_snmp[9] stderr: [ DEBUG: snmpwalk -v '3' -X 'hunter2' ]",
            "warning: fence_apc[9] stderr: [ Sent: hunter2 ]",
            "n1 systemd[1]: Started run-u7.service - /usr/bin/backup -k hunter2.",
            "n1 kernel: Command line: ro netroot=iscsi:me:hunter2@san",
            r#"n1 qemu-ga[4]: info: guest-exec called: "/bin/login hunter2""#,
            "PWD: hunter2",
            "totem.key: hunter2",
            "Authorization: Bearer hunter2",
        ] {
            assert!(!removed(line).contains("hunter2"), "{}", removed(line));
        }
        let file = "totem {\n  key: hunter2\n  # the BMC's password is hunter2\n  #key: hunter2\n}\nexec_a: check hunter2\n";
        let kept = removed_from_config(file);
        assert!(
            !kept.contains("hunter2") && kept.lines().count() == 6,
            "{kept}"
        );
    }

    #[test]
    fn evidence_is_kept() {
        let text = "token: 3000\nkeyfile: /etc/corosync/authkey\ncluster_name: secrets\n\
                    Mar 04 10:00:14 secret1 corosync[9]: [KNET  ] nsscrypto: Digest does not match. Check crypto key and configuration.\n\
                    [MAIN  ] Could not open /etc/corosync/authkey: No such file or directory\n";
        assert_eq!(removed(text), text);
    }
}
