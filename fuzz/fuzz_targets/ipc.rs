#![no_main]

use ringwright_daemon::libqb::message::{cfg, cmap, cpg, quorum, votequorum};

// Requests from programs may contain any bytes. Responses to valid ones must be encodable.
libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let request = bytes::Bytes::copy_from_slice(data);
    let _ = cfg::Request::decode(&request);
    let _ = cpg::Request::decode(&request);
    let _ = quorum::Request::decode(&request);
    let _ = votequorum::Request::decode(&request);
    match cmap::Request::decode(&request) {
        Ok(cmap::Request::Set(key, Ok(value))) => {
            let _ = cmap::got(Some(&value), 0);
            let _ = cmap::next(Ok((&key, &value)));
            let _ = cmap::changed(1, &key, Some(&value), None);
        }
        Ok(cmap::Request::Get(_, buffer_len)) => {
            let _ = cmap::got(Some(&ringwright_totem::cmap::Value::U8(1)), buffer_len);
        }
        _ => {}
    }
});
