//! Serves `ringwright cpg watch` and `ringwright cpg send`: joins a process group on behalf of a
//! client of the control socket, and relays its messages.

use std::io;

use bytes::Bytes;
use ringwright_runtime::control::{Client, error};
use ringwright_runtime::{GroupSender, GroupSession, NodeHandle, SessionEnded};
use ringwright_totem::{GroupName, group};
use tokio::sync::mpsc;

use crate::answers::ring::group_event;
use crate::control::report::Payload;
use crate::control::{Answer, REQUEST_MAX};

/// The most messages that are read from the client before the ring has accepted them. Beyond that,
/// the client has to wait.
const READ_AHEAD: usize = 16;

async fn join(handle: &NodeHandle, name: &str) -> Result<GroupSession, String> {
    let group = GroupName::try_from(name).map_err(|error| error.to_string())?;
    handle
        .join_group(group)
        .await
        .map_err(|error| error.to_string())
}

/// Reports the events of a group until the client hangs up.
pub(super) async fn watch(handle: &NodeHandle, name: &str, mut client: Client) -> io::Result<()> {
    let mut session = match join(handle, name).await {
        Ok(session) => session,
        Err(why) => return client.answer(&error::<()>(why)).await,
    };
    loop {
        let event = tokio::select! {
            event = session.recv() => event,
            () = client.hung_up() => return Ok(()),
        };
        match event {
            Ok(event) => client.answer(&Answer::Ok(group_event(&event))).await?,
            Err(ended) => return client.answer(&error::<()>(ended)).await,
        }
    }
}

/// Sends the client's messages to a group, and answers once this node has delivered all of them.
pub(super) async fn send(handle: &NodeHandle, name: &str, mut client: Client) -> io::Result<()> {
    let answer = match join(handle, name).await {
        Ok(session) => send_all(session, &mut client).await,
        Err(why) => Err(why),
    };
    client.answer(&answer.map_or_else(error, Answer::Ok)).await
}

/// Sends all messages of the client and then leaves the group. Returns the number of messages that
/// were delivered.
async fn send_all(mut session: GroupSession, client: &mut Client) -> Result<u64, String> {
    let (lines, read) = mpsc::channel(READ_AHEAD);
    let feeding = forward_messages(client, lines, session.sender().clone(), read);
    tokio::pin!(feeding);
    let (own, mut delivered, mut fed) = (session.process(), 0, None);
    loop {
        // Keep receiving events while messages wait for the ring: a slow reader would be removed
        // from the group.
        let event = tokio::select! {
            event = session.recv() => event,
            result = &mut feeding, if fed.is_none() => {
                fed = Some(result);
                session.leave().await.map_err(|ended| ended.to_string())?;
                continue;
            }
        };
        match event {
            Ok(group::Event::Message { from, .. }) if from == own => delivered += 1,
            Ok(_) => {}
            Err(SessionEnded::Left) => return fed.unwrap_or(Ok(())).map(|()| delivered),
            Err(ended) => return Err(ended.to_string()),
        }
    }
}

/// Passes the client's messages to the node, reading slightly ahead.
async fn forward_messages(
    client: &mut Client,
    lines: mpsc::Sender<Bytes>,
    sender: GroupSender,
    mut read: mpsc::Receiver<Bytes>,
) -> Result<(), String> {
    let reading = async move {
        while let Some(line) = client
            .line::<Payload>(REQUEST_MAX)
            .await
            .map_err(|e| e.to_string())?
        {
            let payload = line.map_err(|malformed| malformed.to_string())?;
            let payload = payload.into_bytes().ok_or("a payload is not hexadecimal")?;
            if lines.send(payload.into()).await.is_err() {
                break;
            }
        }
        Ok(())
    };
    let sending = async move {
        while let Some(payload) = read.recv().await {
            sender.send(payload).await.map_err(|e| e.to_string())?;
        }
        Ok(())
    };
    let (read, sent) = tokio::join!(reading, sending);
    sent.and(read)
}
