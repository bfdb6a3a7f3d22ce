//! Parses the `lrm_rsc_op` elements, which record the results of operations.
//!
//! They make up most of a large file, so this reader is optimised: consecutive entries usually have
//! the same attributes and similar values, and it reuses the work done for the previous entry.

use alloc::vec::Vec;

use super::status::HistoryEntry;
use crate::cib::value::{interval_ms, leading_integer};
use crate::cib::xml::{Attrs, Diagnostic, Interner, Reader, Text};

/// The known attributes of `lrm_rsc_op`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Field {
    /// `id`.
    Id,
    /// `operation`: the action, such as `start`.
    Operation,
    /// `operation_key`: resource, action and interval in one text.
    Key,
    /// `interval`, in milliseconds.
    Interval,
    /// `call-id`, which orders the operations on a node.
    CallId,
    /// `rc-code`: the agent's exit code.
    Rc,
    /// `op-status`: whether the agent could be run.
    Status,
    /// `transition-key`, which includes the expected exit code.
    TransitionKey,
    /// `transition-magic`: status, exit code and transition key in one text.
    TransitionMagic,
    /// `last-rc-change`, in seconds since the Unix epoch.
    LastRcChange,
    /// `exec-time`, in milliseconds.
    ExecTime,
    /// `queue-time`, in milliseconds.
    QueueTime,
    /// `on_node`: the node that ran the operation.
    OnNode,
    /// `exit-reason`: the agent's explanation of a failure.
    ExitReason,
    /// `migrate_source`: the node that a live migration leaves.
    MigrateSource,
    /// `migrate_target`: the node that a live migration goes to.
    MigrateTarget,
    /// `op-digest`: a hash of the parameters.
    Digest,
    /// `op-restart-digest`: a hash of the parameters that can't be reloaded.
    RestartDigest,
    /// `op-force-restart`: the names of the parameters that can't be reloaded.
    ForceRestart,
    /// `crm_feature_set`: the version of the controller that wrote the entry.
    FeatureSet,
    /// Any other attribute.
    Extra,
}

impl Field {
    fn from_name(name: &str) -> Self {
        match name {
            "id" => Self::Id,
            "operation" => Self::Operation,
            "operation_key" => Self::Key,
            "interval" => Self::Interval,
            "call-id" => Self::CallId,
            "rc-code" => Self::Rc,
            "op-status" => Self::Status,
            "transition-key" => Self::TransitionKey,
            "transition-magic" => Self::TransitionMagic,
            "last-rc-change" => Self::LastRcChange,
            "exec-time" => Self::ExecTime,
            "queue-time" => Self::QueueTime,
            "on_node" => Self::OnNode,
            "exit-reason" => Self::ExitReason,
            "migrate_source" => Self::MigrateSource,
            "migrate_target" => Self::MigrateTarget,
            "op-digest" => Self::Digest,
            "op-restart-digest" => Self::RestartDigest,
            "op-force-restart" => Self::ForceRestart,
            "crm_feature_set" => Self::FeatureSet,
            _ => Self::Extra,
        }
    }
}

/// An attribute of the previous entry: most entries have the same attributes in the same order, and
/// many values repeat.
struct PreviousAttribute<'a> {
    /// The attribute's name.
    name: &'a str,
    /// The field that the name stands for.
    field: Field,
    /// The attribute's last value, which is shared if the next entry has the same.
    value: Text,
}

/// Reads entries, using the previous one to speed up the next.
#[derive(Default)]
pub(super) struct EntryReader<'a> {
    /// The attributes of the previous entry, by position.
    seen: Vec<PreviousAttribute<'a>>,
}

impl<'a> EntryReader<'a> {
    /// Reads the `lrm_rsc_op` that has just started.
    pub(super) fn read(&mut self, reader: &mut Reader<'a>) -> Result<HistoryEntry, Diagnostic> {
        let empty = reader.interner.empty();
        let mut entry = HistoryEntry {
            extra: Attrs::at(reader.place),
            ..HistoryEntry::empty(&empty)
        };
        let attrs = core::mem::take(&mut reader.attrs);
        let (mut magic, mut has_status, mut has_rc) = (None, false, false);
        for (index, (name, value)) in attrs.iter().enumerate() {
            let field = self.field(index, name, &empty);
            has_status |= field == Field::Status;
            has_rc |= field == Field::Rc;
            if field == Field::TransitionMagic {
                magic = Some(value);
            } else if !set_number(&mut entry, field, value) {
                let text = self.shared_text(index, value, &mut reader.interner);
                match slot(&mut entry, field) {
                    Some(slot) => *slot = Some(text),
                    None if field == Field::Id => entry.id = text,
                    None if field == Field::Operation => entry.operation = text,
                    None => entry.extra.push(reader.interner.text(name), text),
                }
            }
        }
        // Entries written by old controllers have the status, exit code and key only inside
        // `transition-magic`.
        if let Some(magic) = magic {
            if !(has_status && has_rc && entry.transition_key.is_some()) {
                fill_from_magic(&mut entry, magic, has_status, has_rc);
            }
            if !is_implied(&entry, magic) {
                entry.rare_mut().transition_magic = Some(reader.interner.text(magic));
            }
        }
        reader.attrs = attrs;
        if entry.operation.is_empty() {
            return Err(reader.error_at(
                reader.place,
                "no-operation",
                "<lrm_rsc_op> has no operation",
            ));
        }
        Ok(entry)
    }

