//! Tests of the delays that each rate limiter returns. They include the scenarios of client-go's rate limiter tests.

use super::*;
use crate::workqueue::limiter::{Jittered, MaxOf, ReservingBucket};

const T0: Duration = Duration::ZERO;

fn secs(s: u64) -> Duration {
    Duration::from_secs(s)
}

/// The delays for `calls` consecutive failures of `key`, all at time zero.
fn waits(limiter: &mut dyn RateLimiter<&'static str>, key: &'static str, calls: usize) -> Vec<Duration> {
    (0..calls).map(|_| limiter.when(&key, T0)).collect()
}

#[test]
fn exponential_doubles_per_key_until_it_is_forgotten() {
    let mut limiter = ItemExponential::new(ms(1), secs(1));
    assert_eq!(waits(&mut limiter, "one", 5), [1, 2, 4, 8, 16].map(ms));
    assert_eq!(limiter.num_requeues(&"one"), 5);
    assert_eq!(waits(&mut limiter, "two", 2), [1, 2].map(ms));
    assert_eq!((limiter.num_requeues(&"two"), limiter.records()), (2, 2));
    limiter.forget(&"one");
    assert_eq!((limiter.num_requeues(&"one"), limiter.records()), (0, 1));
    assert_eq!(waits(&mut limiter, "one", 1), [ms(1)]);
}

#[test]
fn exponential_never_overflows() {
    let mut short = ItemExponential::new(ms(1), secs(1000));
    assert_eq!(waits(&mut short, "one", 6)[5], ms(32));
    assert_eq!(waits(&mut short, "one", 1000)[999], secs(1000));
    let mut long = ItemExponential::new(secs(60), secs(1000 * 3600));
    assert_eq!(waits(&mut long, "two", 3)[2], secs(240));
    assert_eq!(waits(&mut long, "two", 1000)[999], secs(1000 * 3600));
}

#[test]
fn exponential_never_exceeds_a_maximum_below_its_base() {
    assert_eq!(waits(&mut ItemExponential::new(secs(5), secs(1)), "one", 2), [secs(1), secs(1)]);
}

#[test]
fn max_of_calls_all_members_and_returns_the_longest_delay() {
    let member = |base, max| -> Box<dyn RateLimiter<&'static str>> { Box::new(ItemExponential::new(base, max)) };
    let mut limiter = MaxOf::new(vec![member(ms(5), ms(5)), member(ms(1), secs(1))]);
    assert_eq!(waits(&mut limiter, "one", 5), [5, 5, 5, 8, 16].map(ms));
    assert_eq!(limiter.num_requeues(&"one"), 5);
    assert_eq!(waits(&mut limiter, "two", 2), [ms(5), ms(5)]);
    limiter.forget(&"one");
    assert_eq!((limiter.num_requeues(&"one"), limiter.records()), (0, 1));
    assert_eq!(waits(&mut limiter, "one", 1), [ms(5)]);
}

#[test]
fn the_bucket_reserves_so_that_waits_grow_call_by_call() {
    let mut bucket = ReservingBucket::new(10, 100);
    assert_eq!(waits(&mut bucket, "any", 100), vec![T0; 100]);
    assert_eq!(waits(&mut bucket, "any", 5), [100, 200, 300, 400, 500].map(ms));
    let limiter: &mut dyn RateLimiter<&str> = &mut bucket;
    assert_eq!(limiter.when(&"any", ms(500)), ms(100), "half a second earned five tokens back");
    assert_eq!(limiter.when(&"any", secs(3600)), T0);
    limiter.forget(&"any");
    assert_eq!((limiter.num_requeues(&"any"), limiter.records()), (0, 0));
    assert_eq!(
        (0..100).filter(|_| limiter.when(&"any", secs(3600)).is_zero()).count(),
        99,
        "after a long idle time the bucket holds only the burst"
    );
}

#[test]
fn jitter_stays_in_the_second_half_and_follows_the_seed() {
    let draw = |seed| waits(&mut Jittered::new(ItemExponential::new(ms(100), ms(100)), seed), "one", 200);
    let waits = draw(7);
    assert!(waits.iter().all(|wait| (ms(50)..=ms(100)).contains(wait)));
    assert!(waits.iter().any(|wait| *wait < ms(60)) && waits.iter().any(|wait| *wait > ms(90)));
    assert_eq!(waits, draw(7));
    assert_ne!(waits, draw(8));
}

#[test]
fn the_configured_limiters_wait_as_documented() {
    let mut upstream = RateLimiterConfig::Peers.build(0);
    assert_eq!(waits(&mut *upstream, "one", 19)[18], secs(1000), "5 ms reach the cap on the 19th failure");
    assert_eq!(waits(&mut *upstream, "two", 1), [ms(5)]);
    let mut default = RateLimiterConfig::default().build(0);
    let all = waits(&mut *default, "one", 40);
    assert!((ms(2)..=ms(5)).contains(&all[0]) && all[39] >= secs(15) && all.iter().all(|wait| *wait <= secs(30)));
    assert_eq!(waits(&mut *RateLimiterConfig::Job.build(0), "one", 7), [1, 2, 4, 8, 16, 32, 60].map(secs));
}
