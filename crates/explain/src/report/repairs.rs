//! Looks for changes that fix configuration files with which the cluster splits without any fault.
//!
//! Each obvious change, such as giving all nodes the same file, is simulated, and the report shows
//! whether it brought the nodes together.

use ringwright_conf::lint;
use ringwright_step::setup::Machine;
use ringwright_step::timeline::Outcome;

use crate::simulate::{File, Question};

/// A change to the files, and the output of the tools after it without any fault.
pub(super) struct Repair {
    /// A description of the change.
    pub(super) what: String,
    /// What each node's tools show after the change.
    pub(super) outcome: Outcome,
    /// True if all nodes are in one ring.
    pub(super) helps: bool,
}

/// Explains why no faults are simulated.
pub(super) const NO_FAULTS: &str = "The cluster splits without any fault, so none was simulated: its effects could not be distinguished. \
                                    Correct the files, then run this again.";

/// Tries the changes that need no information beyond the files.
pub(super) fn repairs(question: &Question, files: &[File]) -> Vec<Repair> {
    let mut repairs = Vec::new();
    let mut tried = |what: String, change: &dyn Fn(&mut Machine)| {
        repairs.push(repair(question, what, change));
    };
    if files.iter().any(|file| file.text != files[0].text) {
        for (index, file) in files.iter().enumerate() {
            if files[..index].iter().all(|other| other.text != file.text) {
                let text = file.text.as_str();
                tried(format!("{} on every node", file.name), &|machine| {
                    machine.conf = text.into();
                });
            }
        }
    }
    let mut machines = question.setup.machines.values();
    if question.setup.is_encrypted() && machines.any(|machine| machine.key != Some(0)) {
        tried("one `authkey` on every node".into(), &|machine| {
            machine.key = Some(0);
        });
    }
    let fixed = |text: &str| {
        let fixed = lint::fix("corosync.conf", text.as_bytes(), None, |_| true);
        String::from_utf8_lossy(&fixed.bytes).into_owned()
    };
    if files.iter().any(|file| fixed(&file.text) != file.text) {
        tried(
            "the changes of `ringwright check --fix`".into(),
            &|machine| {
                machine.conf = fixed(&machine.conf).into();
            },
        );
    }
    repairs
}

fn repair(question: &Question, what: String, change: &dyn Fn(&mut Machine)) -> Repair {
    let mut setup = question.setup.clone();
    setup.machines.values_mut().for_each(change);
    let (outcome, helps) = Question::new(Vec::new(), setup, None, 1).without_fault();
    Repair {
        what,
        outcome,
        helps,
    }
}
