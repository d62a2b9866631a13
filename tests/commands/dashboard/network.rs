//! A TCP proxy on loopback that drops or delays traffic, as a VPN does.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cronjob_controller::clock::Clock;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{sleep, sleep_until};
use tokio_util::task::TaskTracker;

#[derive(Clone)]
pub(crate) struct Network {
    pub(crate) port: u16,
    state: Arc<Mutex<State>>,
}

#[derive(Clone, Copy, Default)]
struct State {
    /// The number of connections so far.
    accepted: usize,
    /// The connections with a lower number carry nothing any more.
    first_alive: usize,
    /// Whether a dead connection is closed when its client sends on it.
    resets: bool,
    /// How long the server's bytes take.
    latency: Duration,
}

impl Network {
    /// `server` is a host and a port.
    pub(crate) async fn to(server: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let network = Self { port: listener.local_addr().unwrap().port(), state: Arc::default() };
        let (proxy, server) = (network.clone(), server.to_owned());
        TaskTracker::new().spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let number = proxy.connections();
                proxy.state.lock().unwrap().accepted += 1;
                TaskTracker::new().spawn(proxy.clone().carry(number, client, server.clone()));
            }
        });
        network
    }

    pub(crate) fn connections(&self) -> usize {
        self.state().accepted
    }

    pub(crate) fn delay(&self, latency: Duration) {
        self.state.lock().unwrap().latency = latency;
    }

    /// Drops all traffic without closing anything.
    pub(crate) fn drop_traffic(&self) {
        let mut state = self.state.lock().unwrap();
        (state.first_alive, state.resets) = (usize::MAX, false);
    }

    /// Carries new connections again. With `resets`, a client that has sent on an old one learns that it is dead, as
    /// behind a NAT that has forgotten it. A watch sends nothing.
    pub(crate) fn restore(&self, resets: bool) {
        let mut state = self.state.lock().unwrap();
        (state.first_alive, state.resets) = (state.accepted, resets);
    }

    fn state(&self) -> State {
        *self.state.lock().unwrap()
    }

    async fn carry(self, number: usize, client: TcpStream, server: String) -> io::Result<()> {
        let (from_client, to_client) = client.into_split();
        let (from_server, to_server) = TcpStream::connect(server).await?.into_split();
        tokio::select! {
            biased;
            ended = self.carry_requests(number, from_client, to_server) => ended,
            ended = self.carry_responses(number, from_server, to_client) => ended,
        }
    }

    async fn carry_requests(&self, number: usize, mut from: OwnedReadHalf, mut to: OwnedWriteHalf) -> io::Result<()> {
        while let Some(bytes) = read(&mut from).await {
            if number < self.state().first_alive {
                while !self.state().resets {
                    sleep(Duration::from_millis(50)).await;
                }
                break;
            }
            to.write_all(&bytes).await?;
        }
        Ok(())
    }

    async fn carry_responses(&self, number: usize, mut from: OwnedReadHalf, mut to: OwnedWriteHalf) -> io::Result<()> {
        let (sender, mut under_way) = mpsc::unbounded_channel();
        let receive = async move {
            while let Some(bytes) = read(&mut from).await {
                sender.send((Clock::system().mono() + self.state().latency, bytes)).unwrap();
            }
            Ok(())
        };
        let deliver = async {
            while let Some((arrival, bytes)) = under_way.recv().await {
                sleep_until(arrival).await;
                if number < self.state().first_alive {
                    std::future::pending::<()>().await;
                }
                to.write_all(&bytes).await?;
            }
            Ok(())
        };
        tokio::try_join!(receive, deliver).map(|((), ())| ())
    }
}

async fn read(from: &mut OwnedReadHalf) -> Option<Vec<u8>> {
    let mut bytes = Vec::with_capacity(16 << 10);
    let count = from.read_buf(&mut bytes).await.ok()?;
    (count > 0).then_some(bytes)
}
