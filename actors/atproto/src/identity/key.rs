//! Public keys and signatures: ECDSA over secp256k1 or P-256, always of the SHA-256 of a message.

use component::memo::memoized;
use k256::ecdsa::signature::{Signer, Verifier};

const DID_KEY_PREFIX: &str = "did:key:";
const BASE58_PREFIX: char = 'z';

/// How a multikey names the curve of the point that follows.
pub(super) const CODEC_K256: [u8; 2] = [0xe7, 0x01];
pub(super) const CODEC_P256: [u8; 2] = [0x80, 0x24];

const SIGNATURE_BYTES: usize = 64;
const COMPRESSED_BYTES: usize = 33;
/// An uncompressed point, the longest form of a key.
const KEY_BYTES_MAX: usize = 65;

/// Why a key or a signature was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum KeyError {
    /// Only `did:key` holds a key in its own text.
    #[error("a key's DID must start with did:key:")]
    NotDidKey,
    /// Other bases exist, but this protocol uses only one.
    #[error("a key must be base58btc text that starts with z")]
    NotBase58,
    /// The key is for an algorithm that this protocol does not use.
    #[error("the key is neither for secp256k1 nor for P-256")]
    UnknownCurve,
    /// The bytes are too few or too many, or start with an unknown tag.
    #[error("a key must be a compressed or uncompressed point")]
    KeyLength,
    /// The coordinates belong to no point of the curve.
    #[error("the key is not a point on its curve")]
    NotOnCurve,
    /// A secret key is a number between zero and the curve's order.
    #[error("the secret key is out of range")]
    SecretRange,
    /// Longer or shorter signatures are usually DER, which this protocol does not allow.
    #[error("a signature must have 64 bytes")]
    SignatureLength,
    /// One half of the signature is zero or at least the curve's order.
    #[error("the signature's numbers are out of range")]
    SignatureRange,
    /// Of the two valid signatures that each signature implies, only the lower is allowed.
    #[error("the signature's S is in the upper half of its range")]
    HighS,
    /// The signature has the right form, but another key or another message made it.
    #[error("the signature does not match the key and the message")]
    WrongSignature,
}

/// A public key, known to be a point on its curve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PublicKey {
    /// On secp256k1, which nearly all accounts use.
    K256(k256::ecdsa::VerifyingKey),
    /// On NIST P-256.
    P256(p256::ecdsa::VerifyingKey),
}

impl PublicKey {
    /// Checks a signature of 64 bytes, r before s.
    pub fn verify(&self, message: &[u8], signature: &[u8]) -> Result<(), KeyError> {
        let Self::K256(key) = self else { return self.check(message, signature) };
        // An uncompressed point is quick to read back.
        memoized([key.to_sec1_point(false).as_bytes(), message, signature], |[point, message, signature]| {
            Self::from_point(Curve::K256, point)?.check(message, signature)
        })
    }

    fn check(&self, message: &[u8], signature: &[u8]) -> Result<(), KeyError> {
        if signature.len() != SIGNATURE_BYTES {
            return Err(KeyError::SignatureLength);
        }
        match self {
            Self::K256(key) => {
                let signature = k256::ecdsa::Signature::from_slice(signature).map_err(|_| KeyError::SignatureRange)?;
                verify_low(key, message, &signature, &signature.normalize_s())
            }
            Self::P256(key) => {
                let signature = p256::ecdsa::Signature::from_slice(signature).map_err(|_| KeyError::SignatureRange)?;
                verify_low(key, message, &signature, &signature.normalize_s())
            }
        }
    }

    /// Reads `did:key:z...`.
    pub fn from_did_key(text: &str) -> Result<Self, KeyError> {
        Self::from_multikey(text.strip_prefix(DID_KEY_PREFIX).ok_or(KeyError::NotDidKey)?)
    }

    /// Reads the part of a `did:key` after its prefix. DID documents call it a `Multikey`.
    pub fn from_multikey(text: &str) -> Result<Self, KeyError> {
        let mut buffer = [0; KEY_BYTES_MAX];
        let (codec, point) = decode(text, &mut buffer)?.split_first_chunk().ok_or(KeyError::KeyLength)?;
        let curve = match *codec {
            CODEC_K256 => Curve::K256,
            CODEC_P256 => Curve::P256,
            _ => return Err(KeyError::UnknownCurve),
        };
        if point.len() != COMPRESSED_BYTES {
            return Err(KeyError::KeyLength);
        }
        Self::from_point(curve, point)
    }

