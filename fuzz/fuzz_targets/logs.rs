//! Fuzzes the readers of logs and tool output, and the rules of `explain`.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ringwright_explain::fuzz::logs(data));