    /// Returns the field for the attribute `name` at position `index`, avoiding the lookup if the
    /// previous entry had the same name there.
    fn field(&mut self, index: usize, name: &'a str, empty: &Text) -> Field {
        match self.seen.get(index) {
            // The reader usually returns the same name again, so comparing pointers is enough.
            Some(seen) if core::ptr::eq(seen.name, name) => return seen.field,
            Some(seen) if seen.name == name => return seen.field,
            _ => {}
        }
        let field = Field::from_name(name);
        self.seen.truncate(index);
        self.seen.push(PreviousAttribute {
            name,
            field,
            value: Text::clone(empty),
        });
        field
    }

    /// Returns `value` as a shared text, reusing the previous entry's text if it is equal.
    fn shared_text(&mut self, index: usize, value: &str, interner: &mut Interner) -> Text {
        let last = &mut self.seen[index].value;
        if **last != *value {
            *last = interner.text(value);
        }
        Text::clone(last)
    }
}

/// Sets a numeric field. Returns true if the field is numeric.
fn set_number(entry: &mut HistoryEntry, field: Field, text: &str) -> bool {
    let count = || u32::try_from(leading_integer(text)).ok();
    match field {
        Field::Interval => {
            entry.interval_ms =
                u32::try_from(leading_integer(text)).unwrap_or_else(|_| interval_ms(Some(text)));
        }
        Field::CallId => entry.call_id = parse_i32(text),
        Field::Rc => entry.rc = parse_i32(text),
        Field::Status => entry.status = parse_i32(text),
        Field::LastRcChange => entry.last_rc_change = Some(leading_integer(text)),
        Field::ExecTime => entry.exec_time = count(),
        Field::QueueTime => entry.queue_time = count(),
        _ => return false,
    }
    true
}

/// Returns the slot for an optional text field.
fn slot(entry: &mut HistoryEntry, field: Field) -> Option<&mut Option<Text>> {
    Some(match field {
        Field::Key => &mut entry.key,
        Field::TransitionKey => &mut entry.transition_key,
        Field::OnNode => &mut entry.on_node,
        Field::ExitReason => &mut entry.rare_mut().exit_reason,
        Field::MigrateSource => &mut entry.rare_mut().migrate_source,
        Field::MigrateTarget => &mut entry.rare_mut().migrate_target,
        Field::Digest => &mut entry.digest,
        Field::RestartDigest => &mut entry.rare_mut().restart_digest,
        Field::ForceRestart => &mut entry.rare_mut().force_restart,
        Field::FeatureSet => &mut entry.feature_set,
        _ => return None,
    })
}

/// Takes status and exit code from `STATUS:RC;KEY` if they are missing.
fn fill_from_magic(entry: &mut HistoryEntry, magic: &str, has_status: bool, has_rc: bool) {
    let Some((head, key)) = magic.split_once(';') else {
        return;
    };
    let Some((status, rc)) = head.split_once(':') else {
        return;
    };
    if !has_status {
        entry.status = parse_i32(status);
    }
    if !has_rc {
        entry.rc = parse_i32(rc);
    }
    if entry.transition_key.is_none() {
        entry.transition_key = Some(Text::from(key));
    }
}

/// Returns true if `magic` equals what we would write for the other fields.
fn is_implied(entry: &HistoryEntry, magic: &str) -> bool {
    let key = entry.transition_key.as_deref();
    let head = key.and_then(|key| magic.strip_suffix(key)?.strip_suffix(';'));
    let Some((status, rc)) = head.and_then(|head| head.split_once(':')) else {
        return false;
    };
    let same = |text: &str, number: i32| {
        let digits = text.strip_prefix('-').unwrap_or(text);
        let plain = digits == "0" || !(digits.is_empty() || digits.starts_with(['0', '+']));
        plain && text != "-0" && text.parse() == Ok(number)
    };
    same(status, entry.status) && same(rc, entry.rc)
}

/// Parses an `i32`; a number that is out of range becomes −1.
fn parse_i32(text: &str) -> i32 {
    i32::try_from(leading_integer(text)).unwrap_or(-1)
}