    /// Reads a key from an old DID document, where the method's type names the curve.
    pub fn from_legacy(kind: &str, text: &str) -> Result<Self, KeyError> {
        let curve = match kind {
            "EcdsaSecp256k1VerificationKey2019" => Curve::K256,
            "EcdsaSecp256r1VerificationKey2019" => Curve::P256,
            _ => return Err(KeyError::UnknownCurve),
        };
        Self::from_point(curve, decode(text, &mut [0; KEY_BYTES_MAX])?)
    }

    /// The key as text. [`Self::from_did_key`] reads it back.
    pub fn to_did_key(&self) -> String {
        format!("{DID_KEY_PREFIX}{}", self.to_multikey())
    }

    /// The key as text without `did:key:`. [`Self::from_multikey`] reads it back.
    pub fn to_multikey(&self) -> String {
        let mut bytes = Vec::with_capacity(CODEC_K256.len() + COMPRESSED_BYTES);
        match self {
            Self::K256(key) => {
                bytes.extend(CODEC_K256);
                bytes.extend(key.to_sec1_point(true).as_bytes());
            }
            Self::P256(key) => {
                bytes.extend(CODEC_P256);
                bytes.extend(key.to_sec1_point(true).as_bytes());
            }
        }
        format!("{BASE58_PREFIX}{}", bs58::encode(bytes).into_string())
    }

    /// The format has further tags, which the libraries would accept.
    fn from_point(curve: Curve, point: &[u8]) -> Result<Self, KeyError> {
        if !matches!((point.len(), point.first()), (COMPRESSED_BYTES, Some(2 | 3)) | (KEY_BYTES_MAX, Some(4))) {
            return Err(KeyError::KeyLength);
        }
        match curve {
            Curve::K256 => {
                memoized([point], |[it]| k256::ecdsa::VerifyingKey::from_sec1_bytes(it).ok().map(Self::K256))
            }
            Curve::P256 => p256::ecdsa::VerifyingKey::from_sec1_bytes(point).ok().map(Self::P256),
        }
        .ok_or(KeyError::NotOnCurve)
    }
}

/// A secret key. Its signatures follow from the key and the message alone (RFC 6979), so runs are reproducible.
#[derive(Clone, Debug)]
pub enum SigningKey {
    /// On secp256k1.
    K256(k256::ecdsa::SigningKey),
    /// On NIST P-256.
    P256(p256::ecdsa::SigningKey),
}

impl SigningKey {
    /// A key on secp256k1.
    pub fn k256(secret: &[u8; 32]) -> Result<Self, KeyError> {
        memoized([secret], |[it]| {
            k256::ecdsa::SigningKey::from_slice(it).map(Self::K256).map_err(|_| KeyError::SecretRange)
        })
    }

    /// A key on NIST P-256.
    pub fn p256(secret: &[u8; 32]) -> Result<Self, KeyError> {
        p256::ecdsa::SigningKey::from_slice(secret).map(Self::P256).map_err(|_| KeyError::SecretRange)
    }

    /// The key that verifies what this one signs.
    pub fn public(&self) -> PublicKey {
        match self {
            Self::K256(key) => PublicKey::K256(*key.verifying_key()),
            Self::P256(key) => PublicKey::P256(*key.verifying_key()),
        }
    }

    /// Signs the SHA-256 of a message, in the form that [`PublicKey::verify`] demands.
    pub fn sign(&self, message: &[u8]) -> [u8; SIGNATURE_BYTES] {
        match self {
            Self::K256(key) => {
                let signature: k256::ecdsa::Signature = key.sign(message);
                signature.normalize_s().to_bytes().into()
            }
            Self::P256(key) => {
                let signature: p256::ecdsa::Signature = key.sign(message);
                signature.normalize_s().to_bytes().into()
            }
        }
    }
}

#[derive(Clone, Copy)]
enum Curve {
    K256,
    P256,
}

/// `low` is the lower of the two signatures that follow from `signature`.
fn verify_low<S: PartialEq>(key: &impl Verifier<S>, message: &[u8], signature: &S, low: &S) -> Result<(), KeyError> {
    if signature != low {
        return Err(KeyError::HighS);
    }
    key.verify(message, signature).map_err(|_| KeyError::WrongSignature)
}

/// The buffer bounds the work: decoding stops when it is full.
fn decode<'a>(text: &str, buffer: &'a mut [u8; KEY_BYTES_MAX]) -> Result<&'a [u8], KeyError> {
    let text = text.strip_prefix(BASE58_PREFIX).ok_or(KeyError::NotBase58)?;
    let length = bs58::decode(text).onto(&mut buffer[..]).map_err(|error| match error {
        bs58::decode::Error::BufferTooSmall => KeyError::KeyLength,
        _ => KeyError::NotBase58,
    })?;
    Ok(&buffer[..length])
}
