//! Fuzzes the reader of the syntax of `crm configure`.

#![no_main]

#[path = "../../crates/scheduler/tests/crm/subject.rs"]
mod subject;

libfuzzer_sys::fuzz_target!(|data: &[u8]| subject::run(data));
