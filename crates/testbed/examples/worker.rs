//! A tokio node with the arguments, the orders and the output of the example `std_udp`, for the
//! test of a cluster that mixes both: `worker ID KEY_FILE DIRECTORY ADDRESS:PORT...`

use ringwright::Node;
use ringwright::resource::{Agent, Resource, ResourceGuard, Result};

struct Worker(bool);

impl Agent for Worker {
    async fn start(&mut self, guard: ResourceGuard) -> Result {
        println!("working with token {}", guard.token());
        self.0 = true;
        Ok(())
    }

    async fn stop(&mut self) -> Result {
        self.0 = false;
        Ok(())
    }

    async fn monitor(&mut self) -> Result<bool> {
        Ok(self.0)
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let [me, key, directory, peers @ ..] = &words[..] else {
        return Err("usage: worker ID KEY_FILE DIRECTORY ADDRESS:PORT...".into());
    };
    let node = Node::builder(me.parse::<u32>()?)
        .peers((1..).zip(peers))
        .key(ringwright::key_file(key)?)
        .store(directory)
        .resource(Resource::leased("worker"), Worker(false))
        .start()
        .await?;
    let (mut events, runtime) = (node.events(), tokio::runtime::Handle::current());
    std::thread::spawn(move || {
        for line in std::io::stdin().lines().map_while(std::io::Result::ok) {
            let _ = runtime.block_on(node.set_standby(line == "standby"));
        }
    });
    loop {
        println!("{}", events.recv().await?);
    }
}
