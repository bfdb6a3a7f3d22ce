//! One search of all states of a cluster, and the properties that it checks.

use std::hash::{Hash, Hasher};

use ringwright_totem::NodeId;
use ringwright_totem::quorum::{Algorithm, Basis, Exclusivity, Options};
use stateright::{Checker, HasDiscoveries, Model, Property};

use crate::cluster::{Action, Cluster, Host, Set, id, ids, indices, names};

/// Two disjoint rings are quorate, and both stay quorate unless another fault happens.
const SPLIT: &str = "two quorate sides";
/// Two disjoint rings are quorate, but only because both count the vote of `ffsplit`, whose server
/// has taken the vote from one of them.
const OVERLAP: &str = "two sides count the device's vote";

/// The limits of a search.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bound {
    /// The number of new rings, restarts, and changes of a device's vote within a ring; `None` for
    /// any number.
    pub(crate) faults: Option<u8>,
    /// The number of times that an operator sets votes or expected votes.
    pub(crate) changes: u8,
    /// True to try every order of the messages, with faults between any two messages. Otherwise
    /// each exchange of messages is atomic.
    pub(crate) every_order: bool,
    /// The number of actions of any kind; `None` for any number.
    pub(crate) actions: Option<u8>,
}

/// What a search has found.
#[derive(Debug)]
pub(crate) struct Found {
    /// How two sides become quorate for good.
    pub(crate) split: Option<String>,
    /// How two sides count the device's vote for a while.
    pub(crate) overlap: Option<String>,
    /// The number of different states.
    pub(crate) states: usize,
}

/// A cluster's configurations, and the limits of its search.
struct Search {
    /// The configurations that each node goes through. No node is two steps ahead of another.
    files: Vec<Options>,
    /// The lease code's judgement of each of these configurations.
    judgements: Vec<Exclusivity>,
    /// The number of nodes in the longest nodelist.
    count: usize,
    /// The limits of the search.
    bound: Bound,
    /// The orders of the nodes that the configurations can't tell apart.
    renamings: Vec<Vec<NodeId>>,
}

#[derive(Clone, Debug)]
struct State {
    /// The nodes and their rings.
    cluster: Cluster,
    /// What may still happen.
    left: Bound,
    /// The hash of the cluster, which is the same for symmetric clusters.
    fingerprint: u64,
}

impl State {
    fn key(&self) -> impl Hash + Eq {
        let Bound {
            faults,
            changes,
            actions,
            ..
        } = self.left;
        (self.fingerprint, faults, changes, actions)
    }
}

