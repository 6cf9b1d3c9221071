//! A client's side of SASL: PLAIN (RFC 4616), and SCRAM without channel binding (RFC 5802, RFC 7677).

use data_encoding::BASE64;
use ring::{digest, hmac, pbkdf2};
use std::num::NonZeroU32;
use std::ops::RangeInclusive;
use std::sync::{Mutex, PoisonError};

/// Fewer would make the proof easier to crack, and more would stop the gateway for seconds. Kafka allows up to 16,384.
const ITERATIONS: RangeInclusive<u32> = 4_096..=1 << 20;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Mechanism {
    #[default]
    ScramSha512,
    ScramSha256,
    Plain,
}

impl Mechanism {
    pub(super) fn read(name: &str) -> Result<Mechanism, String> {
        let all = [Mechanism::ScramSha512, Mechanism::ScramSha256, Mechanism::Plain];
        let found = all.into_iter().find(|mechanism| mechanism.name().eq_ignore_ascii_case(name));
        found.ok_or_else(|| format!("`mechanism` is one of {}", all.map(Mechanism::name).join(", ")))
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Mechanism::ScramSha512 => "SCRAM-SHA-512",
            Mechanism::ScramSha256 => "SCRAM-SHA-256",
            Mechanism::Plain => "PLAIN",
        }
    }
}

/// The last salted password of one mechanism. Deriving it is slow by design, and all brokers of a cluster ask for the same.
#[derive(Default)]
pub(super) struct KeyCache(Mutex<Option<(Derivation, Vec<u8>)>>);

#[derive(PartialEq)]
struct Derivation {
    password: String,
    salt: Vec<u8>,
    iterations: NonZeroU32,
}

impl KeyCache {
    fn salted(&self, algorithm: pbkdf2::Algorithm, length: usize, wanted: Derivation) -> Vec<u8> {
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, salted)) = last.as_ref().filter(|(derivation, _)| *derivation == wanted) {
            return salted.clone();
        }
        let mut salted = vec![0; length];
        pbkdf2::derive(algorithm, wanted.iterations, &wanted.salt, wanted.password.as_bytes(), &mut salted);
        *last = Some((wanted, salted.clone()));
        salted
    }
}

/// One login with SCRAM.
pub(super) struct Scram {
    mechanism: Mechanism,
    nonce: String,
    /// The client's first message, without its header.
    bare: String,
}

/// The client's last message, and what the server must answer if it knows the password.
pub(super) struct Proof {
    pub(super) message: String,
    pub(super) expected: String,
}

impl Scram {
    pub(super) fn new(mechanism: Mechanism, user: &str, nonce: String) -> Scram {
        let user = user.replace('=', "=3D").replace(',', "=2C");
        Scram { mechanism, bare: format!("n={user},r={nonce}"), nonce }
    }

    pub(super) fn first(&self) -> String {
        format!("n,,{}", self.bare)
    }

    /// Answers the server's first message; `None` if that is not valid. Like Kafka, it does not normalise the password.
    pub(super) fn prove(&self, keys: &KeyCache, password: &str, challenge: &[u8]) -> Option<Proof> {
        let challenge = str::from_utf8(challenge).ok()?;
        let field = |name: &str| challenge.split(',').find_map(|field| field.strip_prefix(name));
        let nonce = field("r=").filter(|nonce| nonce.starts_with(&self.nonce))?;
        let salt = BASE64.decode(field("s=")?.as_bytes()).ok()?;
        let iterations = field("i=")?.parse().ok().filter(|count| ITERATIONS.contains(count))?;
        let (algorithm, mac) = match self.mechanism {
            Mechanism::ScramSha256 => (pbkdf2::PBKDF2_HMAC_SHA256, hmac::HMAC_SHA256),
            _ => (pbkdf2::PBKDF2_HMAC_SHA512, hmac::HMAC_SHA512),
        };
        let sign = |key: &[u8], text: &str| hmac::sign(&hmac::Key::new(mac, key), text.as_bytes());
        let wanted = Derivation { password: password.to_owned(), salt, iterations: NonZeroU32::new(iterations)? };
        let salted = keys.salted(algorithm, mac.digest_algorithm().output_len(), wanted);
        let unproved = format!("c=biws,r={nonce}");
        let signed = format!("{},{challenge},{unproved}", self.bare);
        let client_key = sign(&salted, "Client Key");
        let signature = sign(digest::digest(mac.digest_algorithm(), client_key.as_ref()).as_ref(), &signed);
        let proof: Vec<u8> = client_key.as_ref().iter().zip(signature.as_ref()).map(|(a, b)| a ^ b).collect();
        let expected = BASE64.encode(sign(sign(&salted, "Server Key").as_ref(), &signed).as_ref());
        Some(Proof { message: format!("{unproved},p={}", BASE64.encode(&proof)), expected: format!("v={expected}") })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHALLENGE: &str = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";

    fn scram() -> Scram {
        Scram::new(Mechanism::ScramSha256, "user", "rOprNGfwEbeRWgbNEkqO".to_owned())
    }

    #[test]
    fn the_example_of_rfc_7677_comes_out() {
        let proof = scram().prove(&KeyCache::default(), "pencil", CHALLENGE.as_bytes()).unwrap();
        assert!(proof.message.ends_with(",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="), "{}", proof.message);
        assert_eq!(proof.expected, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    }

    #[test]
    fn a_cached_key_serves_only_its_own_password_and_salt() {
        let (keys, resalted) = (KeyCache::default(), CHALLENGE.replace("W22Z", "AAAA"));
        for (password, challenge) in [("a", CHALLENGE), ("a", CHALLENGE), ("b", CHALLENGE), ("b", &resalted)] {
            let prove = |keys: &KeyCache| scram().prove(keys, password, challenge.as_bytes()).unwrap().message;
            assert_eq!(prove(&keys), prove(&KeyCache::default()));
        }
    }

    #[test]
    fn a_foreign_nonce_a_weak_hash_and_a_cut_challenge_are_refused() {
        for wrong in [CHALLENGE.replace("rOpr", "xxxx"), CHALLENGE.replace("4096", "1")] {
            assert!(scram().prove(&KeyCache::default(), "pencil", wrong.as_bytes()).is_none(), "{wrong}");
        }
        assert!(
            (0..CHALLENGE.len())
                .all(|end| scram().prove(&KeyCache::default(), "pencil", &CHALLENGE.as_bytes()[..end]).is_none())
        );
    }
}
