//! Encodes and decodes the two messages of libqb's handshake, which `listener` exchanges with each
//! new client.
//!
//! The client sends a hello of 24 bytes. The server's reply of 12328 bytes either refuses the
//! client, or names the transport and its files.

use std::ffi::OsString;

use ringwright_totem::wire::{Malformed, Reader, Writer};

use crate::libqb::MESSAGE_MAX;

/// Length of the client's hello in bytes.
pub(crate) const HELLO_LEN: usize = 24;
/// The length of the server's reply in bytes.
const REPLY_LEN: u32 = 12328;
/// The space for each of the three names in the reply, in bytes.
const NAME_LEN: usize = 4096;
/// The id of both messages.
const HANDSHAKE: i32 = -1;

/// The transport for messages, chosen by the server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum IpcTransport {
    /// Datagram sockets, which Pacemaker doesn't support.
    Socket = 0,
    /// Rings in shared memory, corosync's default.
    #[default]
    SharedMemory = 1,
}

/// Why a client is refused, as a Linux error number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The daemon isn't ready yet; clients retry.
    NotReady = libc::EAGAIN as isize,
    /// This user may not use the service.
    NoAccess = libc::EACCES as isize,
    /// No file descriptors or memory are left.
    Exhausted = libc::EMFILE as isize,
}

/// Checks a client's hello. The buffer size that the client asks for is ignored, since all
/// connections get the same size.
pub(crate) fn check(hello: &[u8; HELLO_LEN]) -> Result<(), Malformed> {
    let id = Reader::new(hello).i32()?;
    if id != HANDSHAKE {
        return Err(Malformed::OutOfRange {
            field: "handshake id",
            value: u64::from(id.unsigned_abs()),
            max: 0,
        });
    }
    Ok(())
}

/// Returns the reply that accepts a client, with the three names that its transport needs.
pub(crate) fn accept(transport: IpcTransport, names: &[OsString; 3]) -> Vec<u8> {
    reply(0, transport, names)
}

/// Returns the reply that refuses a client.
pub(crate) fn refuse(reason: Refusal) -> Vec<u8> {
    reply(
        -(reason as i32),
        IpcTransport::SharedMemory,
        &Default::default(),
    )
}

/// Encodes the server's reply. `error` is 0, or a negated Linux error number.
fn reply(error: i32, transport: IpcTransport, names: &[OsString; 3]) -> Vec<u8> {
    let mut w = Writer::with_capacity(REPLY_LEN as usize);
    w.i32(HANDSHAKE).zeros(4).padded_u32(REPLY_LEN);
    w.i32(error).zeros(4).u32(transport as u32);
    // The last eight bytes are a cookie of the server.
    w.u32(u32::try_from(MESSAGE_MAX).unwrap_or(u32::MAX)).u64(0);
    for name in names {
        let name = name.as_encoded_bytes();
        let name = &name[..name.len().min(NAME_LEN - 1)];
        w.bytes(name).zeros(NAME_LEN - name.len());
    }
    w.finish().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As recorded from corosync 3.1.7, except for the cookie.
    #[test]
    fn the_reply_matches_corosync() {
        let names = ["/dev/shm/a", "/dev/shm/b", "/dev/shm/c"].map(OsString::from);
        let reply = accept(IpcTransport::SharedMemory, &names);
        assert_eq!(reply.len(), 12328);
        let start = [
            0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0, 0x28, 0x30, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
            0, 1, 0, 0, 0, 0, 0, 0x10, 0,
        ];
        assert_eq!(reply[..32], start);
        for (at, name) in [40, 4136, 8232].into_iter().zip(&names) {
            let name = name.as_encoded_bytes();
            assert_eq!(&reply[at..at + name.len()], name);
            assert_eq!(reply[at + name.len()], 0);
        }
        assert_eq!(refuse(Refusal::NoAccess)[16..20], (-13_i32).to_le_bytes());
    }

    #[test]
    fn a_hello_needs_the_handshake_id() {
        let mut hello = [0; HELLO_LEN];
        assert!(check(&hello).is_err());
        hello[..4].fill(0xff);
        assert!(check(&hello).is_ok());
    }
}
