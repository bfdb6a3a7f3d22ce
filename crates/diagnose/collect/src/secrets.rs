//! Removes keys and passwords from what the nodes have sent.
//!
//! The script only sends a salted digest of the key file, and doesn't read Pacemaker's configuration. But corosync.conf may contain the
//! key, and a log may quote the parameters of a fence device. This module recognises such values by the names next to them, and removes
//! rather too much than too little.

use std::sync::LazyLock;

use regex::Regex;

/// Replaces a secret.
const PLACEHOLDER: &str = "(removed)";

/// Matches the names of secrets. `token` alone isn't among them, because that is corosync's timeout, and `authkey` is the key's file.
const NAMES: &str = r"(?:pass(?:wd|word|phrase|\b)|pwd|secret|credential|community|psk|(?:api|access|private|priv|app)[_-]?(?:key|token)|auth[_-](?:key|token))";

/// Matches text that a secret follows.
static BEFORE_SECRET: LazyLock<Regex> = LazyLock::new(|| {
    let forms = [
        // `password=x`, `"password": "x"` and `password (str) = x`.
        format!(r#"{NAMES}[\w-]*["'\]]*\s*(?:\(str\) =|[=:])"#),
        // `--password x`, and the options with which ipmitool, sshpass and the fence agents take a password.
        format!(r"--[\w-]*{NAMES}[\w-]*\s|\b(?:ipmitool|sshpass|fence_\w+)\b.*?\s-p"),
        // The key in corosync.conf and in cmap, and the commands of a quorum device's heuristics, which may have any secret in them.
        r"^[\s#]*(?:\S+\.)?(?:key|exec_\S*)\s*:|\b(?:totem\.key|heuristics\.exec_\S*) \(\w+\) ="
            .to_owned(),
        r"authorization:".to_owned(),
    ];
    Regex::new(&format!("(?i){}", forms.join("|"))).expect("a valid expression")
});

/// Matches an XML element with an attribute that names a secret. The value may come before that attribute, so the whole element goes.
static ELEMENT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(&format!(r#"(?i)<[^<>]*(?:name|id)=\\?["'][\w-]*{NAMES}"#))
        .expect("a valid expression")
});

/// Matches the user and the password in a URL.
static IN_URL: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"://[^/\s:@]*:\S*@").expect("a valid expression"));

/// Returns a text without its secrets and control characters. Each line is cut off where its first secret begins.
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

/// Returns a corosync.conf without its secrets. A key is replaced by a text that is long enough, so that the file stays valid.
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