// stateright's own symmetry reduction needs a depth-first search, which would wander far before it
// meets a split. A symmetric hash has the same effect in a breadth-first search.
impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.key().hash(hasher);
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl Search {
    fn new(files: &[Options], bound: Bound) -> Self {
        let count = files.iter().map(|file| file.nodes.len()).max();
        let count = count.expect("there is a configuration");
        // Two nodes are alike if they have the same votes, and no tie breaker can tell them apart.
        let role = |node: NodeId| {
            let role_in = |file: &Options| {
                let is_named = match file.auto_tie_breaker_node.as_deref() {
                    _ if file.auto_tie_breaker == 0 => false,
                    None | Some("lowest" | "highest") => true,
                    Some(list) => file.last_man_standing != 0 || list.contains(&node.to_string()),
                };
                let entry = file.nodes.iter().find(|(listed, _)| *listed == node);
                (entry.map(|(_, votes)| *votes), is_named.then_some(node))
            };
            files.iter().map(role_in).collect::<Vec<_>>()
        };
        let mut renamings = vec![Vec::new()];
        for place in (0..count).map(id) {
            let alike = (0..count).map(id).filter(|node| role(*node) == role(place));
            let longer = renamings.iter().flat_map(|order: &Vec<NodeId>| {
                let unused = alike.clone().filter(|node| !order.contains(node));
                unused.map(|node| [&order[..], &[node]].concat())
            });
            renamings = longer.collect();
        }
        Self {
            files: files.to_vec(),
            judgements: files.iter().map(Options::exclusivity).collect(),
            count,
            bound,
            renamings,
        }
    }

    fn state(&self, cluster: Cluster, left: Bound) -> State {
        State {
            fingerprint: cluster.fingerprint(&self.renamings),
            cluster,
            left,
        }
    }

    /// Returns true if these nodes run, and list each other.
    fn can_form(&self, cluster: &Cluster, set: Set) -> bool {
        indices(set).all(|node| {
            let listed = self.files[cluster.stages[node]].nodes.len();
            cluster.hosts[node].is_some() && set >> listed == 0
        })
    }

    /// Returns true if the server of the device may ever vote for this ring.
    fn may_vote_for(&self, ring: Set) -> bool {
        !self.is_ffsplit() || ring.count_ones() as usize * 2 >= self.count
    }

    fn is_ffsplit(&self) -> bool {
        let device = self.files[0].device;
        device.is_some_and(|device| device.algorithm == Algorithm::Ffsplit)
    }

    /// Returns the quorate nodes whose rings are installed and counted, each with what the lease
    /// code takes to make its ring exclusive.
    fn quorate<'a>(&self, cluster: &'a Cluster) -> Vec<(&'a Host, Option<Basis>)> {
        let hosts = cluster.running();
        let quorate = hosts.filter(|(_, host)| host.is_quorate && host.has_counted());
        let judged = quorate.map(|(node, host)| {
            let basis = self.judgements[cluster.stages[node]].basis(&ids(host.ring));
            let has_basis = |basis: &Basis| *basis == Basis::Members || host.has_device_vote();
            (host, basis.filter(has_basis))
        });
        judged.collect()
    }

    /// Returns the rings of two quorate nodes that have no common member, and for which `is_meant`
    /// holds.
    fn two_sides(
        &self,
        cluster: &Cluster,
        is_meant: impl Fn([(&Host, Option<Basis>); 2]) -> bool,
    ) -> Option<[Set; 2]> {
        let quorate = self.quorate(cluster);
        let all = quorate.iter();
        let mut pairs = all.flat_map(|one| quorate.iter().map(|other| [*one, *other]));
        let found = pairs.find(|pair| pair[0].0.ring & pair[1].0.ring == 0 && is_meant(*pair));
        found.map(|pair| pair.map(|(host, _)| host.ring))
    }

    /// Returns two quorate sides. `is_transient` selects whether a timeout will end one of them.
    fn split(&self, cluster: &Cluster, is_transient: bool) -> Option<[Set; 2]> {
        self.two_sides(cluster, |pair| {
            let both_vote = pair.iter().all(|(host, _)| host.has_device_vote());
            (self.is_ffsplit() && both_vote) == is_transient
        })
    }
}

impl Model for Search {
    type State = State;
    type Action = Action;

    /// The nodes have just started: together with their devices' votes, or apart without them.
    fn init_states(&self) -> Vec<State> {
        let apart = Cluster::new(self.count, &self.files);
        let mut together = apart.clone();
        let all = (1 << self.files[0].nodes.len()) - 1;
        together.apply(Action::Form(all), &self.files);
        for node in indices(all).filter(|_| self.files[0].device.is_some()) {
            together.apply(Action::Poll(node, true), &self.files);
        }
        together.settle();
        let both = [together, apart];
        both.map(|cluster| self.state(cluster, self.bound)).into()
    }

