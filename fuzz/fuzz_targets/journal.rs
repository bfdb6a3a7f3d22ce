#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| ringwright_explain::trace::journal::fuzz::journal(data));
