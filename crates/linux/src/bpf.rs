//! Socket filters, with which the kernel drops what would only wake this process (`linux/filter.h`).

use std::io;
use std::os::fd::AsFd;

use socket2::{SockFilter, SockRef};

/// A number in a packet, in network order.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Field {
    /// The byte at this offset.
    Byte(u32),
    /// Two bytes.
    Half(u32),
    /// Four bytes.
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
        let (load, offset) = match field {
            Field::Byte(offset) => (0x30, offset),
            Field::Half(offset) => (0x28, offset),
            Field::Word(offset) => (0x20, offset),
            Field::Interface => (0x20, INTERFACE),
        };
        program.extend([
            SockFilter::new(load, 0, 0, offset),
            SockFilter::new(JUMP_IF_EQUAL, 1, 0, value),
            SockFilter::new(RETURN, 0, 0, 0),
        ]);
    }
    program.push(SockFilter::new(RETURN, 0, 0, u32::MAX));
    SockRef::from(socket).attach_filter(&program)
}
