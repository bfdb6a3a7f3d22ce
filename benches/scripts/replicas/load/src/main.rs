//! Clients of a key-value store: `load map|etcd ADDRESS:PORT,… CLIENTS SECONDS set|get|gap`.
//!
//! With `set` and `get`, each client has its own connection and sends one request at a time. Prints
//! answers per second, and the median and the 99th percentile of the time to an answer in
//! microseconds. With `gap`, a write starts every 10 ms regardless of the others; prints the
//! longest time without an acknowledged one in milliseconds.

mod measure;

use std::time::{Duration, Instant};

use h2::client::SendRequest;
use measure::{Ask, Failure, VALUE};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

/// A connection to a store.
enum Client {
    /// To ringwright's example `map`, or a server with the same line protocol.
    Map(BufReader<TcpStream>),
    /// To etcd over gRPC, with the URL of its service.
    Etcd(SendRequest<Body>, String),
}

type Body = std::io::Cursor<Vec<u8>>;

impl Client {
    async fn connect(kind: &str, address: &str) -> Result<Self, Failure> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        if kind == "map" {
            return Ok(Self::Map(BufReader::new(stream)));
        }
        let (requests, connection) = h2::client::Builder::new().handshake(stream).await?;
        tokio::spawn(connection);
        Ok(Self::Etcd(
            requests,
            format!("http://{address}/etcdserverpb.KV/"),
        ))
    }
}

impl Ask for Client {
    async fn ask(&mut self, key: u64, writes: bool) -> Result<(), Failure> {
        let key = measure::name(key);
        match self {
            Self::Map(stream) => {
                let line = if writes {
                    format!("set {key} {VALUE}\n")
                } else {
                    format!("get {key}\n")
                };
                stream.get_mut().write_all(line.as_bytes()).await?;
                let mut answer = String::new();
                stream.read_line(&mut answer).await?;
                if answer.starts_with(if writes { "stored " } else { VALUE }) {
                    Ok(())
                } else {
                    Err(answer.into())
                }
            }
            Self::Etcd(requests, url) => {
                // The two protobuf fields and gRPC's length prefix are encoded by hand.
                let mut message = vec![0x0a, u8::try_from(key.len())?];
                message.extend(key.as_bytes());
                if writes {
                    message.extend([0x12, u8::try_from(VALUE.len())?]);
                    message.extend(VALUE.as_bytes());
                }
                let mut body = vec![0];
                body.extend(u32::try_from(message.len())?.to_be_bytes());
                body.extend(message);
                let method = if writes { "Put" } else { "Range" };
                let request = http::Request::post(format!("{url}{method}"))
                    .header("content-type", "application/grpc")
                    .header("te", "trailers")
                    .body(())?;
                *requests = requests.clone().ready().await?;
                let (answer, mut sending) = requests.send_request(request, false)?;
                sending.send_data(Body::new(body), true)?;
                let mut answer = answer.await?.into_body();
                let mut length = 0;
                while let Some(data) = answer.data().await {
                    let data = data?;
                    length += data.len();
                    answer.flow_control().release_capacity(data.len())?;
                }
                let end = answer.trailers().await?.unwrap_or_default();
                let is_whole = writes || length > VALUE.len();
                if end.get("grpc-status").is_some_and(|code| code == "0") && is_whole {
                    Ok(())
                } else {
                    Err(format!("{end:?}").into())
                }
            }
        }
    }
}

async fn connect(kind: &str, addresses: &[&str], count: usize) -> Result<Vec<Client>, Failure> {
    let mut clients = Vec::new();
    for address in addresses.iter().cycle().take(count) {
        clients.push(Client::connect(kind, address).await?);
    }
    Ok(clients)
}

/// Starts a write every 10 ms, and prints the longest time in ms without an acknowledged one.
async fn gap(kind: &str, address: &str, time: Duration) -> Result<(), Failure> {
    let (begin, mut running) = (Instant::now(), Vec::new());
    while begin.elapsed() < time {
        let mut client = Client::connect(kind, address).await?;
        running.push(tokio::spawn(async move {
            let asked = tokio::time::timeout(Duration::from_secs(5), client.ask(1, true));
            matches!(asked.await, Ok(Ok(()))).then(Instant::now)
        }));
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    // Count the time up to now as well, because writes may never resume.
    let mut answered = vec![Instant::now()];
    for client in running {
        answered.extend(client.await?);
    }
    answered.sort_unstable();
    let gaps = answered.windows(2).map(|pair| pair[1] - pair[0]);
    println!("{}", gaps.max().unwrap_or(time).as_millis());
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let [kind, addresses, clients, seconds, what] = &words[..] else {
        return Err("usage: load map|etcd ADDRESS:PORT,… CLIENTS SECONDS set|get|gap|fill".into());
    };
    let addresses: Vec<&str> = addresses.split(',').collect();
    let time = Duration::from_secs_f64(seconds.parse()?);
    match &**what {
        "gap" => gap(kind, addresses[0], time).await,
        "fill" => measure::fill(connect(kind, &addresses, 200).await?).await,
        what => {
            let clients = connect(kind, &addresses, clients.parse()?).await?;
            measure::load(clients, time, what == "set").await
        }
    }
}
