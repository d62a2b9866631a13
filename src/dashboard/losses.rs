//! Follows the dashboard's probes, to notice that the connections of its watches may be lost.

use crate::cluster::Socket;

/// The way that the response to a probe has taken.
#[derive(Clone, Copy)]
pub(super) struct ProbePath {
    /// `None` over HTTP/1.1.
    pub(super) socket: Option<Socket>,
    /// Whether a connection was lost since the response before, so that every watch must be reopened.
    pub(super) follows_loss: bool,
}

#[derive(Default)]
pub(super) struct Losses {
    /// How many probes have been sent on the watches' connection.
    sent: u64,
    /// The probes up to this number were sent on a connection that has been given up.
    given_up: u64,
    /// The highest number of a probe that has ended.
    ended: u64,
    /// The socket of the last response.
    socket: Option<Socket>,
    /// Whether a probe has failed, or was overtaken by a later one, since the last response.
    has_lost_probe: bool,
    /// Whether the connection was given up since the last response.
    is_replaced: bool,
}

impl Losses {
    /// The number for a probe that is sent now. They count from 1.
    pub(super) fn next_number(&mut self) -> u64 {
        self.sent += 1;
        self.sent
    }

    /// Like [`Self::next_number`], for a probe that takes another connection.
    pub(super) fn current_number(&self) -> u64 {
        self.sent + 1
    }

    /// Whether the probe with this number shows nothing about the present connection.
    pub(super) fn is_outdated(&self, number: u64) -> bool {
        number <= self.given_up
    }

    pub(super) fn on_replaced(&mut self) {
        (self.given_up, self.is_replaced) = (self.sent, true);
    }

    /// Takes in the end of a probe. `response` has the socket of its response, if there was one.
    pub(super) fn on_probe(&mut self, number: u64, response: Option<Option<Socket>>) -> Option<ProbePath> {
        // One that ends after a later one was counted as lost then.
        if number > self.ended {
            self.has_lost_probe |= response.is_none() || number > self.ended + 1;
            self.ended = number;
        }
        let socket = response?;
        let is_lost = match socket {
            Some(socket) => self.socket.is_some_and(|before| before != socket),
            None => self.has_lost_probe,
        };
        let follows_loss = is_lost || self.is_replaced;
        (self.socket, self.has_lost_probe, self.is_replaced) = (socket, false, false);
        Some(ProbePath { socket, follows_loss })
    }
}
