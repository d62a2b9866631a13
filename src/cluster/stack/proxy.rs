//! Selects the proxy for the API server from `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, by the rules of Go's HTTP
//! client.
//!
//! hyper-util's matcher is not used, because it follows curl, which differs on ports, leading dots, loopback addresses
//! and `ALL_PROXY`.

use std::net::IpAddr;

use http::Uri;
use http::uri::Scheme;
use ipnet::IpNet;

use super::StackError;
use super::dial::port_of;
use super::kubeconfig::Variables;

pub(super) fn from_environment(server: &Uri, variables: Variables<'_>) -> Result<Option<Uri>, StackError> {
    let variable = |name: &str| {
        let value = [name, &name.to_lowercase()].into_iter().filter_map(variables).find(|value| !value.is_empty());
        value.map(|value| value.to_string_lossy().into_owned())
    };
    let name = if server.scheme() == Some(&Scheme::HTTP) { "HTTP_PROXY" } else { "HTTPS_PROXY" };
    let Some(proxy) = variable(name) else { return Ok(None) };
    if is_exempt(server, &variable("NO_PROXY").unwrap_or_default()) {
        return Ok(None);
    }
    let url = if proxy.contains("://") { proxy } else { format!("http://{proxy}") };
    // The value may hold a password, so the error names only the variable.
    url.parse().map(Some).map_err(|_| StackError::Proxy(format!("in {name}")))
}

fn is_exempt(server: &Uri, no_proxy: &str) -> bool {
    let host = server.host().unwrap_or_default().to_ascii_lowercase();
    host == "localhost"
        || ip_of(&host).is_some_and(|ip| ip.is_loopback())
        || no_proxy.to_ascii_lowercase().split(',').any(|entry| matches(entry.trim(), &host, port_of(server)))
}

/// Whether one entry of `NO_PROXY` matches. It may be `*`, a CIDR, an IP address or a domain, the last two with an
/// optional port.
fn matches(entry: &str, host: &str, port: u16) -> bool {
    if let Ok(network) = entry.parse::<IpNet>() {
        return ip_of(host).is_some_and(|ip| network.contains(&ip));
    }
    let pattern = match entry.rsplit_once(':').filter(|_| ip_of(entry).is_none()) {
        Some((pattern, only)) if only.parse() == Ok(port) => pattern,
        Some(_) => return false,
        None => entry,
    };
    match (pattern, ip_of(host)) {
        ("", _) => false,
        ("*", _) => true,
        (_, Some(ip)) => ip_of(pattern) == Some(ip),
        _ => match pattern.strip_prefix("*.").or_else(|| pattern.strip_prefix('.')) {
            Some(domain) => host.ends_with(&format!(".{domain}")),
            None => host == pattern || host.ends_with(&format!(".{pattern}")),
        },
    }
}

fn ip_of(host: &str) -> Option<IpAddr> {
    host.trim_matches(['[', ']']).parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_proxy_is_matched_against_the_host_and_port_of_the_server() {
        for (server, exempt, proxied) in [
            (
                "api.corp.test",
                "* API.corp.test corp.test .corp.test *.corp.test corp.test:443",
                "orp.test .api.corp.test corp.test:6443",
            ),
            ("10.1.2.3:6443", "* 10.1.2.3 10.1.2.3:6443 10.0.0.0/8", "2.3 10.1.2.3:443 10.2.0.0/16 ::/0 10.0.0.0/99"),
            ("[fd00::1]:6443", "fd00::1 [fd00:0::1]:6443 fd00::/8", "fd00::2 [fd00::1]:443"),
        ] {
            let server = format!("https://{server}").parse().unwrap();
            for (entries, expected) in [(exempt, true), (proxied, false)] {
                for entry in entries.split(' ') {
                    assert_eq!(is_exempt(&server, &format!("other.test,, {entry} ")), expected, "{server} {entry}");
                }
            }
        }
    }

    #[test]
    fn the_variable_follows_the_scheme_and_never_applies_to_loopback() {
        let variables = |name: &str| match name {
            "HTTPS_PROXY" => Some("".into()),
            "https_proxy" => Some("proxy.test:3128".into()),
            "HTTP_PROXY" => Some("http://me:secret@not a host".into()),
            _ => None,
        };
        let proxy = |server| from_environment(&Uri::from_static(server), &variables);
        assert_eq!(proxy("https://api.test").unwrap().unwrap(), "http://proxy.test:3128/");
        let error = proxy("http://api.test").unwrap_err().to_string();
        assert!(error.contains("in HTTP_PROXY") && !error.contains("secret"), "{error}");
        for server in ["https://localhost", "http://127.0.0.2:8001", "https://[::1]:6443"] {
            assert_eq!(proxy(server).unwrap(), None, "{server}");
        }
    }
}
