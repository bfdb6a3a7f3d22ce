//! A server that shows the upper limit for the example `map`: `bare ADDRESS:PORT` answers the same
//! requests at once, and neither stores nor replicates anything.

#[path = "../measure.rs"]
mod measure;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

async fn serve(client: TcpStream) -> std::io::Result<()> {
    let (reader, mut writer) = client.into_split();
    let mut lines = BufReader::new(reader).lines();
    let value = format!("{}\n", measure::VALUE);
    while let Some(line) = lines.next_line().await? {
        let is_write = line.starts_with("set ");
        let answer = if is_write { "stored 1\n" } else { &value };
        writer.write_all(answer.as_bytes()).await?;
    }
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), measure::Failure> {
    let address = std::env::args().nth(1).ok_or("usage: bare ADDRESS:PORT")?;
    let listener = TcpListener::bind(address).await?;
    loop {
        tokio::spawn(serve(listener.accept().await?.0));
    }
}
