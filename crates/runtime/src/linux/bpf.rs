//! Builds classic BPF socket filters (`linux/filter.h`).
//!
//! The sockets of floating addresses would receive every ARP frame or address notification of the
//! host. With a filter, the kernel drops the irrelevant ones without waking this process.

use std::io;
use std::os::fd::AsFd;

use socket2::{SockFilter, SockRef};

/// A field of a packet that a filter can compare. Numbers are in network byte order.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Field {
    /// The byte at this offset.
    Byte(u32),
    /// The two bytes at this offset.
    Half(u32),
    /// The four bytes at this offset.
    Word(u32),
    /// The index of the interface on which the packet arrived.
    Interface,
}

/// Lets a socket receive only packets in which all these fields have these values.
pub(crate) fn receive_only(socket: &impl AsFd, fields: &[(Field, u32)]) -> io::Result<()> {
    const JUMP_IF_EQUAL: u16 = 0x15;
    const RETURN: u16 = 0x06;
    /// `SKF_AD_OFF + SKF_AD_IFINDEX`.
    const INTERFACE: u32 = 0xffff_f008;
    let mut program = Vec::new();
    for &(field, value) in fields {
        // The numbers are BPF's opcodes for loading 1, 2 or 4 bytes at an absolute offset.
        let (load, offset) = match field {
            Field::Byte(offset) => (0x30, offset),
            Field::Half(offset) => (0x28, offset),
            Field::Word(offset) => (0x20, offset),
            Field::Interface => (0x20, INTERFACE),
        };
        // If the field has the value, skip the instruction that drops the packet.
        program.extend([
            SockFilter::new(load, 0, 0, offset),
            SockFilter::new(JUMP_IF_EQUAL, 1, 0, value),
            SockFilter::new(RETURN, 0, 0, 0),
        ]);
    }
    // All fields have matched: accept the whole packet.
    program.push(SockFilter::new(RETURN, 0, 0, u32::MAX));
    SockRef::from(socket).attach_filter(&program)
}
