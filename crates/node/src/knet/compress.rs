//! Decompresses the messages of corosync nodes that have `knet_compression_model` set. This crate
//! itself always sends messages uncompressed.

use alloc::vec::Vec;

#[cfg(feature = "all-algorithms")]
use crate::knet::MESSAGE_LEN_MAX;

/// The names of the compression models, by their number in a packet. `lzo2`, `lzma` and `bzip2` are
/// not supported.
const MODELS: [&str; 8] = [
    "none", "zlib", "lz4", "lz4hc", "lzo2", "lzma", "bzip2", "zstd",
];

/// Largest zstd window accepted; a sender that knows the message's length needs no larger one.
#[cfg(feature = "all-algorithms")]
const ZSTD_WINDOW_MAX: u64 = 128 << 10;

/// Returns corosync's name of a compression model, `knet_compression_model`.
pub fn model(number: u8) -> &'static str {
    MODELS
        .get(usize::from(number))
        .copied()
        .unwrap_or("unknown")
}

/// Returns true if messages compressed with the model `name` can be read. Without the feature
/// `all-algorithms`, only `none` can.
pub fn is_supported(name: &str) -> bool {
    name == "none"
        || cfg!(feature = "all-algorithms") && ["zlib", "lz4", "lz4hc", "zstd"].contains(&name)
}

/// Expands a message to at most [`MESSAGE_LEN_MAX`] bytes; `None` if it is longer or damaged, or
/// the model isn't supported.
#[cfg(feature = "all-algorithms")]
pub(crate) fn expand(number: u8, bytes: &[u8]) -> Option<Vec<u8>> {
    match number {
        1 => miniz_oxide::inflate::decompress_to_vec_zlib_with_limit(bytes, MESSAGE_LEN_MAX).ok(),
        2 | 3 => {
            expand_into_buffer(|message| lz4_flex::block::decompress_into(bytes, message).ok())
        }
        7 => expand_into_buffer(|message| {
            let mut decoder = ruzstd::decoding::FrameDecoder::new();
            decoder.set_max_window_size(ZSTD_WINDOW_MAX);
            decoder.decode_all(bytes, message).ok()
        }),
        _ => None,
    }
}

/// No model is supported in this build, so the message is dropped and reported.
#[cfg(not(feature = "all-algorithms"))]
pub(crate) fn expand(_: u8, _: &[u8]) -> Option<Vec<u8>> {
    None
}

/// Runs a decompressor that writes into a buffer of the maximum message length, and returns what it
/// has written.
#[cfg(feature = "all-algorithms")]
fn expand_into_buffer(expand: impl FnOnce(&mut [u8]) -> Option<usize>) -> Option<Vec<u8>> {
    let mut message = alloc::vec![0; MESSAGE_LEN_MAX];
    let len = expand(&mut message)?;
    message.truncate(len);
    Some(message)
}

#[cfg(test)]
#[cfg(feature = "all-algorithms")]
mod tests {
    use super::*;

    /// Returns the bytes of a hexadecimal text.
    fn hex(text: &str) -> Vec<u8> {
        let digits = text
            .as_bytes()
            .chunks(2)
            .map(|two| core::str::from_utf8(two).unwrap());
        digits
            .map(|two| u8::from_str_radix(two, 16).unwrap())
            .collect()
    }

    /// The same message, compressed by the libraries that libknet uses.
    const ZLIB: &str = "789c63604002c9f9b90545a9c5c5a9290aa34c8a9800393481f7";
    const LZ4: &str = "18000100bf636f6d70726573736564200b00ff28507373656420";
    const ZSTD: &str = "28b52ffd605700b50000680000636f6d707265737365642002003c2ecac7000b";

    #[test]
    fn supported_models_decompress() {
        let message = [&[0; 13][..], &b"compressed ".repeat(30)].concat();
        for (number, text) in [(1, ZLIB), (2, LZ4), (3, LZ4), (7, ZSTD)] {
            assert!(is_supported(model(number)));
            let bytes = hex(text);
            assert_eq!(
                expand(number, &bytes).as_deref(),
                Some(&message[..]),
                "{}",
                model(number)
            );
            assert_eq!(
                expand(number, &bytes[..bytes.len() / 2]).filter(|m| *m == message),
                None
            );
        }
        for number in [0, 4, 5, 6, 8, 255] {
            assert_eq!(expand(number, &hex(ZLIB)), None);
            assert!(number == 0 || !is_supported(model(number)));
        }
    }

    #[test]
    fn decompression_bombs_are_refused() {
        let zeros = alloc::vec![0; 1 << 20];
        let zlib = miniz_oxide::deflate::compress_to_vec_zlib(&zeros, 6);
        let lz4 = lz4_flex::block::compress(&zeros);
        let zstd = ruzstd::encoding::compress_to_vec(
            &zeros[..],
            ruzstd::encoding::CompressionLevel::Fastest,
        );
        for (number, bytes) in [(1, zlib), (2, lz4), (7, zstd)] {
            assert_eq!(expand(number, &bytes), None, "{}", model(number));
        }
    }
}
