//! Turns a run into the scenes that `ringwright-picture` draws on the page of a failure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ringwright_faults::FaultKind;
use ringwright_picture::{BrokenPath, Cause, Film, Machine, Resource, Scene, View};

use super::run::Run;
use crate::timeline::{Entry, Event};

/// The most resources and leaderships that a scene names.
const RESOURCES_MAX: usize = 3;

/// Says what a fault does to the paths that it hits; `None` if the nodes' packets still arrive.
fn damage(kind: FaultKind) -> Option<&'static str> {
    match kind {
        FaultKind::CutFromOutside | FaultKind::LostConnections | FaultKind::FilteredPings => None,
        FaultKind::Loss => Some("packets are lost"),
        FaultKind::Delay | FaultKind::LatePackets => Some("packets are late"),
        FaultKind::NarrowLink => Some("narrow link"),
        _ => Some("cut"),
    }
}

/// Returns the film of the hosts that have run a node. The run's timeline is sorted by time.
pub(super) fn film(run: &Run) -> Film {
    let names: Vec<&str> = run.work.nodes.iter().map(|name| &**name).collect();
    let index = |name: &str| names.iter().position(|known| *known == name);
    let machine = |(id, name): (u32, &&str)| Machine {
        id,
        name: (*name).into(),
        ..Machine::default()
    };
    let mut machines: Vec<_> = (1..).zip(&names).map(machine).collect();
    // The shards of an assignment are too many for a picture.
    let items = run.timeline.iter().filter_map(|entry| match &entry.event {
        Event::Ownership(item, _) if item.key.is_empty() => Some((item, BTreeSet::new())),
        _ => None,
    });
    let mut holders: BTreeMap<_, BTreeSet<usize>> = items.collect();
    let mut pending = run.timeline.iter().peekable();
    let scene_at = |at: Duration| {
        while let Some(Entry { host, event, .. }) = pending.next_if(|entry| entry.time <= at) {
            let Some(index) = index(host) else { continue };
            let machine = &mut machines[index];
            match event {
                Event::Members(members, is_quorate) => {
                    let (members, is_quorate) = (members.clone(), *is_quorate);
                    let view = View {
                        members,
                        is_quorate,
                    };
                    machine.view = Some(view).filter(|view| !view.members.is_empty());
                    machine.state = "";
                }
                Event::Ownership(item, token) => match (holders.get_mut(item), token) {
                    (Some(holders), Some(_)) => _ = holders.insert(index),
                    (Some(holders), None) => _ = holders.remove(&index),
                    (None, _) => {}
                },
                Event::ProcessEnded | Event::Power(false) => {
                    // A process also ends when the power fails, and the picture should go on
                    // showing the lack of power.
                    let is_off = machine.state == "no power" || *event == Event::Power(false);
                    machine.state = if is_off { "no power" } else { "no process" };
                    machine.view = None;
                    for holders in holders.values_mut() {
                        holders.remove(&index);
                    }
                }
                Event::Power(true) => machine.state = "starting",
                _ => {}
            }
        }
        let mut resources: Vec<_> = (holders.iter())
            .map(|(item, holders)| Resource {
                name: item.group.clone(),
                holders: holders.iter().copied().collect(),
            })
            .collect();
        // Two holders are the likeliest reason for the failure, so they mustn't be left out.
        resources.sort_by_key(|resource| resource.holders.len() < 2);
        resources.truncate(RESOURCES_MAX);
        let mut scene = Scene {
            machines: machines.clone(),
            paths: Vec::new(),
            resources,
        };
        add_faults(&mut scene, run, at);
        scene
    };
    let changes = run.timeline.iter().map(|entry| entry.time);
    let faults = run
        .faults
        .iter()
        .flat_map(|fault| [fault.time.start, fault.time.end]);
    Film::new("The cluster", changes.chain(faults), run.time, scene_at)
}

/// Adds the broken paths and the pauses of a moment.
fn add_faults(scene: &mut Scene, run: &Run, at: Duration) {
    // A fault knows a host by its position among all hosts, counted from 1.
    let number = |machine: &Machine| (1..).zip(&run.hosts).find(|host| *host.1 == machine.name);
    let numbers = scene.machines.iter().map(number).enumerate();
    let numbers: Vec<(usize, u32)> = numbers
        .filter_map(|(index, host)| Some((index, host?.0)))
        .collect();
    for fault in run.faults.iter().filter(|fault| fault.time.contains(&at)) {
        for &(from, sender) in &numbers {
            if sender == fault.drawn.host
                && [FaultKind::Pause, FaultKind::Stall].contains(&fault.kind)
            {
                (scene.machines[from].state, scene.machines[from].view) = ("paused", None);
            }
            for &(to, _) in numbers
                .iter()
                .filter(|receiver| fault.drawn.hits(sender, receiver.1))
            {
                let cause = damage(fault.kind).map(|words| Cause::Other(words.into()));
                scene
                    .paths
                    .extend(cause.map(|cause| BrokenPath { from, to, cause }));
            }
        }
    }
    // Two faults may break the same path.
    scene.paths.sort();
    scene.paths.dedup();
}
