//! Fuzzes the parser and the lints of corosync.conf.

#![no_main]

#[path = "../../crates/conf/tests/fuzz/subject.rs"]
mod subject;

libfuzzer_sys::fuzz_target!(|data: &[u8]| subject::run(data));
