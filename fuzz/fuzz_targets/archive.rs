//! Fuzzes the readers of compressed files and tar archives.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ringwright_explain::fuzz::archive(data));
