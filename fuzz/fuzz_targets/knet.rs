#![no_main]

#[path = "../../crates/node/tests/knet/fuzz/subject.rs"]
mod subject;

libfuzzer_sys::fuzz_target!(|data: &[u8]| subject::run(data));
