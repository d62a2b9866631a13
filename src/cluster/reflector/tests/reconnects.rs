//! What the reflector reports to the check of its connection, and how it continues after a reconnect.

use super::*;

impl Rig {
    async fn reconnect(&self) {
        settle().await;
        self.connection.reconnect(Clock::system().mono());
        settle().await;
    }

    /// Whether `event` counts as progress of the connection.
    async fn is_progress(&self, event: impl FnOnce()) -> bool {
        settle().await;
        let before = self.connection.quiet_since();
        advance(Duration::from_secs(1)).await;
        event();
        settle().await;
        self.connection.quiet_since() != before
    }
}

#[tokio::test(start_paused = true)]
async fn repeated_reconnects_resume_the_watch_at_once_and_cause_no_relist() {
    let server = Server::default();
    list(&server, "10", &[]);
    let mut streams = vec![watch(&server)];
    let rig = Rig::paged(&server);
    let mut expected = vec![LIST.to_owned(), watch_from("10")];
    for _ in 0..5 {
        list(&server, "10", &[]);
        streams.push(watch(&server));
        rig.reconnect().await;
        expected.extend([VERSION_CHECK.to_owned(), watch_from("10")]);
    }
    assert_eq!(rig.uris().await, expected);
    let open: Vec<bool> = streams.iter().map(|stream| !stream.0.is_closed()).collect();
    assert_eq!(open, [false, false, false, false, false, true]);
    // The alert on a stale cache counts these.
    assert_eq!(rig.metrics.for_resource("things").interruptions(), 5);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_reconnect_ends_a_backoff_and_a_request_that_hangs() {
    let server = Server::default();
    list(&server, "10", &[]);
    watch(&server).cut();
    let rig = Rig::paged(&server);
    rig.reconnect().await;
    rig.reconnect().await;
    assert_eq!(rig.uris().await, [LIST, &watch_from("10"), VERSION_CHECK, VERSION_CHECK]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_list_that_a_reconnect_interrupts_starts_again() {
    let server = Server::default();
    let (first, second) = (watch(&server), watch(&server));
    let rig = Rig::streamed(&server);
    first.frame("ADDED", &thing("a", "1"));
    rig.reconnect().await;
    second.frame("ADDED", &thing("b", "2"));
    second.end_of_list("10");
    assert_eq!(rig.changes().await, ["list a/ua@1", "list b/ub@2", "delete a/ua@1", "synced"]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn the_objects_of_a_page_are_progress_and_watch_events_are_not() {
    let server = Server::default();
    list(&server, "10", &[thing("a", "1")]);
    let stream = watch(&server);
    let rig = Rig::paged(&server);
    settle().await;
    assert!(rig.connection.quiet_since().is_some());
    assert!(!rig.is_progress(|| stream.frame("MODIFIED", &thing("a", "11"))).await);
    assert!(!rig.is_progress(|| stream.frame("DELETED", &thing("a", "12"))).await);
    assert!(!rig.is_progress(|| stream.bookmark("13")).await);
    let next = watch(&server);
    assert!(!rig.is_progress(|| drop(stream)).await, "a new watch has opened");
    assert!(!rig.is_progress(|| next.gone()).await);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn the_objects_of_a_streaming_list_are_progress_until_it_ends() {
    let server = Server::default();
    let stream = watch(&server);
    let rig = Rig::streamed(&server);
    assert!(rig.is_progress(|| stream.frame("ADDED", &thing("a", "1"))).await);
    assert!(!rig.is_progress(|| stream.bookmark("2")).await);
    assert!(!rig.is_progress(|| stream.end_of_list("10")).await);
    assert!(!rig.is_progress(|| stream.frame("ADDED", &thing("b", "11"))).await);
    rig.finish().await;
}
