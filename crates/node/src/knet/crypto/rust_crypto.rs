//! The default provider: the `RustCrypto` crates, which use the processor's AES and SHA
//! instructions where available.

use alloc::boxed::Box;

use aes::cipher::{
    Array, BlockCipherDecrypt, BlockCipherEncrypt, BlockModeDecrypt, BlockModeEncrypt, InnerIvInit,
    KeyInit, consts::U16,
};
use hmac::{Hmac, Mac};

use super::interleaved::Interleaved;
use super::{BLOCK_LEN, Cipher, Hash, Loaded, Provider, Suite};

/// AES and HMAC in pure Rust.
#[derive(Clone, Copy, Debug, Default)]
pub struct RustCrypto;

impl Provider for RustCrypto {
    fn load(&self, suite: Suite, cipher_key: &[u8], mac_key: &[u8]) -> Box<dyn Loaded> {
        let aes = &cipher_key[..suite.cipher().key_len()];
        let cipher: Option<Box<dyn CbcCipher>> = match suite.cipher() {
            Cipher::None => None,
            #[cfg(feature = "all-algorithms")]
            Cipher::Aes128 => Some(Box::new(
                aes::Aes128::new_from_slice(aes).expect("16 bytes"),
            )),
            #[cfg(feature = "all-algorithms")]
            Cipher::Aes192 => Some(Box::new(
                aes::Aes192::new_from_slice(aes).expect("24 bytes"),
            )),
            Cipher::Aes256 => Some(Box::new(
                aes::Aes256::new_from_slice(aes).expect("32 bytes"),
            )),
            #[cfg(not(feature = "all-algorithms"))]
            _ => unreachable!("`Suite::new` refuses the cipher"),
        };
        let hash: Option<Box<dyn Authenticator>> = match suite.hash() {
            Hash::None => None,
            #[cfg(feature = "all-algorithms")]
            Hash::Md5 => Some(Box::new(keyed::<Hmac<md5::Md5>>(mac_key))),
            #[cfg(feature = "all-algorithms")]
            Hash::Sha1 => Some(Box::new(keyed::<Hmac<sha1::Sha1>>(mac_key))),
            Hash::Sha256 => Some(Box::new(keyed::<Hmac<sha2::Sha256>>(mac_key))),
            #[cfg(feature = "all-algorithms")]
            Hash::Sha384 => Some(Box::new(keyed::<Hmac<sha2::Sha384>>(mac_key))),
            #[cfg(feature = "all-algorithms")]
            Hash::Sha512 => Some(Box::new(keyed::<Hmac<sha2::Sha512>>(mac_key))),
            #[cfg(not(feature = "all-algorithms"))]
            _ => unreachable!("`Suite::new` refuses the hash"),
        };
        Box::new(KeyedSuite { cipher, hash })
    }
}

fn keyed<M: KeyInit>(key: &[u8]) -> M {
    M::new_from_slice(key).expect("HMAC takes keys of any length")
}

/// A cipher and a hash with their key.
struct KeyedSuite {
    /// The cipher; `None` if packets aren't encrypted.
    cipher: Option<Box<dyn CbcCipher>>,
    /// The HMAC; `None` if packets aren't authenticated.
    hash: Option<Box<dyn Authenticator>>,
}

impl Loaded for KeyedSuite {
    fn encrypt(&self, iv: &[u8; BLOCK_LEN], blocks: &mut [u8]) {
        self.cipher
            .as_ref()
            .expect("the suite has a cipher")
            .encrypt(iv, blocks);
    }

    fn encrypt_each(&self, packets: &mut dyn Iterator<Item = &mut [u8]>) {
        self.cipher
            .as_ref()
            .expect("the suite has a cipher")
            .encrypt_each(packets);
    }

    fn decrypt(&self, iv: &[u8; BLOCK_LEN], blocks: &mut [u8]) {
        self.cipher
            .as_ref()
            .expect("the suite has a cipher")
            .decrypt(iv, blocks);
    }

    fn authenticate(&self, body: &[u8], tag: &mut [u8]) {
        self.hash
            .as_ref()
            .expect("the suite has a hash")
            .tag(body, tag);
    }
}

/// AES of any key length in CBC mode.
trait CbcCipher: Send {
    fn encrypt(&self, iv: &[u8; BLOCK_LEN], blocks: &mut [u8]);
    fn encrypt_each(&self, packets: &mut dyn Iterator<Item = &mut [u8]>);
    fn decrypt(&self, iv: &[u8; BLOCK_LEN], blocks: &mut [u8]);
}

impl<C> CbcCipher for C
where
    C: BlockCipherEncrypt<BlockSize = U16> + BlockCipherDecrypt<BlockSize = U16> + Send,
{
    fn encrypt(&self, iv: &[u8; BLOCK_LEN], blocks: &mut [u8]) {
        let (blocks, rest) = Array::slice_as_chunks_mut(blocks);
        assert!(rest.is_empty(), "whole blocks");
        cbc::Encryptor::inner_iv_init(self, iv.into()).encrypt_blocks(blocks);
    }

    fn encrypt_each(&self, packets: &mut dyn Iterator<Item = &mut [u8]>) {
        self.encrypt_with_backend(Interleaved(packets));
    }

    fn decrypt(&self, iv: &[u8; BLOCK_LEN], blocks: &mut [u8]) {
        let (blocks, rest) = Array::slice_as_chunks_mut(blocks);
        assert!(rest.is_empty(), "whole blocks");
        cbc::Decryptor::inner_iv_init(self, iv.into()).decrypt_blocks(blocks);
    }
}

/// HMAC with any hash. The key is already absorbed, which saves two hash blocks for each packet.
trait Authenticator: Send {
    fn tag(&self, body: &[u8], tag: &mut [u8]);
}

impl<M: Mac + Clone + Send> Authenticator for M {
    fn tag(&self, body: &[u8], tag: &mut [u8]) {
        let mac = self.clone().chain_update(body).finalize();
        tag.copy_from_slice(&mac.into_bytes());
    }
}
