//! Tests of the reflector with idle watches, where either nothing changes or a proxy buffers the events.

use super::*;

/// Makes all further watches deliver nothing, while the server's `resourceVersion` rises with each list. `listed`
/// returns the objects of the list at a version.
fn stall_watches(server: &Server, listed: impl Fn(u32) -> Vec<String> + Send + 'static) {
    let (mut open, mut version) = (Vec::new(), 15);
    server.respond_by_default(move |request| {
        if request.uri.contains("watch=true") {
            let (send, body) = channel_body();
            open.push(send);
            return reply(200, body);
        }
        version += 1;
        reply(200, page(&version.to_string(), "", &listed(version)))
    });
}

/// Runs a reflector for 460 s against a server that lists one object, sends one bookmark and then stalls all watches.
/// Returns the requests and the number of interruptions in the metrics.
async fn run_with_stalled_watches(listed: impl Fn(u32) -> Vec<String> + Send + 'static) -> (Vec<String>, u64) {
    let server = Server::default();
    list(&server, "10", &[thing("a", "5")]);
    let stream = watch(&server);
    stall_watches(&server, listed);
    let rig = Rig::paged(&server);
    settle().await;
    stream.bookmark("15");
    for _ in 0..46 {
        settle().await;
        advance(Duration::from_secs(10)).await;
    }
    let requests = (rig.uris().await, rig.metrics.for_resource("things").interruptions());
    rig.finish().await;
    requests
}

#[tokio::test(start_paused = true)]
async fn idle_watches_alternate_version_checks_and_relists_and_are_not_counted_as_interruptions() {
    let [first, second, third, last] = ["10", "15", "18", "20"].map(watch_from);
    let expected = [
        LIST,
        &first,
        VERSION_CHECK,
        &second,
        VERSION_CHECK,
        &second,
        LIST,
        &third,
        VERSION_CHECK,
        &third,
        LIST,
        &last,
    ];
    let (requests, interruptions) = run_with_stalled_watches(|_| vec![thing("a", "5")]).await;
    assert_eq!((requests, interruptions), (expected.map(str::to_owned).to_vec(), 0));
}

#[tokio::test(start_paused = true)]
async fn idle_watches_are_counted_as_interruptions_if_a_relist_finds_changes() {
    let changes = run_with_stalled_watches(|version| vec![thing("a", &version.to_string())]).await.1;
    assert_eq!(changes, 4, "two before each of two lists");
    let deletion = run_with_stalled_watches(|_| Vec::new()).await.1;
    assert_eq!(deletion, 2, "two before the list that does not show the object any more");
}

#[tokio::test(start_paused = true)]
async fn a_relist_finds_changes_after_three_minutes_if_watches_never_deliver() {
    let server = Server::default();
    stall_watches(&server, |version| vec![thing("a", &version.to_string())]);
    let rig = Rig::paged(&server);
    for _ in 0..20 {
        settle().await;
        advance(Duration::from_secs(10)).await;
    }
    assert_eq!(rig.changes().await, ["list a/ua@16", "synced", "update a/ua@18 from 16", "relisted"]);
    rig.finish().await;
}
