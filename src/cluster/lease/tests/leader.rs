//! Tests of the leader's side of leader election: acquiring, renewing, losing and releasing the Lease.

use super::*;

#[tokio::test(start_paused = true)]
async fn a_missing_lease_is_created() {
    let world = World::new();
    let (mut elector, validity) = world.candidate("me");
    assert!(matches!(elector.attempt().await, Attempt::Won));
    assert_eq!(world.requests(), "get create");
    assert_eq!((world.spec("holderIdentity"), world.spec("leaseTransitions")), (json!("me"), json!(0)));
    assert_eq!(validity.remaining(), Some(Duration::from_millis(13_500)));
    assert!(elector.leadership().is_ours() && elector.leadership().holder() == "me");
}

#[tokio::test(start_paused = true)]
async fn a_response_that_is_not_the_lease_does_not_win_the_election() {
    let world = World::new();
    world.server.respond_by_default(|_| reply(200, fixed_body(&[r#"{"status":"maintenance"}"#])));
    let (mut elector, validity) = world.candidate("me");
    assert!(matches!(elector.attempt().await, Attempt::Failed(_)));
    assert_eq!(validity.remaining(), None);
}

#[tokio::test(start_paused = true)]
async fn a_lease_without_a_holder_is_claimed_at_once() {
    for spec in [
        Value::Null,
        json!({}),
        json!({"leaseDurationSeconds": 15, "renewTime": "2099-01-01T00:00:00.000000Z"}),
        json!({"holderIdentity": "", "leaseDurationSeconds": 3600, "renewTime": "2099-01-01T00:00:00.000000Z"}),
    ] {
        let world = World::new();
        world.write(spec);
        let (mut elector, _) = world.candidate("me");
        assert!(matches!(elector.attempt().await, Attempt::Won));
        assert_eq!(world.requests(), "get update");
        assert_eq!(world.spec("leaseTransitions"), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn the_lease_of_another_holder_expires_counted_from_when_it_was_first_seen() {
    let world = World::new();
    // By its `renewTime` the Lease expired long ago, but that comes from another clock and is ignored.
    world.write(json!({"holderIdentity": "other", "leaseDurationSeconds": 3,
        "renewTime": "2000-01-01T00:00:00.000000Z", "leaseTransitions": 4}));
    let (mut elector, _) = world.candidate("me");
    assert!(matches!(elector.attempt().await, Attempt::Held { changed: true }));
    advance(Duration::from_millis(2_999)).await;
    assert!(matches!(elector.attempt().await, Attempt::Held { changed: false }));
    advance(Duration::from_millis(1)).await;
    assert!(matches!(elector.attempt().await, Attempt::Won));
    assert_eq!(world.requests(), "get get get update");
    assert_eq!((world.spec("holderIdentity"), world.spec("leaseTransitions")), (json!("me"), json!(5)));
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_renews_keeps_the_lease() {
    let world = World::new();
    let (mut elector, _) = world.candidate("me");
    for _ in 0..10 {
        world.held_by("other", 3);
        assert!(matches!(elector.attempt().await, Attempt::Held { .. }));
        advance(Duration::from_millis(2_999)).await;
    }
    assert_eq!(world.requests(), ["get"; 10].join(" "));
    assert_eq!(world.spec("holderIdentity"), "other");
}

#[tokio::test(start_paused = true)]
async fn a_lease_with_our_identity_is_renewed_without_a_transition() {
    let world = World::new();
    world.write(
        json!({"holderIdentity": "me", "leaseDurationSeconds": 15, "leaseTransitions": 4, "acquireTime": "then"}),
    );
    let (mut elector, _) = world.candidate("me");
    assert!(matches!(elector.attempt().await, Attempt::Won));
    assert_eq!((world.spec("leaseTransitions"), world.spec("acquireTime")), (json!(4), json!("then")));
}

#[tokio::test(start_paused = true)]
async fn a_leader_renews_with_one_request_every_retry_period() {
    let world = World::new();
    let (mut elector, validity) = world.candidate("me");
    elector.acquire().await;
    assert!(!run_for(Duration::from_millis(4_100), async { drop(elector.hold().await) }).await);
    assert_eq!(world.requests(), "get create update update");
    assert!(validity.remaining().unwrap() > Duration::from_millis(13_300));
    assert_eq!(world.metrics.for_lease("l").slow_path.get(), 0);
    assert_eq!(world.metrics.for_lease("l").master.get(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_conflict_on_renewal_causes_a_read() {
    let world = World::new();
    let (mut elector, _) = world.candidate("me");
    elector.acquire().await;
    assert!(!run_for(Duration::from_millis(2_100), async { drop(elector.hold().await) }).await);
    // Another client adds a label, which changes the `resourceVersion`.
    world.set(|state| {
        let mut lease = state.lease.clone().unwrap();
        lease["metadata"]["labels"] = json!({"a": "b"});
        state.store(lease);
    });
    assert!(!run_for(Duration::from_millis(4_100), async { drop(elector.hold().await) }).await);
    assert_eq!(world.requests(), "get create update update get update update");
    assert_eq!(world.metrics.for_lease("l").slow_path.get(), 1);
    assert_eq!(world.state.lock().unwrap().lease.as_ref().unwrap()["metadata"]["labels"]["a"], "b");
}

#[tokio::test(start_paused = true)]
async fn a_release_reads_first_and_leaves_no_holder() {
    let world = World::new();
    let (mut elector, validity) = world.candidate("me");
    elector.acquire().await;
    elector.release().await;
    assert_eq!(world.requests(), "get create get update");
    assert_eq!((world.spec("holderIdentity"), world.spec("leaseTransitions")), (json!(""), json!(0)));
    assert_eq!(validity.remaining(), None);
    assert_eq!(world.event_messages().await, ["me became leader", "me stopped leading"]);
    assert_eq!(world.metrics.for_lease("l").master.get(), 0);
    elector.release().await;
    assert_eq!(world.requests(), "get create get update");
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_during_a_renewal_still_releases_the_lease() {
    for hangs_at in ["update", "get"] {
        let world = World::new();
        let (mut elector, _) = world.candidate("me");
        elector.acquire().await;
        if hangs_at == "get" {
            world.server.respond_once(|_| rejection(409, "Conflict", 0));
        }
        world.server.respond_once(|_| no_response());
        assert!(!run_for(Duration::from_millis(2_500), async { drop(elector.hold().await) }).await);
        assert!(world.requests().ends_with(hangs_at), "{}", world.requests());
        elector.release().await;
        assert_eq!(world.spec("holderIdentity"), "");
        assert_eq!(world.event_messages().await, ["me became leader", "me stopped leading"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_after_an_unconfirmed_claim_releases_the_lease() {
    let world = World::new();
    world.held_by("other", 1);
    let (mut elector, _) = world.candidate("me");
    assert!(matches!(elector.attempt().await, Attempt::Held { .. }));
    advance(secs(1)).await;
    world.set(|state| state.loses_response = true);
    assert!(matches!(elector.attempt().await, Attempt::Failed(_)));
    assert_eq!(world.spec("holderIdentity"), "me");
    elector.release().await;
    assert_eq!(world.spec("holderIdentity"), "");
    assert_eq!(world.event_messages().await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn only_a_leader_that_has_not_renewed_for_long_is_unhealthy() {
    let (world, health) = (World::new(), Probes::default());
    let (mut elector, _) = world.candidate("me");
    elector.leadership().check(&health, secs(15));
    let liveness = || health.one_live("leaderElection");
    advance(secs(1000)).await;
    assert_eq!(liveness(), Some(Ok(())));
    elector.acquire().await;
    advance(secs(35)).await;
    assert_eq!(liveness(), Some(Ok(())));
    advance(secs(1)).await;
    assert!(liveness().unwrap().unwrap_err().contains("36 s ago"));
    elector.release().await;
    assert_eq!(liveness(), Some(Ok(())));
}

#[tokio::test(start_paused = true)]
async fn a_late_release_leaves_a_successor_alone() {
    let world = World::new();
    let ((mut a, _), (mut b, _)) = (world.candidate("a"), world.candidate("bb"));
    a.acquire().await;
    assert!(matches!(b.attempt().await, Attempt::Held { .. }));
    advance(secs(15)).await;
    assert!(matches!(b.attempt().await, Attempt::Won));
    // `a` has not seen that `b` holds the Lease.
    a.release().await;
    assert_eq!(world.spec("holderIdentity"), "bb");
    assert!(world.requests().ends_with("update get"), "{}", world.requests());
}

/// Makes another client apply `change` to the Lease right after the next read.
fn write_after_read(world: &World, change: fn(&mut Value)) {
    let state = world.state.clone();
    world.server.respond_once(move |_| {
        let mut state = state.lock().unwrap();
        let read = state.lease.clone().unwrap();
        let mut written = read.clone();
        change(&mut written);
        state.store(written);
        reply(200, fixed_body(&[&read.to_string()]))
    });
}

#[tokio::test(start_paused = true)]
async fn a_release_does_not_overwrite_a_successor_that_wrote_after_its_read() {
    let world = World::new();
    let (mut elector, _) = world.candidate("me");
    elector.acquire().await;
    write_after_read(&world, |lease| lease["spec"]["holderIdentity"] = json!("successor"));
    elector.release().await;
    assert_eq!(world.spec("holderIdentity"), "successor");
}

#[tokio::test(start_paused = true)]
async fn a_release_is_retried_if_a_late_renewal_is_applied_after_its_read() {
    let world = World::new();
    let (mut elector, _) = world.candidate("me");
    elector.acquire().await;
    write_after_read(&world, |_| {});
    elector.release().await;
    assert_eq!(world.spec("holderIdentity"), "");
    assert!(world.requests().ends_with("get update get update"), "{}", world.requests());
}

#[tokio::test(start_paused = true)]
async fn writing_has_ended_before_the_release_is_sent() {
    let world = World::new();
    let (mut elector, validity) = world.candidate("me");
    elector.acquire().await;
    let seen = Arc::new(Mutex::new(Vec::new()));
    for _ in 0..2 {
        let (seen, validity, state) = (seen.clone(), validity.clone(), world.state.clone());
        world.server.respond_once(move |_| {
            seen.lock().unwrap().push(validity.remaining());
            reply(200, fixed_body(&[&state.lock().unwrap().lease.clone().unwrap().to_string()]))
        });
    }
    elector.release().await;
    assert_eq!(*seen.lock().unwrap(), [None, None]);
}

#[tokio::test(start_paused = true)]
async fn a_lost_renewal_response_causes_a_read_and_keeps_the_leadership() {
    let world = World::new();
    let (mut elector, validity) = world.candidate("me");
    elector.acquire().await;
    world.set(|state| state.loses_response = true);
    assert!(!run_for(Duration::from_millis(4_100), async { drop(elector.hold().await) }).await);
    assert_eq!(world.requests(), "get create update update get update");
    assert!(validity.remaining().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_responses_gives_up_before_the_lease_expires() {
    let world = World::new();
    let (mut elector, validity) = world.candidate("me");
    elector.acquire().await;
    world.set(|state| state.is_unresponsive = true);
    let begun = world.clock.mono();
    assert_eq!(elector.hold().await, Lost::Unrenewed);
    let lasted = world.clock.mono() - begun;
    assert!(lasted <= secs(12), "{lasted:?}");
    assert_eq!(validity.remaining(), None);
    assert_eq!(world.event_messages().await, ["me became leader", "me stopped leading"]);
    // The server is back and no other replica has acquired the Lease, so a new term begins.
    world.set(|state| state.is_unresponsive = false);
    elector.acquire().await;
    assert_eq!((world.spec("holderIdentity"), world.spec("leaseTransitions")), (json!("me"), json!(0)));
    assert!(validity.remaining().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_finds_another_holder_stops_at_once() {
    let world = World::new();
    let (mut elector, validity) = world.candidate("me");
    elector.acquire().await;
    world.held_by("other", 15);
    let begun = world.clock.mono();
    assert_eq!(elector.hold().await, Lost::To("other".into()));
    assert_eq!((world.clock.mono() - begun, validity.remaining()), (secs(2), None));
    assert_eq!(world.spec("holderIdentity"), "other");
}

#[tokio::test(start_paused = true)]
async fn a_lease_that_is_deleted_or_emptied_under_a_leader_is_taken_again() {
    let world = World::new();
    let (mut elector, _) = world.candidate("me");
    elector.acquire().await;
    world.set(|state| state.lease = None);
    assert!(!run_for(secs(3), async { drop(elector.hold().await) }).await);
    assert_eq!(world.spec("holderIdentity"), "me");
    world.set(|state| {
        let mut lease = state.lease.clone().unwrap();
        lease["spec"]["holderIdentity"] = json!("");
        state.store(lease);
    });
    assert!(!run_for(secs(3), async { drop(elector.hold().await) }).await);
    assert_eq!(world.spec("holderIdentity"), "me");
}

#[tokio::test(start_paused = true)]
async fn a_term_does_not_outlive_another_leader_that_came_and_went() {
    let world = World::new();
    let (mut elector, validity) = world.candidate("me");
    elector.acquire().await;
    // While this process was suspended, another replica acquired the Lease and released it.
    world.held_by("", 1);
    assert_eq!(elector.hold().await, Lost::InBetween);
    assert_eq!(validity.remaining(), None);
    elector.acquire().await;
    assert!(!run_for(secs(3), async { drop(elector.hold().await) }).await, "the next term must continue normally");
    assert!(validity.remaining().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_former_leader_reacquires_at_once_despite_a_late_renewal() {
    let world = World::new();
    let (mut elector, _) = world.candidate("me");
    elector.acquire().await;
    world.set(|state| state.is_unresponsive = true);
    assert_eq!(elector.hold().await, Lost::Unrenewed);
    world.set(|state| state.is_unresponsive = false);
    write_after_read(&world, |_| {});
    assert!(run_for(secs(1), elector.acquire()).await);
}

#[tokio::test(start_paused = true)]
async fn renew_time_of_a_released_lease_is_the_start_of_the_shutdown() {
    let world = World::new();
    let (mut elector, _) = world.candidate("me");
    elector.acquire().await;
    elector.leadership().on_ending();
    advance(secs(20)).await;
    elector.release().await;
    assert_eq!(world.spec("holderIdentity"), "");
    assert_eq!(world.spec("renewTime"), "2026-03-08T12:00:00.000000Z");
}

#[tokio::test(start_paused = true)]
async fn a_suspended_process_writes_nothing_until_it_has_renewed() {
    let world = World::new();
    let (mut elector, validity) = world.candidate("me");
    elector.acquire().await;
    // Simulate a suspend: the wall clock advances by an hour, the monotonic clock does not.
    let (held, sleeping) = (elector.hold(), async {
        tokio::time::sleep(Duration::from_millis(500)).await;
        world.clock.step(chrono::TimeDelta::hours(1));
        assert_eq!(validity.remaining(), None);
        settle().await;
        // The jump triggered a renewal, which succeeded because no other replica had acquired the Lease.
        assert!(validity.remaining().is_some());
        assert_eq!(world.requests(), "get create update");
        tokio::time::sleep(Duration::from_millis(500)).await;
        world.held_by("other", 15);
        world.clock.step(chrono::TimeDelta::hours(1));
        assert_eq!(validity.remaining(), None);
    });
    let (lost, ()) = tokio::join!(held, sleeping);
    assert_eq!((lost, validity.remaining()), (Lost::To("other".into()), None));
}
