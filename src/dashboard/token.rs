//! The random token in the path of every page. Other users of the machine can connect to the port, but cannot see the
//! address that the command prints. A cookie would be unsafe, because browsers send it to every other port of the host
//! too.

use anyhow::anyhow;
use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::rand::{SystemRandom, generate};
use http::Uri;

#[derive(Clone)]
pub(super) struct Token(String);

impl Token {
    pub(super) fn random() -> anyhow::Result<Self> {
        let bytes =
            generate::<[u8; 16]>(&SystemRandom::new()).map_err(|_| anyhow!("cannot get random bytes"))?.expose();
        Ok(Self(format!("{:032x}", u128::from_le_bytes(bytes))))
    }

    /// What every path begins with. It has no slash at its end.
    pub(super) fn root(&self) -> String {
        format!("/{}", self.0)
    }

    /// `uri` without its first segment, if that is this token. The comparison takes constant time.
    pub(super) fn strip_from(&self, uri: &Uri) -> Option<Uri> {
        let path = uri.path().strip_prefix('/')?;
        let (given, rest) = path.split_once('/').unwrap_or((path, ""));
        verify_slices_are_equal(given.as_bytes(), self.0.as_bytes()).ok()?;
        format!("/{rest}?{}", uri.query().unwrap_or_default()).parse().ok()
    }
}
