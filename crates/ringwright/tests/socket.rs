//! Nodes on sockets that the program has bound itself.

use std::net::UdpSocket;

use ringwright::{BuildError, Builder, Node, NodeId};

/// Returns the builder of a single node on a port that the system has chosen, and a second handle
/// to its socket.
fn on_any_port() -> (Builder, UdpSocket) {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let builder = Node::builder(1)
        .key([7; 32])
        .peers([(1, socket.local_addr().unwrap())]);
    (builder.socket(socket.try_clone().unwrap()), socket)
}

#[tokio::test]
async fn a_clone_of_the_builder_restarts_the_node_on_its_port() {
    let ((first, one), (_, two)) = (on_any_port(), on_any_port());
    let peers = [
        (1, one.local_addr().unwrap()),
        (2, two.local_addr().unwrap()),
    ];
    let _first = first.peers(peers).start().await.unwrap();
    let second = Node::builder(2).key([7; 32]).peers(peers).socket(two);
    for _ in 0..2 {
        let node = second.clone().start().await.unwrap();
        let mut members = node.watch_members();
        let joined = members.wait_for(|members| members.present.len() == 2);
        tokio::time::timeout(crate::common::TIME_LIMIT, joined)
            .await
            .unwrap()
            .unwrap();
        let twice = second.clone().start().await.unwrap_err();
        assert!(twice.to_string().contains("in use"), "{twice}");
        node.shutdown().await;
    }
}

#[tokio::test]
async fn mistakes_with_sockets_are_named() {
    let refusal = async |builder: Builder| builder.start().await.unwrap_err().to_string();
    let (builder, socket) = on_any_port();
    assert!(
        refusal(builder.clone().listen("0.0.0.0:7400"))
            .await
            .contains("`listen`")
    );
    assert!(
        refusal(builder.clone().peers([(1, "127.0.0.1:0")]))
            .await
            .contains("Builder::socket")
    );
    socket.connect("127.0.0.1:9").unwrap();
    assert!(refusal(builder).await.contains("connected"));
}

#[tokio::test]
async fn a_peers_directory_is_refused() {
    let ((first, one), (_, two)) = (on_any_port(), on_any_port());
    let peers = [
        (1, one.local_addr().unwrap()),
        (2, two.local_addr().unwrap()),
    ];
    let directory = tempfile::tempdir().unwrap();
    let first = first.peers(peers).store(&directory);
    for _ in 0..2 {
        let node = first.clone().start().await.unwrap();
        node.watch_members()
            .wait_for(|members| !members.present.is_empty())
            .await
            .unwrap();
        node.shutdown().await;
    }
    let second = Node::builder(2).key([7; 32]).peers(peers).socket(two);
    let refusal = second.store(&directory).start().await.unwrap_err();
    assert!(
        matches!(refusal, BuildError::OtherNode(_, NodeId(1))),
        "{refusal}"
    );
}
