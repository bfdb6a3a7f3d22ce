//! A replay behaves like the recorded node.

use std::fs;
use std::path::PathBuf;

use proptest::prelude::*;
use ringwright_explain::trace::journal::{DifferenceKind, Outcome, ReplayEvent, replay};
use ringwright_node::Node;
use ringwright_node::unstable::{Effect, Request, Stack, manager, stack_effect};
use ringwright_runtime::journal::{Continuation, Head, Record};
use ringwright_totem::{Input, Instant};
use tempfile::TempDir;

use crate::cluster::{Recorded, digest, head, recorded, written};

/// Replays parts, and returns the outcome and the outputs.
fn play(parts: &[Vec<u8>]) -> (Outcome, Vec<Effect>, Vec<PathBuf>, TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let files: Vec<_> = (0..parts.len())
        .map(|i| directory.path().join(format!("j.{i}")))
        .collect();
    for (file, part) in files.iter().zip(parts) {
        fs::write(file, part).unwrap();
    }
    let mut outputs = Vec::new();
    let outcome = replay(&files, |step| {
        if let ReplayEvent::Output(output) = step.event {
            outputs.push(output.clone());
        }
    });
    (outcome, outputs, files, directory)
}

fn cbor(node: &Node) -> Vec<u8> {
    let mut bytes = Vec::new();
    ciborium::into_writer(node.stack(), &mut bytes).unwrap();
    bytes
}

/// Returns a node after its first `inputs` recorded inputs, with all its outputs taken.
fn node_after(run: &Recorded, inputs: usize) -> Node {
    let mut node = run.start.setup().start(Instant::ZERO).unwrap();
    while node.poll_output().is_some() {}
    for (at, input) in &run.inputs[..inputs] {
        node.handle_request(*at, input.clone()).unwrap();
        while node.poll_output().is_some() {}
    }
    node
}

/// Splits the journal into two parts after `inputs` inputs; the second begins with a snapshot.
fn in_two(run: &Recorded, inputs: usize) -> [Vec<u8>; 2] {
    let records = run.records();
    let is_input = |(_, record): &&_| matches!(record, Record::Input(_));
    let mut left = inputs;
    let cut = records
        .iter()
        .position(|record| {
            let over = left == 0 && is_input(&record);
            left -= usize::from(is_input(&record) && left > 0);
            over
        })
        .unwrap_or(records.len());
    let at = inputs
        .checked_sub(1)
        .map_or(Instant::ZERO, |last| run.inputs[last].0);
    let second = Head {
        part: 2,
        at: at.as_nanos(),
        wall: head().wall_at(at),
        before: Continuation {
            inputs: inputs as u64,
            missed: 0,
            digest: run.digests[inputs].0,
        },
        ..head()
    };
    let mut rest = vec![(at, Record::Snapshot(cbor(&node_after(run, inputs))))];
    rest.extend_from_slice(&records[cut..]);
    [written(&head(), &records[..cut]), written(&second, &rest)]
}

#[test]
fn the_same_inputs_give_the_same_outputs() {
    let run = recorded(7, 3000, 0);
    let of_resources = |wanted: fn(&manager::Input) -> bool| {
        let inputs = run.inputs.iter().map(|(_, input)| input);
        inputs
            .filter(|input| matches!(input, Request::Resource(input) if wanted(input)))
            .count()
    };
    assert!(of_resources(|input| matches!(input, manager::Input::Done { .. })) > 3);
    assert!(of_resources(|input| matches!(input, manager::Input::Change { .. })) > 3);
    let (outcome, outputs, ..) = play(&[run.part()]);
    assert!(
        outcome.is_exact(),
        "{:?} {:?}",
        outcome.differences,
        outcome.damaged
    );
    assert!(outputs == run.outputs);
    assert_eq!(outcome.inputs, run.inputs.len() as u64);
    assert_eq!(outcome.agreed, run.inputs.len().div_ceil(10) as u64);
    assert_eq!(outcome.digest, *run.digests.last().unwrap());
}

