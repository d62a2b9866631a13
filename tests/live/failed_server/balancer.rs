//! A TCP balancer that works like kube-proxy: it chooses a server for each new connection, and never moves or closes an
//! established one.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::task::TaskTracker;

/// HTTP/2 and HTTP/1.1 in the ALPN extension of a TLS ClientHello.
const OFFERS_HTTP2: &[u8] = b"\x02h2\x08http/1.1";

/// Where new connections go.
#[derive(Clone, Copy)]
pub(super) struct Targets {
    /// For the controller's requests, and for its watches.
    pub(super) http2: SocketAddr,
    /// For its Lease.
    pub(super) http1: SocketAddr,
    /// How long a new connection waits before it is forwarded.
    pub(super) delay: Duration,
}

pub(super) struct Balancer {
    pub(super) address: SocketAddr,
    targets: Arc<Mutex<Targets>>,
}

impl Balancer {
    pub(super) async fn start(targets: Targets, tasks: &TaskTracker) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let balancer = Self { address: listener.local_addr().unwrap(), targets: Arc::new(Mutex::new(targets)) };
        let (targets, connections) = (balancer.targets.clone(), tasks.clone());
        tasks.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let targets = *targets.lock().unwrap();
                connections.spawn(forward(client, targets));
            }
        });
        balancer
    }

    pub(super) fn set(&self, targets: Targets) {
        *self.targets.lock().unwrap() = targets;
    }
}

async fn forward(mut client: TcpStream, targets: Targets) -> std::io::Result<()> {
    let mut hello = vec![0; 4096];
    let length = client.read(&mut hello).await?;
    let hello = &hello[..length];
    let offers_http2 = hello.windows(OFFERS_HTTP2.len()).any(|bytes| bytes == OFFERS_HTTP2);
    tokio::time::sleep(targets.delay).await;
    let mut server = TcpStream::connect(if offers_http2 { targets.http2 } else { targets.http1 }).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    server.write_all(hello).await?;
    copy_bidirectional(&mut client, &mut server).await.map(drop)
}
