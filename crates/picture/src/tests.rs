use super::*;
use crate::layout::{cards, hull};

/// Returns a scene in which machine `i` is in the ring `rings[i]`, and only ring 0 has quorum.
fn scene(rings: &[u32]) -> Scene {
    let ids = || (1..).zip(rings);
    let machine = |(id, ring): (u32, &u32)| Machine {
        id,
        name: format!("n{id}"),
        view: Some(View {
            members: ids().filter(|it| it.1 == ring).map(|it| it.0).collect(),
            is_quorate: *ring == 0,
        }),
        ..Machine::default()
    };
    Scene {
        machines: ids().map(machine).collect(),
        ..Scene::default()
    }
}

fn cut(from: usize, to: usize) -> BrokenPath {
    let cause = Cause::Other("cut".into());
    BrokenPath { from, to, cause }
}

#[test]
fn no_card_lies_in_the_area_of_another_ring() {
    for count in 2..=6 {
        for code in 0..3_u32.pow(count) {
            let rings: Vec<_> = (0..count).map(|at| code / 3_u32.pow(at) % 3).collect();
            let cards = cards(&scene(&rings));
            let corners = |card: &layout::Card| {
                let (x, y) = card.centre;
                [-48.0, 48.0].map(|dx| [(x + dx, y - 19.0), (x + dx, y + 19.0)])
            };
            for card in &cards {
                let ring = cards.iter().filter(|other| other.ring == card.ring);
                let area = hull(ring.flat_map(corners).flatten().collect());
                let edges = || area.iter().zip(area.iter().cycle().skip(1));
                let is_inside = |c: (f64, f64)| {
                    edges().all(|(a, b)| (b.0 - a.0) * (c.1 - a.1) > (b.1 - a.1) * (c.0 - a.0))
                };
                assert!(is_inside(card.centre));
                let others = cards.iter().filter(|other| other.ring != card.ring);
                assert!(
                    !others.flat_map(corners).flatten().any(is_inside),
                    "{rings:?}"
                );
            }
        }
    }
}

#[test]
fn a_large_cluster_shows_only_the_machines_that_differ() {
    let mut rings = [0; 32];
    rings[4] = 1;
    let mut scene = scene(&rings);
    for other in (0..32).filter(|other| *other != 4) {
        scene.paths.extend([cut(4, other), cut(other, 4)]);
    }
    let (name, holders) = ("address".into(), vec![9]);
    scene.resources.push(Resource { name, holders });
    let shown = cards(&scene).into_iter();
    let shown: Vec<_> = shown
        .map(|it| (it.machines[0], it.machines.len()))
        .collect();
    assert_eq!(shown, [(0, 30), (4, 1), (9, 1)]);
    assert_eq!(scene.causes(), ["n1 ↔ n5, n2 ↔ n5 and 29 more: cut."]);
}

#[test]
fn an_outdated_view_is_no_split_brain() {
    let mut scene = scene(&[0, 0, 1]);
    for (members, verdict) in [
        (vec![1, 2, 3], "An outdated view still claims quorum."),
        (vec![3], "Split brain: two sides have quorum."),
    ] {
        let is_quorate = true;
        scene.machines[2].view = Some(View {
            members,
            is_quorate,
        });
        assert_eq!(scene.verdicts()[0].0, verdict);
    }
}

#[test]
fn a_film_is_bounded_ends_as_its_run_does_and_escapes_names() {
    let until = Duration::from_secs(100);
    let changes = (0..100_000).map(Duration::from_millis);
    let film = Film::new("<b>", changes, until, |at| {
        let mut scene = scene(&[0]);
        scene.machines[0].name = format!("<i>{}", at.as_millis());
        scene
    });
    let html = player(&[film], until, until);
    assert_eq!(html.matches("<template").count(), 501);
    assert!(html.contains("&lt;i&gt;99999") && !html.contains("<i>") && !html.contains("<b>"));
}