#[test]
fn a_part_continues_from_its_snapshot() {
    let run = recorded(8, 2000, 40);
    for inputs in [1, 5, 100, run.inputs.len() - 1] {
        let parts = in_two(&run, inputs);
        let (outcome, outputs, ..) = play(&parts);
        assert!(outcome.is_exact(), "{inputs}: {:?}", outcome.differences);
        assert!(outputs == run.outputs, "{inputs}");
        assert_eq!(outcome.lives, 1);
        let (alone, outputs, ..) = play(&parts[1..]);
        assert!(alone.is_exact(), "{inputs}: {:?}", alone.differences);
        assert!(run.outputs.ends_with(&outputs), "{inputs}");
        assert_eq!(alone.digest, *run.digests.last().unwrap());
        assert_eq!(alone.inputs, (run.inputs.len() - inputs) as u64);
    }
}

#[test]
fn a_divergence_is_reported_with_its_position() {
    let run = recorded(9, 1000, 0);
    let mut records = run.records();
    // Replace the input after the twentieth, as if another version had recorded it differently.
    let mut inputs = records.iter_mut().filter_map(|(_, record)| match record {
        Record::Input(input) => Some(input),
        _ => None,
    });
    *inputs.nth(20).unwrap() = Input::Datagram(b"something else".as_slice().into()).into();
    let (outcome, _, files, _directory) = play(&[written(&head(), &records)]);
    let [difference] = &outcome.differences[..] else {
        panic!("{:?}", outcome.differences);
    };
    assert_eq!((difference.from.input, difference.to.input), (20, 30));
    assert!(matches!(difference.kind, DifferenceKind::Digest { .. }));
    let text = difference.to_string();
    let place = format!("{}: between inputs 20 and 30", files[0].display());
    assert!(
        text.starts_with(&place) && text.contains(env!("CARGO_PKG_VERSION")),
        "{text}"
    );
}

#[test]
fn a_differing_snapshot_is_reported() {
    let run = recorded(10, 1000, 0);
    let other = in_two(&recorded(11, 1000, 30), 50);
    let [first, _] = in_two(&run, 50);
    let (outcome, ..) = play(&[first, other[1].clone()]);
    assert!(
        matches!(outcome.differences[..], [ref d] if d.kind == DifferenceKind::State),
        "{:?}",
        outcome.differences
    );
    assert!(outcome.damaged.is_empty());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    /// A node restored from its snapshot is indistinguishable from the original.
    #[test]
    fn a_restored_snapshot_equals_the_node(seed in any::<u64>(), loss in 0_usize..40, share in 0.0..1.0_f64) {
        let run = recorded(seed, 1200, loss);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, clippy::cast_precision_loss,
            reason = "any place within the run will do")]
        let inputs = (run.inputs.len() as f64 * share) as usize;
        let mut node = node_after(&run, inputs);
        let bytes = cbor(&node);
        let mut twin = ciborium::from_reader::<Stack, _>(bytes.as_slice()).unwrap().into_node();
        prop_assert_eq!(cbor(&twin), bytes);
        let mut ours = run.digests[inputs];
        for (at, input) in &run.inputs[inputs..] {
            prop_assert_eq!(node.poll_timeout(), twin.poll_timeout());
            node.handle_request(*at, input.clone()).unwrap();
            twin.handle_request(*at, input.clone()).unwrap();
            while node.poll_output().is_some() {}
            let outputs: Vec<_> = std::iter::from_fn(|| twin.poll_output()).filter_map(|output| Some(stack_effect(&output)?.into_owned())).collect();
            ours = digest(ours, &outputs);
        }
        prop_assert_eq!(ours, *run.digests.last().unwrap());
        prop_assert_eq!(cbor(&twin), cbor(&node));
        let (node, twin) = (node.stack(), twin.stack());
        prop_assert!(node.cmap() == twin.cmap() && node.cmap_stats() == twin.cmap_stats());
    }
}
