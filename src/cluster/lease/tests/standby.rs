//! Tests of the standby's side of leader election: watching or polling the Lease until it can be acquired.

use super::*;

/// Renews the Lease as `holder` every 2 s for `time`.
async fn renews_for(world: &World, holder: &str, time: Duration) {
    let until = world.clock.mono() + time;
    while world.clock.mono() < until {
        world.held_by(holder, 15);
        tokio::time::sleep(secs(2)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_standby_follows_renewals_by_watch_without_polling() {
    let world = World::new();
    world.held_by("other", 15);
    let (mut elector, _) = world.candidate("me");
    tokio::select! {
        biased;
        () = elector.acquire() => panic!("took it from a leader that renews"),
        () = renews_for(&world, "other", secs(600)) => {}
    }
    assert_eq!(world.requests(), "get watch");
}

#[tokio::test(start_paused = true)]
async fn an_expired_lease_is_taken_within_half_a_second() {
    let world = World::new();
    world.held_by("other", 15);
    let (mut elector, _) = world.candidate("me");
    tokio::select! {
        biased;
        () = elector.acquire() => panic!("too early"),
        () = renews_for(&world, "other", secs(20)) => {}
    }
    // The last renewal was two seconds ago, so 13 s of the lease duration remain.
    let begun = world.clock.mono();
    elector.acquire().await;
    let waited = world.clock.mono() - begun;
    assert!((secs(13)..=Duration::from_millis(13_500)).contains(&waited), "{waited:?}");
    assert_eq!((world.spec("holderIdentity"), world.spec("leaseTransitions")), (json!("me"), json!(5)));
}

#[tokio::test(start_paused = true)]
async fn a_released_lease_is_acquired_at_once_by_one_standby() {
    let world = World::new();
    let (mut leader, validity) = world.candidate("leader");
    leader.acquire().await;
    let waiting: Vec<_> = ["a", "bb", "ccc"]
        .map(|name| {
            let (mut elector, _) = world.candidate(name);
            let clock = world.clock.clone();
            world.tasks.spawn(async move {
                elector.acquire().await;
                clock.mono()
            })
        })
        .into();
    assert!(!run_for(secs(30), async { drop(leader.hold().await) }).await);
    assert!(validity.remaining().is_some());
    let released = world.clock.mono();
    leader.release().await;
    settle().await;
    let won: Vec<_> = waiting.iter().filter(|candidate| candidate.is_finished()).collect();
    assert_eq!(won.len(), 1);
    assert_eq!(world.clock.mono(), released);
    assert_eq!(world.spec("leaseTransitions"), 1);
    // The other standbys keep watching, and do not poll while the Lease is renewed.
    let before = world.requests().len();
    renews_for(&world, "someone", secs(60)).await;
    assert!(world.requests().len() - before < 40, "{}", world.requests());
    waiting.iter().for_each(|candidate| candidate.abort());
}

#[tokio::test(start_paused = true)]
async fn a_standby_that_may_not_watch_polls_every_retry_period() {
    let world = World::new();
    world.set(|state| state.forbids_watches = true);
    world.held_by("other", 15);
    let (mut elector, _) = world.candidate("me");
    tokio::select! {
        biased;
        () = elector.acquire() => panic!("took it from a leader that renews"),
        () = renews_for(&world, "other", secs(600)) => {}
    }
    let requests = world.requests();
    let (reads, watches) = (requests.matches("get").count(), requests.matches("watch").count());
    // Every 2 s to 4.4 s, and a watch is tried again once in a lease duration.
    assert!((136..=301).contains(&reads), "{reads} reads");
    assert!((30..=41).contains(&watches), "{watches} watches");
    world.held_by("", 1);
    assert!(run_for(Duration::from_millis(4_400), elector.acquire()).await);
}

#[tokio::test(start_paused = true)]
async fn a_stalled_watch_is_detected_at_the_expiry_and_replaced() {
    let world = World::new();
    world.held_by("other", 15);
    let (mut elector, _) = world.candidate("me");
    world.set(|state| state.drops_watch_events = true);
    tokio::select! {
        biased;
        () = elector.acquire() => panic!("took it from a leader that renews"),
        () = renews_for(&world, "other", secs(62)) => {}
    }
    assert_eq!(world.requests(), "get watch get watch get watch get watch get watch");
    assert_eq!(world.spec("holderIdentity"), "other");
}

#[tokio::test(start_paused = true)]
async fn a_standby_that_loses_the_race_keeps_its_watch() {
    let world = World::new();
    world.held_by("other", 15);
    let (mut elector, _) = world.candidate("me");
    let race = async {
        tokio::time::sleep(Duration::from_millis(14_999)).await;
        // Another standby wins the race, and the read shows that before the watch does.
        world.set(|state| state.drops_watch_events = true);
        world.held_by("quicker", 15);
        tokio::time::sleep(secs(1)).await;
        world.set(|state| state.drops_watch_events = false);
        renews_for(&world, "quicker", secs(60)).await;
    };
    tokio::select! {
        biased;
        () = elector.acquire() => panic!("took it from a leader that renews"),
        () = race => {}
    }
    assert_eq!(world.requests(), "get watch get");
}

#[tokio::test(start_paused = true)]
async fn a_closed_watch_resumes_from_the_last_resource_version() {
    let world = World::new();
    world.held_by("other", 15);
    let (mut elector, _) = world.candidate("me");
    tokio::select! {
        biased;
        () = elector.acquire() => panic!("took it from a leader that renews"),
        () = async {
            renews_for(&world, "other", secs(10)).await;
            world.set(|state| state.watches.clear());
            renews_for(&world, "other", secs(20)).await;
        } => {}
    }
    let uris: Vec<_> = world.server.uris().into_iter().filter(|uri| uri.contains("watch=true")).collect();
    assert_eq!(uris.len(), 2, "{uris:?}");
    assert!(uris[0].contains("fieldSelector=metadata.name%3Dl&resourceVersion=2&"), "{uris:?}");
    assert!(uris[1].contains("fieldSelector=metadata.name%3Dl&resourceVersion=7&"), "{uris:?}");
}

#[tokio::test(start_paused = true)]
async fn a_deleted_lease_is_recreated_at_once() {
    let world = World::new();
    world.held_by("other", 15);
    let (mut elector, _) = world.candidate("me");
    let begun = world.clock.mono();
    let deleting = async {
        tokio::time::sleep(secs(3)).await;
        world.set(|state| {
            let gone = state.lease.take().unwrap();
            let line = format!("{}\n", json!({"type": "DELETED", "object": gone}));
            state.watches.iter().for_each(|watch| watch.unbounded_send(Ok(line.clone().into())).unwrap());
        });
    };
    tokio::join!(elector.acquire(), deleting);
    assert_eq!(world.clock.mono() - begun, secs(3));
    assert_eq!(world.requests(), "get watch get create");
}

#[tokio::test(start_paused = true)]
async fn attempts_on_an_unresponsive_server_are_spaced_by_the_retry_period() {
    let world = World::new();
    world.set(|state| state.is_unresponsive = true);
    let (mut elector, _) = world.candidate("me");
    assert!(!run_for(secs(100), elector.acquire()).await);
    // Each attempt takes 5 s to time out, followed by a delay of 2 to 4.4 s.
    let tries = world.server.requests().len();
    assert!((11..=15).contains(&tries), "{tries}");
    world.set(|state| state.is_unresponsive = false);
    assert!(run_for(secs(1), elector.acquire()).await);
}

#[tokio::test(start_paused = true)]
async fn conflicts_on_a_free_lease_are_spaced_by_the_retry_period() {
    let world = World::new();
    world.write(json!({}));
    let lease = world.state.lock().unwrap().lease.clone().unwrap().to_string();
    world.server.respond_by_default(move |request| match &*request.method {
        "GET" => reply(200, fixed_body(&[&lease])),
        _ => rejection(409, "Conflict", 0),
    });
    let (mut elector, _) = world.candidate("me");
    assert!(!run_for(secs(100), elector.acquire()).await);
    // Each cycle is two attempts, each a read and a write, and a delay of 2 to 4.4 s.
    let requests = world.server.requests().len();
    assert!((80..=210).contains(&requests), "{requests}");
}

#[tokio::test(start_paused = true)]
async fn conflicts_on_an_expired_lease_are_spaced_by_the_retry_period() {
    let world = World::new();
    world.write(json!({"holderIdentity": "gone", "leaseDurationSeconds": 15}));
    let lease = world.state.lock().unwrap().lease.clone().unwrap().to_string();
    world.server.respond_by_default(move |request| match &*request.method {
        "GET" => reply(200, fixed_body(&[&lease])),
        _ => rejection(409, "Conflict", 0),
    });
    let (mut elector, _) = world.candidate("me");
    assert!(!run_for(secs(100), elector.acquire()).await);
    // The Lease expires after 15 s. Then each cycle is two attempts and a delay of 2 to 4.4 s.
    let requests = world.server.requests().len();
    assert!((60..=210).contains(&requests), "{requests}");
}
