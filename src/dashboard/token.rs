//! The secret that unlocks logs. Other users of the machine can reach the port, but cannot see the command's output.
//!
//! It travels in the URL's fragment, which browsers do not send, and then in `Authorization`. A cookie would also go to
//! every other port of the host.

use anyhow::anyhow;
use http::HeaderMap;
use http::header::AUTHORIZATION;
use ring::hmac;
use ring::rand::{SystemRandom, generate};

pub(super) struct Token {
    pub(super) text: String,
    key: hmac::Key,
    tag: hmac::Tag,
}

impl Token {
    pub(super) fn random() -> anyhow::Result<Self> {
        let bytes =
            generate::<[u8; 16]>(&SystemRandom::new()).map_err(|_| anyhow!("cannot get random bytes"))?.expose();
        let (text, key) = (format!("{:032x}", u128::from_le_bytes(bytes)), hmac::Key::new(hmac::HMAC_SHA256, &bytes));
        Ok(Self { tag: hmac::sign(&key, text.as_bytes()), key, text })
    }

    /// Compares in constant time.
    pub(super) fn is_in(&self, headers: &HeaderMap) -> bool {
        let given = headers.get(AUTHORIZATION).and_then(|value| value.as_bytes().strip_prefix(b"Bearer "));
        given.is_some_and(|given| hmac::verify(&self.key, given, self.tag.as_ref()).is_ok())
    }
}
