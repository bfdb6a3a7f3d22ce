//! Blocking rtnetlink requests, with which `follow` and `address` read and change interfaces,
//! addresses and routes.
//!
//! The kernel processes a request during the call that sends it. So a caller that reads the clock
//! just before the call knows from when an address's lifetime counts.

use std::cell::Cell;
use std::io;

use rtnetlink::packet_core::{
    NLM_F_ACK, NLM_F_DUMP, NLM_F_REQUEST, NetlinkMessage, NetlinkPayload,
};
use rtnetlink::packet_route::RouteNetlinkMessage;
use rtnetlink::sys::{Socket, SocketAddr, protocols::NETLINK_ROUTE};

thread_local! {
    /// The socket of this thread's last request. It is kept open, so that addresses can still be
    /// renewed when the process has run out of file descriptors.
    static IDLE: Cell<Option<Socket>> = const { Cell::new(None) };
}

/// Requests a change. Errors are the kernel's own. Blocks.
pub(crate) fn change(message: RouteNetlinkMessage, flags: u16) -> io::Result<()> {
    request(message, NLM_F_ACK | flags, |_| ())
}

/// Requests a table, and returns the entries that `keep` maps to `Some`. Blocks.
pub(crate) fn dump<T>(
    message: RouteNetlinkMessage,
    keep: impl Fn(RouteNetlinkMessage) -> Option<T>,
) -> io::Result<Vec<T>> {
    let mut table = Vec::new();
    request(message, NLM_F_DUMP, |entry| table.extend(keep(entry)))?;
    Ok(table)
}

/// Opens a socket to the kernel's rtnetlink.
fn open() -> io::Result<Socket> {
    let mut socket = Socket::new(NETLINK_ROUTE)?;
    socket.bind_auto()?;
    socket.connect(&SocketAddr::new(0, 0))?;
    Ok(socket)
}

/// Sends a request, and reads the answers up to and including the final answer.
fn request(
    message: RouteNetlinkMessage,
    flags: u16,
    mut entry: impl FnMut(RouteNetlinkMessage),
) -> io::Result<()> {
    let socket = IDLE.take().map_or_else(open, Ok)?;
    let mut message = NetlinkMessage::from(message);
    message.header.flags = NLM_F_REQUEST | flags;
    message.finalize();
    let mut bytes = vec![0; message.buffer_len()];
    message.serialize(&mut bytes);
    socket.send(&bytes, 0)?;
    loop {
        let (bytes, _) = socket.recv_from_full()?;
        let mut rest = bytes.as_slice();
        while !rest.is_empty() {
            let message = NetlinkMessage::deserialize(rest).map_err(io::Error::other)?;
            // Messages are aligned to four bytes.
            let length = (message.header.length as usize).next_multiple_of(4);
            rest = rest.get(length..).unwrap_or_default();
            let result = match message.payload {
                NetlinkPayload::InnerMessage(message) => {
                    entry(message);
                    continue;
                }
                NetlinkPayload::Error(error) if error.code.is_some() => Err(error.to_io()),
                // An "error" without a code is netlink's acknowledgement.
                NetlinkPayload::Error(_) | NetlinkPayload::Done(_) => Ok(()),
                _ => continue,
            };
            // The socket is only reused after the final answer. Otherwise the next request would
            // get the remaining answers.
            IDLE.set(Some(socket));
            return result;
        }
    }
}
