//! Validates the keys that corosync only checks after the whole file has been read. If such a key
//! is repeated, an invalid earlier value is harmless, so this can't be done while the keys are
//! stored.

use crate::diagnostic::Report;
use crate::{Config, lookalike, schema, value};

/// Rejects each stored value that isn't among the words allowed for its key.
pub(super) fn last_word(config: &Config, report: &mut Report) {
    for (path, entry) in config.cmap.iter() {
        let text = entry.value.to_string();
        let Some(row) = entry.schema_key else {
            continue;
        };
        if let Some(expected) = value::invalid_word(row.kind, &text) {
            let key = path.rsplit('.').next().unwrap_or(path);
            let seen = lookalike::displayed(text.as_bytes());
            let lookalikes = lookalike::find(text.as_bytes(), entry.span);
            if let (Some(lookalikes), None) =
                (lookalikes, value::invalid_word(row.kind, seen.trim()))
            {
                let message =
                    format!("{lookalikes}: corosync takes this for part of the value of `{key}`");
                report.error("look-alike", entry.span, message);
                continue;
            }
            let message = format!("`{key}` must be {expected}, found \"{text}\"");
            let found = report.error("wrong-value", entry.span, message);
            found.since(schema::rejected_since(path, &text));
            if let Some(help) = value::suggest_correction(key, row.kind, &text) {
                found.help(help);
            }
        }
    }
}