    fn actions(&self, State { cluster, left, .. }: &State, actions: &mut Vec<Action>) {
        if left.faults != Some(0) {
            let sets = (1..1 << self.count).filter(|set| self.can_form(cluster, *set));
            actions.extend(sets.map(Action::Form));
            actions.extend(cluster.running().map(|(node, _)| Action::Restart(node)));
        }
        let oldest = cluster.stages.iter().min().copied();
        let is_next = |node: &usize| {
            Some(cluster.stages[*node]) == oldest && cluster.stages[*node] + 1 < self.files.len()
        };
        actions.extend((0..self.count).filter(is_next).map(Action::Upgrade));
        for (node, host) in cluster.running() {
            actions.extend(host.can_deliver().then_some(Action::Deliver(node)));
            if !host.may_send() {
                continue;
            }
            actions.extend(host.service.poll_timeout().map(|_| Action::Timeout(node)));
            if self.files[0].device.is_some() {
                actions.push(Action::Poll(node, false));
                let vote = Action::Poll(node, true);
                actions.extend(self.may_vote_for(host.ring).then_some(vote));
            }
            if left.changes > 0 && host.has_counted() {
                let listed: u32 = self.files[0].nodes.iter().map(|(_, votes)| votes).sum();
                actions.extend((1..=listed + 1).map(|votes| Action::SetExpected(node, votes)));
                actions.extend([0, 3].map(|votes| Action::SetVotes(node, votes)));
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let (mut cluster, mut left) = (state.cluster.clone(), state.left);
        if let Some(actions) = &mut left.actions {
            *actions = actions.checked_sub(1)?;
        }
        match action {
            // A new ring can't go on without its devices' answers, so these are no faults.
            Action::Poll(node, _) | Action::Timeout(node) if cluster.is_waiting(node) => {}
            Action::Timeout(_) if self.files[0].device.is_none() => {}
            Action::Form(_) | Action::Restart(_) | Action::Poll(..) | Action::Timeout(_) => {
                if let Some(faults) = &mut left.faults {
                    *faults = faults.checked_sub(1)?;
                }
            }
            Action::SetExpected(..) | Action::SetVotes(..) => left.changes -= 1,
            _ => {}
        }
        cluster.apply(action, &self.files)?;
        if !self.bound.every_order {
            cluster.settle();
        }
        Some(self.state(cluster, left))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::sometimes(SPLIT, |search, state| {
                search.split(&state.cluster, false).is_some()
            }),
            Property::<Self>::sometimes(OVERLAP, |search, state| {
                search.split(&state.cluster, true).is_some()
            }),
            // Two halves that both count the device's vote are kept apart by time, which the search
            // of leases checks.
            Property::<Self>::always("one side may hold leases", |search, state| {
                let both_may_hold = |pair: [(&Host, Option<Basis>); 2]| match pair {
                    [(_, Some(one)), (_, Some(other))] => [one, other] != [Basis::Device; 2],
                    _ => false,
                };
                search.two_sides(&state.cluster, both_may_hold).is_none()
            }),
            Property::<Self>::always("an exclusive quorum may hold leases", |search, state| {
                // corosync's nodes adopt the expected votes of an older nodelist.
                let is_exclusive = search.judgements[0].split.is_none()
                    && (search.files.len() == 1 || search.files[0].counts_own_list);
                let quorate = search.quorate(&state.cluster);
                !is_exclusive
                    || state.left.changes < search.bound.changes
                    || quorate.iter().all(|(_, basis)| basis.is_some())
            }),
            Property::<Self>::always("an embedded majority is quorate", |search, state| {
                let mut hosts = state.cluster.running();
                !search.files[0].counts_own_list
                    || hosts.all(|(node, host)| {
                        let listed = &search.judgements[state.cluster.stages[node]];
                        let is_due = host.has_counted() && listed.has_majority(&ids(host.ring));
                        host.is_quorate || !is_due
                    })
            }),
        ]
    }
}

/// Searches all states within the bound. Without changes by an operator, the search ends as soon as
/// it has found two quorate sides for good.
///
/// # Panics
/// Panics with the story if the lease code misjudges a ring.
pub(crate) fn search(name: &str, files: &[Options], bound: Bound) -> Found {
    let mut ends = HasDiscoveries::AnyFailures;
    if bound.changes == 0 {
        let properties = Search::new(files, bound).properties().into_iter();
        let names = properties.map(|property| property.name);
        ends = HasDiscoveries::AnyOf(names.filter(|name| *name != OVERLAP).collect());
    }
    let checker = Search::new(files, bound).checker().finish_when(ends);
    let checker = checker.spawn_bfs().join();
    let search = checker.model();
    let mut stories = checker.discoveries();
    let mut story = |property| {
        let path = stories.remove(property)?;
        let sides = search.split(&path.last_state().cluster, property == OVERLAP);
        let sides =
            sides.map(|sides| format!("{} and {} are quorate", names(sides[0]), names(sides[1])));
        let steps = path.into_vec();
        let is_apart = steps[0].0 != search.init_states()[0];
        let actions = steps
            .iter()
            .filter_map(|(_, action)| action.map(|action| action.to_string()));
        let start = is_apart.then(|| "all start apart".to_string());
        let words: Vec<_> = start.into_iter().chain(actions).chain(sides).collect();
        Some(words.join("; "))
    };
    let (split, overlap) = (story(SPLIT), story(OVERLAP));
    for Property { name: broken, .. } in search.properties() {
        if let Some(story) = story(broken) {
            panic!("{name}: \"{broken}\" is false after: {story}");
        }
    }
    Found {
        split,
        overlap,
        states: checker.unique_state_count(),
    }
}

/// Like [`search`], but the story has as few actions as possible. stateright visits the states in
/// blocks, so its first story may be longer.
pub(crate) fn search_shortest(name: &str, files: &[Options], bound: Bound) -> Found {
    let kind = |found: &Found| {
        (
            found.split.is_some(),
            found.split.is_some() || found.overlap.is_some(),
        )
    };
    let found = search(name, files, bound);
    if kind(&found) == (false, false) {
        return found;
    }
    let mut shorter = (1..=u8::MAX).map(|actions| {
        let actions = Some(actions);
        search(name, files, Bound { actions, ..bound })
    });
    let shortest = shorter.find(|short| kind(short) == kind(&found));
    shortest.expect("the first story has some length")
}
