//! Enums for the knet keys whose value is one of a fixed set of words. The schema uses the same
//! lists to validate these keys.

use std::fmt;

use crate::crypto::words;

words! {
    /// `link_mode`: the links on which a node sends a message. Each node decides for itself.
    LinkMode {
        /// All usable links.
        Active = "active",
        /// The usable link with the highest priority; among equals, the one with the lowest number.
        Passive = "passive",
        /// The usable links in turn.
        RoundRobin = "rr",
    }
}

words! {
    /// `knet_transport`: the protocol below knet.
    LinkProtocol {
        /// UDP.
        Udp = "udp",
        /// SCTP, which the releases after 3.1.10 no longer support.
        Sctp = "sctp",
    }
}

words! {
    /// `knet_compression_model`: the algorithm for sent messages.
    CompressionModel {
        /// zlib.
        Zlib = "zlib",
        /// LZ4.
        Lz4 = "lz4",
        /// LZ4 with high compression.
        Lz4hc = "lz4hc",
        /// LZO.
        Lzo2 = "lzo2",
        /// LZMA.
        Lzma = "lzma",
        /// bzip2.
        Bzip2 = "bzip2",
        /// Zstandard.
        Zstd = "zstd",
    }
}
