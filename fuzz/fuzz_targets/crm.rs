//! Fuzzes the reader of the syntax of `crm configure`.

#![no_main]

#[path = "../../crates/pacemaker/cib/tests/fuzz/subject.rs"]
mod subject;

libfuzzer_sys::fuzz_target!(|data: &[u8]| subject::run(data));
