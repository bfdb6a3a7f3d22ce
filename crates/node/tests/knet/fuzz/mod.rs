//! Runs the fuzz target on randomly edited recorded packets, without a fuzzer.

mod subject;

use crate::captures::datagrams;

#[test]
fn random_inputs_do_not_panic() {
    let recorded: Vec<_> = ["frag", "links"]
        .iter()
        .flat_map(|file| datagrams(&format!("knet_{file}.pcap")))
        .collect();
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut random = |bound: usize| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        usize::try_from(state >> 11).unwrap() % bound
    };
    let byte = |number: usize| u8::try_from(number).unwrap();
    for _ in 0..3000 {
        let mut data = Vec::new();
        for _ in 0..random(30) {
            let packet = &recorded[random(recorded.len())];
            let len = packet.len().min(255);
            // Mostly datagrams of a neighbour.
            data.extend([byte(random(12)), byte(len), byte(random(4))]);
            data.extend_from_slice(&packet[..len]);
        }
        for _ in 0..random(10).min(data.len()) {
            let place = random(data.len());
            data[place] = byte(random(256));
        }
        subject::run(&data);
        subject::run(&recorded[random(recorded.len())]);
    }
}

#[test]
fn the_corpus_does_not_panic() {
    let corpus = concat!(env!("CARGO_MANIFEST_DIR"), "/../../fuzz/corpus/knet");
    let files: Vec<_> = std::fs::read_dir(corpus).unwrap().collect();
    assert!(files.len() >= 2);
    for file in files {
        subject::run(&std::fs::read(file.unwrap().path()).unwrap());
    }
}
