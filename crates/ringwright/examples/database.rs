//! A replicated map that is kept in an embedded database (redb), so that it may be far larger than
//! the memory.
//!
//! `database 1 127.0.0.1,127.0.0.2,127.0.0.3 /tmp/database1` runs node 1 of three, which serves TCP
//! port 7000 of its address. Connect with `nc 127.0.0.1 7000`, and type `set KEY VALUE`, `get KEY`
//! or `status`.
//!
//! The nodes share the key in `~/.ringwright-example-key`, which the first node creates. Copy that
//! file to other machines.
//!
//! Each node needs an IP address of its own. A Mac gets more loopback addresses with
//! `sudo ifconfig lo0 alias 127.0.0.2`.

use std::collections::BTreeMap;
use std::error::Error;
use std::io::{self, Read, Write};
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use redb::{
    Database, Durability, ReadTransaction, ReadableDatabase, ReadableTable, TableDefinition,
    WriteTransaction,
};
use ringwright::Node;
use ringwright::replication::{Checkpoint, Replica, Storage, WithStorage};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// The table with the map's keys and values.
const VALUES: TableDefinition<&[u8], &[u8]> = TableDefinition::new("values");
/// The table with the index of the last command that was applied.
const APPLIED: TableDefinition<(), u64> = TableDefinition::new("applied");
/// The size of redb's page cache.
const CACHE_BYTES: usize = 32 << 20;

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// The replicated state.
struct Map(Arc<Database>);

/// A consistent view of the database, from which a snapshot is written.
struct View(Arc<Database>, ReadTransaction);

impl Map {
    fn open(path: &Path) -> Result<Self> {
        let database = Database::builder()
            .set_cache_size(CACHE_BYTES)
            .create(path)?;
        let change = database.begin_write()?;
        drop((change.open_table(VALUES)?, change.open_table(APPLIED)?));
        change.commit()?;
        Ok(Self(Arc::new(database)))
    }

    /// Changes the values and the applied index in one transaction. The transaction needn't be
    /// durable, because the replica's log has the command.
    fn change(
        &self,
        index: u64,
        change: impl FnOnce(&WriteTransaction) -> Result<()>,
    ) -> Result<()> {
        let mut transaction = self.0.begin_write()?;
        transaction.set_durability(Durability::None)?;
        change(&transaction)?;
        transaction.open_table(APPLIED)?.insert((), index)?;
        Ok(transaction.commit()?)
    }

    fn get(&self, key: &str) -> Result<String> {
        let values = self.0.begin_read()?.open_table(VALUES)?;
        let value = values.get(key.as_bytes())?;
        Ok(value
            .map(|stored| String::from_utf8_lossy(stored.value()).into())
            .unwrap_or_default())
    }
}

/// Reads one length-prefixed field of a snapshot; `None` at the end of the snapshot.
fn read_field(snapshot: &mut dyn Read) -> io::Result<Option<Vec<u8>>> {
    let mut len = [0; 4];
    match snapshot.read_exact(&mut len) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        read => read?,
    }
    let mut bytes = vec![0; u32::from_le_bytes(len) as usize];
    snapshot.read_exact(&mut bytes).map(|()| Some(bytes))
}

impl Storage for Map {
    /// A key and its new value.
    type Command = (String, String);
    type Reply = u64;
    type Checkpoint = View;

    fn apply(&mut self, index: u64, (key, value): Self::Command) -> io::Result<u64> {
        let insert = |transaction: &WriteTransaction| {
            Ok(transaction
                .open_table(VALUES)?
                .insert(key.as_bytes(), value.as_bytes())
                .map(drop)?)
        };
        self.change(index, insert)
            .map(|()| index)
            .map_err(io::Error::other)
    }

    fn applied(&self) -> io::Result<u64> {
        let index = || -> Result<_> {
            Ok(self
                .0
                .begin_read()?
                .open_table(APPLIED)?
                .get(())?
                .map_or(0, |stored| stored.value()))
        };
        index().map_err(io::Error::other)
    }

    fn checkpoint(&mut self) -> io::Result<View> {
        Ok(View(
            self.0.clone(),
            self.0.begin_read().map_err(io::Error::other)?,
        ))
    }

    fn restore(&mut self, index: u64, _: u32, snapshot: &mut dyn Read) -> io::Result<()> {
        let replace = |transaction: &WriteTransaction| {
            transaction.delete_table(VALUES)?;
            let mut values = transaction.open_table(VALUES)?;
            while let Some((key, value)) = read_field(snapshot)?.zip(read_field(snapshot)?) {
                values.insert(&*key, &*value)?;
            }
            Ok(())
        };
        self.change(index, replace).map_err(io::Error::other)
    }
}

impl Checkpoint for View {
    fn persist(&mut self) -> io::Result<()> {
        // An empty durable commit makes all earlier commits durable.
        self.0
            .begin_write()
            .map_err(io::Error::other)?
            .commit()
            .map_err(io::Error::other)
    }

    fn write(&mut self, snapshot: &mut dyn Write) -> io::Result<()> {
        let mut write = || -> Result<()> {
            for pair in self.1.open_table(VALUES)?.iter()? {
                let (key, value) = pair?;
                for field in [key.value(), value.value()] {
                    snapshot.write_all(&u32::try_from(field.len())?.to_le_bytes())?;
                    snapshot.write_all(field)?;
                }
            }
            Ok(())
        };
        write().map_err(io::Error::other)
    }
}

async fn answer(map: &Replica<WithStorage<Map>>, line: &str) -> Result<String> {
    Ok(match *line.splitn(3, ' ').collect::<Vec<_>>() {
        ["set", key, value] => format!("stored {}", map.apply((key.into(), value.into())).await?),
        ["get", key] => {
            let key = key.to_owned();
            map.read(move |map| map.get(&key)).await??
        }
        ["status"] => format!("{:?}", map.status().await?),
        _ => "set KEY VALUE, get KEY or status".into(),
    })
}

async fn serve(map: Replica<WithStorage<Map>>, client: TcpStream) -> io::Result<()> {
    let (reader, mut writer) = client.into_split();
    let mut lines = BufReader::new(reader).lines();
    while let Some(line) = lines.next_line().await? {
        let answer = answer(&map, &line)
            .await
            .unwrap_or_else(|error| error.to_string());
        writer.write_all((answer + "\n").as_bytes()).await?;
    }
    Ok(())
}

#[tokio::main]
async fn main() -> Result<()> {
    let args: Vec<String> = std::env::args().collect();
    let [_, me, peers, directory] = &args[..] else {
        return Err("usage: database ID ADDRESS,ADDRESS,… DIRECTORY".into());
    };
    let peers: std::result::Result<Vec<IpAddr>, _> = peers.split(',').map(str::parse).collect();
    let (me, peers) = (me.parse()?, (1..).zip(peers?).collect::<BTreeMap<u32, _>>());
    let listener = TcpListener::bind((peers[&me], 7000)).await?;
    let home = std::env::home_dir().ok_or("there is no home directory for the key")?;
    let key = ringwright::key_file(home.join(".ringwright-example-key"))?;
    let node = Node::builder(me)
        .replication()
        .peers(peers)
        .key(key)
        .store(directory)
        .start()
        .await?;
    let map = Map::open(&Path::new(directory).join("map.redb"))?;
    let map = node.replica("map", WithStorage(map)).await?;
    loop {
        tokio::spawn(serve(map.clone(), listener.accept().await?.0));
    }
}
