//! Encrypts several packets at a time in CBC mode, which the `cbc` crate does one by one.

use aes::cipher::{
    Array, BlockCipherEncBackend, BlockCipherEncClosure, BlockSizeUser, consts::U16,
};

type Block = Array<u8, U16>;

/// Packets that are encrypted together. An AES instruction takes about four times as long to finish
/// as to start.
const LANES: usize = 4;

/// Packets to encrypt, each an initialization vector followed by whole blocks.
pub(super) struct Interleaved<'i, 'p>(pub(super) &'i mut dyn Iterator<Item = &'p mut [u8]>);

/// A packet that is being encrypted.
#[derive(Default)]
struct Lane<'p> {
    /// The last encrypted block, or the initialization vector.
    previous: Block,
    /// The blocks that aren't encrypted yet.
    rest: &'p mut [Block],
}

impl<'p> Lane<'p> {
    fn new(packet: &'p mut [u8]) -> Self {
        let (blocks, rest) = Array::slice_as_chunks_mut(packet);
        assert!(rest.is_empty(), "whole blocks");
        let (&mut previous, rest) = blocks.split_first_mut().expect("an IV comes first");
        Self { previous, rest }
    }
}

impl BlockSizeUser for Interleaved<'_, '_> {
    type BlockSize = U16;
}

#[expect(
    clippy::inline_always,
    reason = "only the caller is compiled with the processor's AES instructions"
)]
impl BlockCipherEncClosure for Interleaved<'_, '_> {
    #[inline(always)]
    fn call<B: BlockCipherEncBackend<BlockSize = U16>>(self, aes: &B) {
        let mut lanes: [Lane<'_>; LANES] = Default::default();
        for packet in self.0 {
            let free = lanes.iter_mut().find(|lane| lane.rest.is_empty());
            *free.expect("the shortest packet was finished") = Lane::new(packet);
            advance(aes, &mut lanes);
        }
        for lane in lanes {
            advance(aes, &mut [lane]);
        }
    }
}

/// Encrypts blocks of all lanes in turn until one is finished.
#[expect(clippy::inline_always, reason = "see above")]
#[inline(always)]
fn advance<B: BlockCipherEncBackend<BlockSize = U16>, const N: usize>(
    aes: &B,
    lanes: &mut [Lane<'_>; N],
) {
    let count = lanes.iter().map(|lane| lane.rest.len()).min().unwrap_or(0);
    for index in 0..count {
        for Lane { previous, rest } in &mut *lanes {
            *previous = Array::from_fn(|byte| previous[byte] ^ rest[index][byte]);
            aes.encrypt_block_inplace(previous);
            rest[index] = *previous;
        }
    }
    for lane in lanes {
        lane.rest = &mut core::mem::take(&mut lane.rest)[count..];
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::super::{Provider, RustCrypto, Suite};

    #[test]
    fn packets_of_any_lengths_are_encrypted_as_one_by_one() {
        let cipher = RustCrypto.load(Suite::SECAUTH, &[7; 32], &[]);
        let lens = [90, 90, 90, 90, 90, 3, 1, 90, 17, 2, 2, 40, 1];
        for count in 0..=lens.len() {
            let packet = |(seed, len): (u8, &usize)| (seed..=255).cycle().take(16 * len).collect();
            let mut together: Vec<Vec<u8>> = (0..).zip(&lens[..count]).map(packet).collect();
            let mut single = together.clone();
            cipher.encrypt_each(&mut together.iter_mut().map(Vec::as_mut_slice));
            for packet in &mut single {
                let (iv, blocks) = packet.split_first_chunk_mut().unwrap();
                cipher.encrypt(iv, blocks);
            }
            assert_eq!(together, single, "{count} packets");
        }
    }
}
