//! `proxy-url`, and the environment of the binary.

use std::io;
use std::process::Stdio;
use std::sync::{Arc, Mutex};

use serde_json::json;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, copy_bidirectional};
use tokio::net::TcpStream;

use super::mock::{Pair, Server, any_cluster, listen, unverified};
use super::{Home, assert_fails, post};

type Log = Arc<Mutex<Vec<String>>>;

/// A proxy that records each handshake and always forwards to the loopback port `to`.
async fn proxy(scheme: &'static str, pair: &Pair, to: u16) -> (String, Log) {
    let (log, tls) = (Log::default(), pair.acceptor());
    let seen = log.clone();
    let port = listen(move |stream| {
        let (log, tls) = (log.clone(), tls.clone());
        async move {
            match scheme {
                "https" => tunnel(tls.accept(stream).await?, to, log).await,
                "http" => tunnel(stream, to, log).await,
                _ => socks(stream, to, log).await,
            }
        }
    });
    (format!("{scheme}://me:p%40ss@127.0.0.1:{}", port.await), seen)
}

async fn head(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<String> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(stream.read_u8().await?.into());
    }
    Ok(head)
}

async fn tunnel(mut stream: impl AsyncRead + AsyncWrite + Unpin, to: u16, log: Log) -> io::Result<(u64, u64)> {
    let head = head(&mut stream).await?;
    log.lock().unwrap().push(head);
    stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
    copy_bidirectional(&mut stream, &mut TcpStream::connect(("127.0.0.1", to)).await?).await
}

async fn socks(mut stream: TcpStream, to: u16, log: Log) -> io::Result<(u64, u64)> {
    let mut handshake = String::new();
    // Method selection, login, and CONNECT to an IPv4 address (RFC 1928, RFC 1929).
    for (length, reply) in [(3, &[5, 2][..]), (9, &[1, 0]), (10, &[5, 0, 0, 1, 0, 0, 0, 0, 0, 0])] {
        for _ in 0..length {
            handshake.push(stream.read_u8().await?.into());
        }
        stream.write_all(reply).await?;
    }
    log.lock().unwrap().push(handshake);
    copy_bidirectional(&mut stream, &mut TcpStream::connect(("127.0.0.1", to)).await?).await
}

#[tokio::test]
async fn every_client_goes_through_proxy_url_with_its_login() {
    let (home, ca) = (Home::new(), Pair::new("ca"));
    home.write("ca", ca.certificate.pem());
    let server = Server::start(&ca.issue()).await;
    let connect = format!("127.0.0.1:{}\r\nProxy-Authorization: Basic bWU6cEBzcw==", server.port);
    for (scheme, expected) in [("http", &*connect), ("https", &connect), ("socks5", "\x02me\x04p@ss")] {
        let (url, log) = proxy(scheme, &ca.issue(), server.port).await;
        let mut cluster = server.cluster();
        cluster["proxy-url"] = url.into();
        let clients = home.connect(cluster, json!({"token": "t"})).await.unwrap();
        for client in [&clients.requests, clients.watches.first(), &clients.leases] {
            assert_eq!(post(client).await.unwrap(), "200 Bearer t");
        }
        assert_eq!(log.lock().unwrap().iter().filter(|seen| seen.contains(expected)).count(), 3, "{scheme}");
    }
}

#[tokio::test]
async fn a_proxy_that_rejects_the_login_is_named_without_the_password() {
    let reject = |mut stream| async move {
        head(&mut stream).await?;
        TcpStream::write_all(&mut stream, b"HTTP/1.1 407 No\r\n\r\n").await
    };
    let (port, mut cluster) = (listen(reject).await, any_cluster().await);
    cluster["proxy-url"] = format!("http://me:secret@127.0.0.1:{port}").into();
    let clients = Home::new().connect(cluster, json!({})).await.unwrap();
    let expected = format!("proxy http://127.0.0.1:{port}: tunnel error: proxy authorization required");
    assert_fails(post(&clients.requests).await, &expected);
}

#[tokio::test]
async fn run_follows_the_kubeconfig_list_the_context_flag_and_the_proxy_variables() {
    // 0.0.0.0 reaches the mock server, but is not exempt from proxies as a loopback address is.
    for (no_proxy, proxied) in [("127.0.0.1", true), ("0.0.0.0", false)] {
        let (home, pair) = (Home::new(), Pair::new("server"));
        let server = Server::start(&pair).await;
        let (url, log) = proxy("http", &pair, server.port).await;
        let mut cluster = unverified(server.port);
        cluster["server"] = format!("https://0.0.0.0:{}", server.port).into();
        let files = [home.path("none"), home.write("first", "current-context: x"), home.kubeconfig(cluster, json!({}))];
        let mut process = tokio::process::Command::new(env!("CARGO_BIN_EXE_cronjob-controller"))
            .args([
                "run",
                "--cronjob-controller=all",
                "--context=c",
                "--metrics-bind-address=0",
                "--health-probe-bind-address=0",
            ])
            .env_clear()
            .envs([("KUBECONFIG", &*files.join(":")), ("HTTPS_PROXY", &url), ("NO_PROXY", no_proxy)])
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        tokio::select! {
            biased;
            status = process.wait() => panic!("ended with {status:?}"),
            () = server.reached.notified() => assert_eq!(!log.lock().unwrap().is_empty(), proxied),
        }
    }
}
