//! Parsers and types for the values of flags that several commands share: durations, listen addresses, time zones and
//! names.

use std::fmt;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpListener;

use crate::jobs::names::MANAGED_BY_BUILT_IN;
use crate::model::ObjectKey;
use crate::plan::duration;
use crate::schedule::Zone;
use crate::schema::names::dns_subdomain;

/// An error in a combination of flags, each of which is valid by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Contradiction {
    /// The names of the flags, without the dashes. There is at least one.
    pub(super) flags: &'static [&'static str],
    pub(super) message: String,
}

impl Contradiction {
    pub(super) fn new(flags: &'static [&'static str], message: impl Into<String>) -> Self {
        Self { flags, message: message.into() }
    }
}

/// Parses a duration in the syntax of the annotations: `1h30m`, `500ms`, `1.5s`, `2 days`, `PT30M`, or `0` without a
/// unit.
///
/// # Errors
/// The text is not a duration. The message gives examples.
pub(super) fn parse_duration(text: &str) -> Result<Duration, String> {
    duration::parse(text).map_err(|error| {
        let fix = error.fix().map(|fix| format!("; {fix}")).unwrap_or_default();
        format!("{text:?} is not a duration such as 90s, 1h30m or 500ms{fix}")
    })
}

/// Parses a controller name for `spec.managedBy` of Jobs, which must be a domain-prefixed path such as `acme.io/foo`.
///
/// # Errors
/// The text is not such a path, or is the name of the built-in Job controller.
pub(super) fn parse_manager(text: &str) -> Result<Arc<str>, String> {
    const MAX_LEN: usize = 63;
    let is_path = |path: &str| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "/-._~%!$&'()*+,;=:".contains(c);
        !path.is_empty() && path.chars().all(is_allowed)
    };
    let (domain, path) = text.split_once('/').unwrap_or_default();
    if !dns_subdomain(domain).is_empty() || !is_path(path) || text.len() > MAX_LEN {
        return Err(format!("{text:?} is not a domain-prefixed path of at most {MAX_LEN} bytes, such as acme.io/foo"));
    }
    if text == MANAGED_BY_BUILT_IN {
        return Err(format!("{text} is the built-in controller, which manages every Job without spec.managedBy"));
    }
    Ok(text.into())
}

/// Like [`parse_duration`], but rejects zero.
///
/// # Errors
/// The text is not a duration, or is zero.
pub(super) fn parse_positive_duration(text: &str) -> Result<Duration, String> {
    match parse_duration(text)? {
        Duration::ZERO => Err("must be longer than 0".to_owned()),
        duration => Ok(duration),
    }
}

/// An address to listen on, in the syntax of the Kubernetes components: `0` to disable the listener, `:8080` for all
/// interfaces, `127.0.0.1:8080` or `[::1]:8080`. Port 0 picks a free port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BindAddress {
    /// Do not listen.
    Off,
    /// Listen on this port on all interfaces.
    Every(u16),
    /// Listen on this address.
    At(SocketAddr),
}

impl BindAddress {
    /// Binds a listener, or returns `None` for [`Self::Off`].
    ///
    /// # Errors
    /// The address is in use, or does not belong to this host.
    pub(super) async fn bind(self) -> io::Result<Option<TcpListener>> {
        match self {
            Self::Off => Ok(None),
            Self::At(address) => TcpListener::bind(address).await.map(Some),
            // The IPv6 wildcard address also accepts IPv4 connections. Binding it fails if the kernel has no IPv6.
            Self::Every(port) => match TcpListener::bind((Ipv6Addr::UNSPECIFIED, port)).await {
                Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
                    TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await.map(Some)
                }
                bound => bound.map(Some),
            },
        }
    }
}

impl FromStr for BindAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "0" {
            return Ok(Self::Off);
        }
        let address = match text.strip_prefix(':') {
            Some(port) => port.parse().ok().map(Self::Every),
            None => text.parse().ok().map(Self::At),
        };
        address.ok_or_else(|| {
            format!("{text:?} is not an address such as :8080, 127.0.0.1:8080 or [::1]:8080 (0 turns it off)")
        })
    }
}

impl fmt::Display for BindAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Off => f.write_str("0"),
            Self::Every(port) => write!(f, ":{port}"),
            Self::At(address) => address.fmt(f),
        }
    }
}

/// Parses an IANA time zone name. The name is case-sensitive.
///
/// # Errors
/// The zone is unknown. The message is the same as in the upstream controllers.
pub(super) fn parse_zone(name: &str) -> Result<Zone, String> {
    Zone::load(name, Zone::UTC).map_err(|error| error.to_string())
}

/// Parses `NAMESPACE/NAME`.
pub(super) fn parse_key(text: &str) -> Result<ObjectKey, &'static str> {
    match text.split('/').collect::<Vec<_>>()[..] {
        [namespace, name] if !namespace.is_empty() && !name.is_empty() => Ok(ObjectKey::new(namespace, name)),
        _ => Err("write NAMESPACE/NAME"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manager_is_a_domain_prefixed_path_other_than_the_built_in_one() {
        assert_eq!(parse_manager("acme.io/foo").as_deref(), Ok("acme.io/foo"));
        let long = format!("a.io/{}", "x".repeat(60));
        for invalid in
            ["", "foo", "acme.io/", "/foo", "Acme.io/foo", "a..b/c", "acme.io/a b", MANAGED_BY_BUILT_IN, &long]
        {
            assert!(parse_manager(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn durations_add_up_their_parts() {
        assert_eq!(parse_duration("1h30m"), Ok(Duration::from_secs(5400)));
        assert_eq!(parse_duration("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(parse_duration("1.5s"), Ok(Duration::from_millis(1500)));
        assert_eq!(parse_duration("2d"), Ok(Duration::from_secs(172_800)));
        assert_eq!(parse_duration("0"), Ok(Duration::ZERO));
    }

    #[test]
    fn an_invalid_duration_is_rejected_with_an_example() {
        for text in ["", "s", "1x", "-1s", "1..5s", "1h30", "99999999999999999999d"] {
            assert_eq!(
                parse_duration(text),
                Err(format!("{text:?} is not a duration such as 90s, 1h30m or 500ms")),
                "{text}"
            );
        }
        assert!(parse_duration("10").unwrap_err().ends_with("500ms; add a unit, as in 10s or 10m"));
        assert!(parse_positive_duration("0s").is_err());
    }

    #[test]
    fn addresses_use_the_syntax_of_the_kubernetes_components() {
        assert_eq!("0".parse(), Ok(BindAddress::Off));
        assert_eq!(":8080".parse(), Ok(BindAddress::Every(8080)));
        assert_eq!("127.0.0.1:1".parse::<BindAddress>().unwrap().to_string(), "127.0.0.1:1");
        assert_eq!(":8081".parse::<BindAddress>().unwrap().to_string(), ":8081");
        assert!("8080".parse::<BindAddress>().is_err());
        assert!("localhost:8080".parse::<BindAddress>().is_err());
    }

    #[tokio::test]
    async fn an_address_is_bound_unless_turned_off() {
        assert!(BindAddress::Off.bind().await.unwrap().is_none());
        let everywhere = BindAddress::Every(0).bind().await.unwrap().unwrap();
        assert!(everywhere.local_addr().unwrap().ip().is_unspecified());
        let taken = BindAddress::Every(everywhere.local_addr().unwrap().port());
        assert_eq!(taken.bind().await.unwrap_err().kind(), io::ErrorKind::AddrInUse);
    }
}
