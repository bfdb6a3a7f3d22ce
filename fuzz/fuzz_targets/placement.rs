#![no_main]

#[path = "../../crates/pacemaker/placement/tests/fuzz/subject.rs"]
mod subject;

libfuzzer_sys::fuzz_target!(|data: &[u8]| subject::run(data));
