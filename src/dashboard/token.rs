//! The random token that gives access to container logs in the dashboard. Other users of the machine can connect to the
//! port, but cannot see the URL with the token that the command prints.
//!
//! The token is in the fragment of that URL, which browsers do not send. The page's script then sends it in the
//! `Authorization` header. A cookie would be unsafe, because browsers send it to every other port of the host too.

use anyhow::anyhow;
use aws_lc_rs::hmac;
use aws_lc_rs::rand::{SystemRandom, generate};
use http::HeaderMap;
use http::header::AUTHORIZATION;

pub(super) struct Token {
    pub(super) text: String,
    key: hmac::Key,
    /// The HMAC of `text`. It exists only so that `hmac::verify` can compare tokens in constant time.
    tag: hmac::Tag,
}

impl Token {
    pub(super) fn random() -> anyhow::Result<Self> {
        let bytes =
            generate::<[u8; 16]>(&SystemRandom::new()).map_err(|_| anyhow!("cannot get random bytes"))?.expose();
        let (text, key) = (format!("{:032x}", u128::from_le_bytes(bytes)), hmac::Key::new(hmac::HMAC_SHA256, &bytes));
        Ok(Self { tag: hmac::sign(&key, text.as_bytes()), key, text })
    }

    /// Whether `headers` has this token as its bearer token. The comparison takes constant time.
    pub(super) fn is_in(&self, headers: &HeaderMap) -> bool {
        let given = headers.get(AUTHORIZATION).and_then(|value| value.as_bytes().strip_prefix(b"Bearer "));
        given.is_some_and(|given| hmac::verify(&self.key, given, self.tag.as_ref()).is_ok())
    }
}
