//! Joins consecutive datagrams for the same destination into *runs*, which the kernel's UDP
//! segmentation offload (GSO) sends with one system call. All transports use it.

use std::net::SocketAddr;

use bytes::Bytes;
use ringwright_totem::{NodeId, Target};

/// Maximum number of bytes in a run: it is a single UDP datagram until the kernel splits it.
const RUN_BYTES_MAX: usize = 65_000;

/// Datagrams to one destination, contiguous in memory. All have the same length, except that the
/// last may be shorter.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Run<'a, T> {
    pub(crate) to: T,
    pub(crate) contents: &'a [u8],
    /// The length of each datagram.
    pub(crate) segment: usize,
}

impl Run<'_, Target> {
    /// Returns the addresses of the nodes that the run is for.
    pub(crate) fn addresses(
        &self,
        nodes: &[(NodeId, SocketAddr)],
    ) -> impl Iterator<Item = SocketAddr> {
        let is_target = |node| self.to == Target::All || self.to == Target::Node(node);
        nodes
            .iter()
            .filter_map(move |&(node, address)| is_target(node).then_some(address))
    }
}

/// Joins consecutive datagrams into runs.
#[derive(Debug, Default)]
pub(crate) struct Coalescer {
    /// Holds the bytes of the last run.
    buffer: Vec<u8>,
}

impl Coalescer {
    /// Takes the longest run of at most `segments_max` datagrams off the front of `datagrams`;
    /// `None` if it is empty.
    pub(crate) fn next_run<'a, 't: 'a, T: Copy + PartialEq>(
        &'a mut self,
        datagrams: &mut &'t [(T, Bytes)],
        segments_max: usize,
    ) -> Option<Run<'a, T>> {
        let (to, first) = datagrams.first()?;
        let (run, rest) = datagrams.split_at(run_len(datagrams, segments_max));
        *datagrams = rest;
        // A single datagram is contiguous already, and needs no copy.
        let contents = if let [_] = run {
            first
        } else {
            self.buffer.clear();
            for (_, datagram) in run {
                self.buffer.extend_from_slice(datagram);
            }
            &self.buffer[..]
        };
        let segment = first.len();
        Some(Run {
            to: *to,
            contents,
            segment,
        })
    }
}

/// Returns the number of datagrams in the first run.
fn run_len<T: PartialEq>(datagrams: &[(T, Bytes)], segments_max: usize) -> usize {
    let Some((to, first)) = datagrams.first() else {
        return 0;
    };
    let (segment, mut len, mut bytes) = (first.len(), 1, first.len());
    for (target, datagram) in datagrams.iter().skip(1) {
        bytes += datagram.len();
        let fits = datagram.len() <= segment && bytes <= RUN_BYTES_MAX && len < segments_max;
        if target != to || datagram.is_empty() || !fits {
            break;
        }
        len += 1;
        // A shorter datagram can only be the last of its run.
        if datagram.len() < segment {
            break;
        }
    }
    len
}

#[cfg(test)]
mod tests {
    use super::*;

    fn datagrams(lens: &[(Target, usize)]) -> Vec<(Target, Bytes)> {
        let datagram = |(i, &(to, len)): (usize, &(Target, usize))| {
            let fill = u8::try_from(i).unwrap();
            (to, Bytes::from(vec![fill; len]))
        };
        lens.iter().enumerate().map(datagram).collect()
    }

    /// Returns whether each run goes to all, and the lengths of its datagrams.
    fn runs(datagrams: &[(Target, Bytes)], segments_max: usize) -> Vec<(bool, Vec<usize>)> {
        let (mut coalescer, mut runs, mut rest) = (Coalescer::default(), Vec::new(), datagrams);
        let mut seen = Vec::new();
        while let Some(run) = coalescer.next_run(&mut rest, segments_max) {
            seen.extend_from_slice(run.contents);
            let lens = run.contents.chunks(run.segment).map(<[u8]>::len).collect();
            runs.push((run.to == Target::All, lens));
        }
        let whole: Vec<u8> = datagrams
            .iter()
            .flat_map(|(_, bytes)| bytes.to_vec())
            .collect();
        assert_eq!(seen, whole, "no byte is lost or moved");
        runs
    }

    #[test]
    fn a_run_ends_when_the_length_changes() {
        let lens = [9, 9, 4, 4, 6, 6].map(|len| (Target::All, len));
        assert_eq!(
            runs(&datagrams(&lens), 64),
            [(true, vec![9, 9, 4]), (true, vec![4]), (true, vec![6, 6])]
        );
    }

    #[test]
    fn runs_are_limited_by_target_count_and_size() {
        let token = (Target::Node(NodeId(2)), 7);
        let mut lens = vec![(Target::All, 7); 3];
        lens.push(token);
        assert_eq!(
            runs(&datagrams(&lens), 2),
            [(true, vec![7, 7]), (true, vec![7]), (false, vec![7])]
        );
        let long = [(Target::All, 30_000); 3];
        assert_eq!(
            runs(&datagrams(&long), 64),
            [(true, vec![30_000; 2]), (true, vec![30_000])]
        );
    }
}
