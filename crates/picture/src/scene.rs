//! What a picture shows, and the sentences that say the same.

/// A cluster at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scene {
    /// The machines. Paths and resources name a machine by its index here.
    pub machines: Vec<Machine>,
    /// The paths on which packets don't arrive as they should.
    pub paths: Vec<BrokenPath>,
    /// What should be on exactly one machine.
    pub resources: Vec<Resource>,
}

/// A machine of a [`Scene`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Machine {
    /// The number by which a page's script knows the machine.
    pub id: u32,
    /// The host's name.
    pub name: String,
    /// What its node believes; `None` if the machine is in no ring.
    pub view: Option<View>,
    /// A word or two, such as "paused"; empty for a machine that runs as usual.
    pub state: &'static str,
    /// True if a machine outside the cluster has the same IP address.
    pub has_twin: bool,
}

/// What a node believes. Machines with equal views are drawn as one ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct View {
    /// The ids of the members' nodes, ascending.
    pub members: Vec<u32>,
    /// True if the node reports quorum.
    pub is_quorate: bool,
}

/// One direction between two machines, in which packets don't arrive as they should.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BrokenPath {
    /// The index of the sender.
    pub from: usize,
    /// The index of the receiver.
    pub to: usize,
    /// Why the path is broken.
    pub cause: Cause,
}

/// Why a path is broken.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// The packets go to the other machine that has the receiver's address.
    Twin,
    /// Any other cause, in a few words.
    Other(String),
}

/// A floating address, a leadership or another resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resource {
    /// The name, such as "floating address".
    pub name: String,
    /// The indices of the machines that hold it.
    pub holders: Vec<usize>,
}

/// The most names or paths in a list.
const LISTED_MAX: usize = 3;

/// Joins words as `a, b and c`, or as `a, b and 7 more`.
fn list(mut words: Vec<String>) -> String {
    if words.len() > LISTED_MAX {
        let more = words.split_off(LISTED_MAX - 1).len();
        words.push(format!("{more} more"));
    }
    match words.split_last() {
        Some((last, first)) if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        _ => words.concat(),
    }
}

impl Scene {
    /// Returns the machines that have the same view as this machine; only itself if it has none.
    pub(crate) fn ring_of(&self, index: usize) -> Vec<usize> {
        let view = &self.machines[index].view;
        let is_alike = |other: &usize| {
            *other == index || view.is_some() && self.machines[*other].view == *view
        };
        (0..self.machines.len()).filter(is_alike).collect()
    }

    /// Returns true if a machine still counts members that have gone, or have another view.
    pub(crate) fn is_outdated(&self, index: usize) -> bool {
        let view = self.machines[index].view.as_ref();
        view.is_some_and(|view| view.members.len() > self.ring_of(index).len())
    }

    fn quorate(&self) -> impl Iterator<Item = usize> {
        let is_quorate = |view: &View| view.is_quorate;
        (0..self.machines.len())
            .filter(move |index| self.machines[*index].view.as_ref().is_some_and(is_quorate))
    }

    /// Returns true if two rings have quorum. An outdated view doesn't count, because a node that
    /// is cut off keeps its view for a while with any settings.
    pub(crate) fn is_split_brain(&self) -> bool {
        self.have_several_views(self.quorate().filter(|index| !self.is_outdated(*index)))
    }

    fn have_several_views(&self, indices: impl Iterator<Item = usize>) -> bool {
        let mut views = indices.map(|index| &self.machines[index].view);
        let first = views.next();
        views.any(|view| Some(view) != first)
    }

    fn names(&self, indices: impl IntoIterator<Item = usize>) -> String {
        let name = |index: usize| self.machines[index].name.clone();
        list(indices.into_iter().map(name).collect())
    }

    /// Says who has quorum and who holds the resources. The flag is true for bad news.
    pub(crate) fn verdicts(&self) -> Vec<(String, bool)> {
        let quorum = match self.quorate().count() {
            0 => ("Nobody has quorum.".into(), true),
            _ if self.is_split_brain() => ("Split brain: two sides have quorum.".into(), true),
            _ if self.have_several_views(self.quorate()) => {
                ("An outdated view still claims quorum.".into(), true)
            }
            count if count == self.machines.len() => ("All machines have quorum.".into(), false),
            1 => (format!("{} has quorum.", self.names(self.quorate())), false),
            _ => (
                format!("{} have quorum.", self.names(self.quorate())),
                false,
            ),
        };
        let resources = self.resources.iter().map(|Resource { name, holders }| {
            let names = self.names(holders.iter().copied());
            match holders.len() {
                0 => (format!("Nobody has the {name}."), true),
                1 => (format!("{names} has the {name}."), false),
                2 => (format!("{names} both have the {name}."), true),
                _ => (format!("{names} all have the {name}."), true),
            }
        });
        [quorum].into_iter().chain(resources).collect()
    }

    /// Returns a sentence for each cause of broken paths.
    pub(crate) fn causes(&self) -> Vec<String> {
        let mut paths: Vec<_> = self.paths.iter().collect();
        paths.sort_by_key(|path| (&path.cause, path.to, path.from));
        let name = |index: usize| &self.machines[index].name;
        let mut sentences = Vec::new();
        for alike in paths.chunk_by(|one, next| one.cause == next.cause) {
            let Cause::Other(cause) = &alike[0].cause else {
                for paths in alike.chunk_by(|one, next| one.to == next.to) {
                    sentences.push(format!(
                        "Packets from {} for {} go to another machine with the same IP address.",
                        self.names(paths.iter().map(|path| path.from)),
                        name(paths[0].to)
                    ));
                }
                continue;
            };
            let has = |ends| alike.binary_search_by_key(&ends, |path| (path.to, path.from));
            let words = alike.iter().filter_map(|path| {
                let (from, to) = (name(path.from), name(path.to));
                match has((path.from, path.to)) {
                    Ok(_) => (path.to < path.from).then(|| format!("{to} ↔ {from}")),
                    Err(_) => Some(format!("{from} → {to}")),
                }
            });
            sentences.push(format!("{}: {cause}.", list(words.collect())));
        }
        sentences
    }
}
