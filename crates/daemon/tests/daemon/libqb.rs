//! The server with a test client: well-behaved, slow, malicious, or disconnecting at any moment.

use std::fs::{File, OpenOptions};
use std::io::{Read, Write};
use std::os::unix::fs::FileExt;
use std::os::unix::net::UnixStream as StdStream;

use bytes::Bytes;
use ringwright_daemon::libqb::message::cpg;
use ringwright_daemon::libqb::{Events, Handshake, IpcTransport, MESSAGE_MAX, Requests, Service};
use ringwright_totem::NodeId;
use ringwright_totem::group::Process;
use tokio::net::UnixStream;
use tokio::task::yield_now;

const HELLO: [u8; 24] = {
    let mut hello = [0; 24];
    (hello[0], hello[1], hello[2], hello[3]) = (0xff, 0xff, 0xff, 0xff);
    hello[8] = 24;
    hello[18] = 0x10;
    hello
};

/// A ring as the client sees it.
struct Ring {
    header: File,
    data: File,
    at: u32,
}

const WORDS: u32 = 1_052_672 / 4;

impl Ring {
    fn open(name: &str) -> Self {
        let open = |suffix: &str| {
            let mut options = OpenOptions::new();
            let file = options
                .read(true)
                .write(true)
                .open(name.to_owned() + suffix);
            file.expect("the server has created the file")
        };
        Self {
            header: open("-header"),
            data: open("-data"),
            at: 0,
        }
    }

    fn field(&self, at: u64) -> u32 {
        let mut bytes = [0; 4];
        self.header.read_exact_at(&mut bytes, at).unwrap();
        u32::from_le_bytes(bytes)
    }

    /// Returns how many bytes fit before the ring wraps, and the offset of the first.
    fn split(at: u32, len: usize) -> (usize, u64) {
        let start = u64::from(at % WORDS) * 4;
        let to_end = usize::try_from(u64::from(WORDS) * 4 - start).unwrap();
        (len.min(to_end), start)
    }

    fn write(&mut self, message: &[u8]) {
        let len = u32::try_from(message.len()).unwrap();
        let head = [len.to_le_bytes(), [0xa1; 4]].concat();
        let bytes = [&head, message].concat();
        let (first, start) = Self::split(self.at, bytes.len());
        self.data.write_all_at(&bytes[..first], start).unwrap();
        self.data.write_all_at(&bytes[first..], 0).unwrap();
        self.at = (self.at + 2 + len.div_ceil(4)) % WORDS;
        self.header.write_all_at(&self.at.to_le_bytes(), 0).unwrap();
    }

    /// Reads the next message once the semaphore announces it. Doesn't decrement the semaphore,
    /// which only this client reads.
    async fn read(&mut self, number: u32) -> Vec<u8> {
        while self.field(8208) < number {
            yield_now().await;
        }
        let mut head = vec![0; 8];
        self.copy(self.at, &mut head);
        assert_eq!(head[4..], [0xa1; 4]);
        let len = u32::from_le_bytes(head[..4].try_into().unwrap());
        let mut message = vec![0; len as usize];
        self.copy(self.at + 2, &mut message);
        self.at = (self.at + 2 + len.div_ceil(4)) % WORDS;
        self.header.write_all_at(&self.at.to_le_bytes(), 4).unwrap();
        message
    }

    fn copy(&self, at: u32, bytes: &mut [u8]) {
        let (first, start) = Self::split(at, bytes.len());
        let (first, rest) = bytes.split_at_mut(first);
        self.data.read_exact_at(first, start).unwrap();
        self.data.read_exact_at(rest, 0).unwrap();
    }
}

struct Client {
    stream: StdStream,
    requests: Ring,
    responses: Ring,
    events: Ring,
}

impl Client {
    fn send(&mut self, request: &[u8]) {
        self.requests.write(request);
        self.stream.write_all(&[0]).unwrap();
    }
}

fn names(reply: &[u8]) -> [String; 3] {
    [40, 4136, 8232].map(|at| {
        let name = reply[at..].split(|byte| *byte == 0).next().unwrap();
        String::from_utf8(name.to_vec()).unwrap()
    })
}

/// Both ends of a new connection.
async fn connect() -> (Client, Requests, Events) {
    let (stream, server) = StdStream::pair().unwrap();
    server.set_nonblocking(true).unwrap();
    let handshake = Handshake::new(UnixStream::from_std(server).unwrap(), Service::Cpg).unwrap();
    (&stream).write_all(&HELLO).unwrap();
    handshake.receive_hello().await.unwrap();
    let (requests, events) = handshake.accept(IpcTransport::SharedMemory).unwrap();
    let mut reply = vec![0; 12328];
    (&stream).read_exact(&mut reply).unwrap();
    let [request, response, event] = names(&reply).map(|name| Ring::open(&name));
    let client = Client {
        stream,
        requests: request,
        responses: response,
        events: event,
    };
    (client, requests, events)
}

/// Returns a payload that depends on its number.
fn payload(number: usize, len: usize) -> Vec<u8> {
    let byte = |at| u8::try_from((number + at / 3) % 256).unwrap();
    (0..len).map(byte).collect()
}

fn event(number: usize, len: usize) -> ringwright_daemon::libqb::Message {
    let from = Process {
        node: NodeId(1),
        pid: 7,
    };
    let payload = Bytes::from(payload(number, len));
    let group = b"group"[..].try_into().unwrap();
    cpg::deliver(&group, from, &payload).next().unwrap()
}

/// Returns lengths up to the maximum, mostly short, so that messages wrap at many offsets.
fn len(number: usize) -> usize {
    let most = MESSAGE_MAX - 256;
    match number % 50 {
        0 => most - number % 7,
        1..10 => number * 7919 % 70_000,
        _ => number * 31 % 300,
    }
}

#[tokio::test]
async fn messages_of_all_lengths_arrive_in_both_directions() {
    let (mut client, mut requests, mut events) = connect().await;
    let mut received = Vec::new();
    for number in 0..600 {
        let sent = payload(number, len(number));
        client.send(&sent);
        if number % 3 == 0 && sent.len() < 100_000 {
            client.send(&sent);
            requests.recv(&mut received).await.unwrap();
            assert!(received.pop().unwrap() == sent, "request {number}");
        } else {
            requests.recv(&mut received).await.unwrap();
        }
        assert!(received.pop().unwrap() == sent, "request {number}");
        let response = event(number, len(number));
        requests.respond(&response).unwrap();
        events.push(response).unwrap();
        assert!(events.flush().unwrap());
        let next = u32::try_from(number + 1).unwrap();
        for ring in [&mut client.responses, &mut client.events] {
            let read = ring.read(next).await;
            assert!(read[184..] == sent, "response {number}");
        }
        // One byte for the event, none for the response.
        assert_eq!(client.stream.read(&mut [0; 9]).unwrap(), 1);
    }
}

#[tokio::test]
async fn events_for_a_slow_client_are_queued_up_to_a_limit() {
    let (mut client, _requests, mut events) = connect().await;
    let count = 3000;
    for number in 0..count {
        events.push(event(number, 3000)).unwrap();
    }
    assert!(!events.flush().unwrap());
    for number in 0..count {
        // Tokio must notice that the socket is writable again.
        yield_now().await;
        events.flush().unwrap();
        let next = u32::try_from(number + 1).unwrap();
        let read = client.events.read(next).await;
        client.stream.read_exact(&mut [0]).unwrap();
        assert!(read[184..] == payload(number, 3000), "event {number}");
    }
    assert!(events.flush().unwrap());
    // Copies share their payload.
    let large = event(0, 1_000_000);
    let queued = (0..1000).take_while(|_| events.push(large.clone()).is_ok());
    assert!((500..540).contains(&queued.count()));
}

#[tokio::test]
async fn a_malicious_client_only_ends_its_own_connection() {
    type Attack = fn(&mut Client);
    let attacks: [(&str, Attack); 7] = [
        ("truncates the data", |client| {
            client.requests.data.set_len(0).unwrap();
            client.responses.data.set_len(0).unwrap();
            client.events.data.set_len(0).unwrap();
        }),
        ("truncates the headers", |client| {
            for ring in [&client.requests, &client.responses, &client.events] {
                ring.header.set_len(0).unwrap();
            }
        }),
        ("announces missing messages", |client| {
            client.stream.write_all(&[0; 64]).unwrap();
        }),
        ("lies about the length", |client| {
            let head = [0xff, 0xff, 0xff, 0x7f, 0xa1, 0xa1, 0xa1, 0xa1];
            let at = u64::from(client.requests.at) * 4;
            client.requests.data.write_all_at(&head, at).unwrap();
        }),
        ("moves the positions ahead", |client| {
            for ring in [&client.responses, &client.events] {
                ring.header.write_all_at(&[0xff; 8], 0).unwrap();
            }
        }),
        ("fills everything with ones", |client| {
            for ring in [&client.requests, &client.responses, &client.events] {
                ring.header.write_all_at(&[0xff; 8252], 0).unwrap();
                let ones = vec![0xff; 1_052_672];
                ring.data.write_all_at(&ones, 0).unwrap();
            }
        }),
        ("hangs up", |client| {
            client.stream.shutdown(std::net::Shutdown::Both).unwrap();
        }),
    ];
    for (what, attack) in attacks {
        let (mut client, mut requests, mut events) = connect().await;
        let mut received = Vec::new();
        client.send(b"a request");
        requests.recv(&mut received).await.unwrap();
        attack(&mut client);
        // The disconnection may be noticed here or later.
        let _ = client.stream.write_all(&[0]);
        let next = requests.recv(&mut received).await;
        let mut ended = next.is_err();
        for number in 0..3 {
            ended |= requests.respond(&event(number, 500_000)).is_err();
            events.push(event(number, 500_000)).unwrap();
            ended |= events.flush().is_err();
        }
        assert!(ended, "{what}");
    }
}

#[tokio::test]
async fn a_client_may_disconnect_during_the_handshake() {
    for sent in 0..=HELLO.len() {
        let (stream, server) = StdStream::pair().unwrap();
        server.set_nonblocking(true).unwrap();
        let handshake =
            Handshake::new(UnixStream::from_std(server).unwrap(), Service::Cmap).unwrap();
        (&stream).write_all(&HELLO[..sent]).unwrap();
        drop(stream);
        let hello = handshake.receive_hello().await;
        assert_eq!(hello.is_ok(), sent == HELLO.len());
        if hello.is_ok() {
            assert!(handshake.accept(IpcTransport::SharedMemory).is_err());
        }
    }
}

#[tokio::test]
async fn shared_memory_is_removed_with_the_connection() {
    let (client, requests, events) = connect().await;
    let directory = std::fs::read_link(format!("/proc/self/fd/{}", {
        use std::os::fd::AsRawFd;
        client.requests.data.as_raw_fd()
    }));
    let directory = directory.unwrap().parent().unwrap().to_owned();
    assert!(directory.exists());
    drop(requests);
    assert!(directory.exists());
    drop(events);
    assert!(!directory.exists());
    // The client sees that the server has closed the connection.
    assert_eq!(client.requests.field(8204), 0);
}
