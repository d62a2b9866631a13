//! Tests of `ApiClient` against a scripted server: the leader's write gate, retries, deadlines, priorities and the rate
//! limit.

mod reconnects;

use std::sync::Mutex;

use futures::FutureExt;
use futures::future::join_all;

use super::*;
use crate::cluster::testing::{
    Reply, Server, channel_body, connection_reset, fixed_body, no_response, rejection, reply, settle,
};

fn client(server: &Server, options: ApiClientOptions) -> ApiClient {
    ApiClient::new(server.client(), Clock::system(), options, RequestMetrics::default())
}

/// A 200 response that arrives after `takes`.
fn slow(takes: Duration) -> Reply {
    async move {
        sleep(takes).await;
        reply(200, fixed_body(&["slow"])).await
    }
    .boxed()
}

fn ticket(lane: Lane) -> Ticket<'static> {
    ticket_in("ns", lane)
}

fn ticket_in(namespace: &str, lane: Lane) -> Ticket<'static> {
    Ticket::new(lane.as_str(), namespace.into(), lane)
}

fn for_report(namespace: &str) -> Ticket<'static> {
    Ticket { kind: Some(RequestKind::ReportRead), ..ticket_in(namespace, Lane::Read) }
}

async fn submit(client: &ApiClient, ticket: Ticket<'_>, request: ApiRequest) -> Result<Bytes, ApiFailure> {
    client.submit(&ticket, request).await
}

fn request(method: Method) -> ApiRequest {
    ApiRequest::new(method, "/x".into(), "application/json", b"{}".to_vec()).unwrap()
}

/// A client whose write gate stays open for `lasts`, or is closed if that is `None`.
fn gated(server: &Server, lasts: Option<Duration>) -> (ApiClient, Validity) {
    let (clock, options) = (Clock::system(), ApiClientOptions::default());
    let gate = Validity::new(clock.clone());
    if let Some(lasts) = lasts {
        gate.extend(gate.read_clocks(), lasts);
    }
    let (connection, metrics) = (Connection::default(), RequestMetrics::default());
    (ApiClient::on_connection(server.client(), connection, clock, options, metrics, Some(gate.clone())), gate)
}

#[tokio::test(start_paused = true)]
async fn only_reads_are_sent_while_the_gate_is_closed() {
    let server = Server::default();
    server.respond_by_default(|_| reply(200, fixed_body(&["{}"])));
    let (client, gate) = gated(&server, None);
    for method in [Method::POST, Method::PATCH, Method::PUT, Method::DELETE] {
        let failure = submit(&client, ticket(Lane::Event), request(method)).await.unwrap_err();
        assert!(failure.is_withheld() && !failure.is_ambiguous(), "{failure:?}");
    }
    assert!(submit(&client, ticket(Lane::Read), request(Method::GET)).await.is_ok());
    assert_eq!(server.uris(), ["GET /x"]);
    gate.extend(gate.read_clocks(), Duration::from_secs(1));
    assert!(submit(&client, ticket(Lane::Create), request(Method::POST)).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_write_is_abandoned_when_the_gate_closes() {
    let server = Server::default();
    server.respond_by_default(|_| no_response());
    let (client, _) = gated(&server, Some(Duration::from_secs(7)));
    let begun = Clock::system().mono();
    let failure = submit(&client, ticket(Lane::Create), request(Method::POST)).await.unwrap_err();
    assert!(failure.is_ambiguous(), "{failure:?}");
    assert_eq!(Clock::system().mono() - begun, Duration::from_secs(7));
    assert_eq!(client.inner.metrics.lanes.limit.get(), 64, "a closing gate must not lower the limit");
    // The gate has closed, so the next write is not sent.
    assert!(submit(&client, ticket(Lane::Create), request(Method::POST)).await.unwrap_err().is_withheld());
    assert_eq!(server.requests().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_slow_write_completes_while_renewals_keep_the_gate_open() {
    let server = Server::default();
    server.respond_once(|_| slow(Duration::from_secs(20)));
    let (client, gate) = gated(&server, Some(Duration::from_secs(7)));
    let renewals = async {
        loop {
            sleep(Duration::from_secs(2)).await;
            gate.extend(gate.read_clocks(), Duration::from_secs(7));
        }
    };
    tokio::select! {
        biased;
        response = submit(&client, ticket(Lane::Create), request(Method::POST)) => assert_eq!(response.unwrap(), "slow"),
        () = renewals => {}
    }
}

#[tokio::test(start_paused = true)]
async fn a_retry_checks_the_gate_again() {
    let server = Server::default();
    server.respond_once(|_| rejection(429, "TooManyRequests", 7));
    let (client, _) = gated(&server, Some(Duration::from_secs(5)));
    assert!(submit(&client, ticket(Lane::Create), request(Method::POST)).await.unwrap_err().is_withheld());
    assert_eq!(server.requests().len(), 1);
}

async fn send(server: &Server, method: Method) -> Result<Bytes, ApiFailure> {
    submit(&client(server, ApiClientOptions::default()), ticket(Lane::Create), request(method)).await
}

#[tokio::test(start_paused = true)]
async fn a_successful_response_returns_its_body() {
    let server = Server::default();
    server.respond_once(|_| reply(201, fixed_body(&["{\"a\"", ":1}"])));
    assert_eq!(send(&server, Method::POST).await.unwrap(), r#"{"a":1}"#);
    assert_eq!(server.requests()[0].body, "{}");
}

#[tokio::test(start_paused = true)]
async fn an_error_response_returns_its_code_and_reason() {
    let server = Server::default();
    server.respond_once(|_| rejection(409, "AlreadyExists", 0));
    let failure = send(&server, Method::POST).await.unwrap_err();
    assert!(failure.is_already_exists() && !failure.is_ambiguous());
}

#[tokio::test(start_paused = true)]
async fn a_write_rejected_with_429_is_retried_after_retry_after() {
    let server = Server::default();
    server.respond_once(|_| rejection(429, "TooManyRequests", 7));
    server.respond_once(|_| reply(201, fixed_body(&["done"])));
    let begun = Clock::system().mono();
    assert_eq!(send(&server, Method::POST).await.unwrap(), "done");
    assert_eq!(Clock::system().mono() - begun, Duration::from_secs(7));
}

#[tokio::test(start_paused = true)]
async fn a_write_is_not_retried_after_a_connection_error_or_a_5xx() {
    for method in [Method::POST, Method::PATCH, Method::PUT, Method::DELETE] {
        for code in [0, 500, 502, 503, 504] {
            let server = Server::default();
            server.respond_once(move |_| if code == 0 { connection_reset() } else { rejection(code, "x", 1) });
            let failure = send(&server, method.clone()).await.unwrap_err();
            assert_eq!((failure.code, server.requests().len()), (code, 1), "{method} {code}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_get_is_retried_after_a_connection_error_and_after_a_5xx_with_retry_after() {
    let server = Server::default();
    server.respond_once(|_| connection_reset());
    server.respond_once(|_| rejection(503, "ServiceUnavailable", 2));
    server.respond_once(|_| rejection(500, "InternalError", 0));
    let failure = send(&server, Method::GET).await.unwrap_err();
    assert_eq!((failure.code, server.requests().len()), (500, 3));
}

#[tokio::test(start_paused = true)]
async fn a_response_with_a_truncated_body_is_ambiguous() {
    let server = Server::default();
    server.respond_once(|_| {
        let (chunks, body) = channel_body();
        chunks.unbounded_send(Ok("{\"ha".into())).unwrap();
        chunks.unbounded_send(Err("reset".into())).unwrap();
        reply(201, body)
    });
    let failure = send(&server, Method::POST).await.unwrap_err();
    assert!(failure.is_ambiguous());
    assert!(failure.message.contains("reset"), "{failure}");
}

#[tokio::test(start_paused = true)]
async fn a_request_without_a_response_times_out_and_releases_its_slot() {
    let server = Server::default();
    server.respond_once(|_| no_response());
    server.respond_once(|_| reply(200, fixed_body(&["next"])));
    let options = ApiClientOptions { concurrency: Concurrency { start: 1, min: 1, max: 1 }, ..Default::default() };
    let client = client(&server, options);
    let begun = Clock::system().mono();
    let failure = submit(&client, ticket(Lane::Create), request(Method::POST)).await.unwrap_err();
    assert!(failure.is_ambiguous());
    assert_eq!(Clock::system().mono() - begun, Duration::from_secs(35));
    assert_eq!(submit(&client, ticket(Lane::Event), request(Method::POST)).await.unwrap(), "next");
}

#[tokio::test(start_paused = true)]
async fn retries_stop_before_the_deadline_and_return_the_last_error() {
    let server = Server::default();
    for _ in 0..20 {
        server.respond_once(|_| rejection(429, "TooManyRequests", 9));
    }
    let failure = send(&server, Method::POST).await.unwrap_err();
    // At 0, 9, 18 and 27 s; the next would be at 36 s.
    assert_eq!((failure.code, server.requests().len()), (429, 4));
}

#[tokio::test(start_paused = true)]
async fn retries_are_counted_and_bounded() {
    let server = Server::default();
    for _ in 0..20 {
        server.respond_once(|_| rejection(429, "TooManyRequests", 1));
    }
    let metrics = RequestMetrics::default();
    let client = ApiClient::new(server.client(), Clock::system(), ApiClientOptions::default(), metrics.clone());
    submit(&client, ticket(Lane::Create), request(Method::POST)).await.unwrap_err();
    assert_eq!((server.requests().len(), metrics.retries(429, &Method::POST)), (11, 10));
}

#[tokio::test(start_paused = true)]
async fn the_retry_delay_doubles_without_retry_after() {
    let server = Server::default();
    for _ in 0..20 {
        server.respond_once(|_| rejection(429, "TooManyRequests", 0));
    }
    send(&server, Method::POST).await.unwrap_err();
    // At 0, 1, 3, 7, 15 and 31 s; the next would be past the deadline.
    assert_eq!(server.requests().len(), 6);
}

#[tokio::test(start_paused = true)]
async fn a_creation_overtakes_events_that_wait() {
    let server = Server::default();
    let (first, body) = channel_body();
    server.respond_once(|_| reply(200, body));
    for _ in 0..3 {
        server.respond_once(|_| reply(200, fixed_body(&[""])));
    }
    let options = ApiClientOptions { concurrency: Concurrency { start: 1, min: 1, max: 1 }, ..Default::default() };
    let client = client(&server, options);
    let done = Mutex::new(Vec::new());
    let call = |lane: Lane| {
        let (client, done) = (&client, &done);
        async move {
            submit(client, ticket(lane), request(Method::POST)).await.unwrap();
            done.lock().unwrap().push(lane);
        }
    };
    tokio::join!(call(Lane::Event), call(Lane::Event), call(Lane::Status), call(Lane::Create), async {
        settle().await;
        drop(first);
    });
    assert_eq!(*done.lock().unwrap(), [Lane::Event, Lane::Create, Lane::Status, Lane::Event]);
}

#[tokio::test(start_paused = true)]
async fn a_rate_limit_spaces_requests_and_still_lets_the_most_urgent_first() {
    let server = Server::default();
    server.respond_by_default(|_| slow(Duration::from_millis(1)));
    let options = ApiClientOptions {
        concurrency: Concurrency { start: 1, min: 1, max: 1 },
        rate: Some(RateLimit { qps: 2.0, burst: 1 }),
        ..Default::default()
    };
    let client = client(&server, options);
    let begun = Clock::system().mono();
    let done = Mutex::new(Vec::new());
    let call = |lane: Lane| {
        let (client, done) = (&client, &done);
        async move {
            submit(client, ticket(lane), request(Method::POST)).await.unwrap();
            done.lock().unwrap().push((lane, (Clock::system().mono() - begun).as_millis()));
        }
    };
    tokio::join!(call(Lane::Read), call(Lane::Event), call(Lane::Status), call(Lane::Create));
    let done = done.lock().unwrap();
    // The first request takes the only slot. The create overtakes the others.
    assert_eq!(
        done.iter().map(|(lane, _)| *lane).collect::<Vec<_>>(),
        [Lane::Read, Lane::Create, Lane::Event, Lane::Status]
    );
    assert!(done[3].1 >= 1500, "{done:?}");
}

#[tokio::test(start_paused = true)]
async fn under_a_rate_limit_bursts_in_two_namespaces_delay_a_third_by_less_than_two_seconds() {
    let server = Server::default();
    server.respond_by_default(|_| slow(Duration::from_millis(20)));
    let options = ApiClientOptions { rate: Some(RateLimit { qps: 20.0, burst: 30 }), ..Default::default() };
    let client = client(&server, options);
    let burst = join_all(
        (0..2_000).map(|i| submit(&client, ticket_in(["burst", "other"][i % 2], Lane::Create), request(Method::POST))),
    );
    let lone = async {
        for lane in [Lane::Create, Lane::Status, Lane::Create, Lane::Status, Lane::Event] {
            sleep(Duration::from_secs(10)).await;
            assert!(client.inner.metrics.lanes.queued(Lane::Create).get() > 0, "throttled requests count as queued");
            let begun = Clock::system().mono();
            submit(&client, ticket_in("lone", lane), request(Method::POST)).await.unwrap();
            let took = Clock::system().mono() - begun;
            assert!(took < Duration::from_secs(2), "{lane:?}: {took:?}");
        }
    };
    let (responses, ()) = tokio::join!(burst, lone);
    assert!(responses.iter().all(Result::is_ok));
}

#[tokio::test(start_paused = true)]
async fn a_slow_server_still_gets_the_full_request_rate() {
    let server = Server::default();
    server.respond_by_default(|_| slow(Duration::from_millis(600)));
    let options = ApiClientOptions { rate: Some(RateLimit { qps: 20.0, burst: 30 }), ..Default::default() };
    let client = client(&server, options);
    let begun = Clock::system().mono();
    let responses = join_all((0..400).map(|_| submit(&client, ticket(Lane::Create), request(Method::POST)))).await;
    assert!(responses.iter().all(Result::is_ok));
    let took = Clock::system().mono() - begun;
    // 30 requests in the initial burst, 370 at 20 per second, and 0.6 s for the last response.
    assert!((19..21).contains(&took.as_secs()), "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn reads_for_reports_that_wait_behind_their_namespace_delay_no_read_of_another() {
    let server = Server::default();
    server.respond_by_default(|_| slow(Duration::from_millis(10)));
    let options = ApiClientOptions { rate: Some(RateLimit { qps: 3.0, burst: 8 }), ..Default::default() };
    let client = client(&server, options);
    let read = async |namespace: &str| {
        client.submit(&for_report(namespace), request(Method::GET)).await.unwrap();
    };
    let creates = join_all((0..300).map(|_| submit(&client, ticket_in("busy", Lane::Create), request(Method::POST))));
    let busy_reads = async {
        sleep(Duration::from_secs(1)).await;
        join_all((0..10).map(|_| read("busy"))).await;
    };
    let quiet_read = async {
        sleep(Duration::from_secs(5)).await;
        timeout(Duration::from_secs(3), read("quiet")).await.is_ok()
    };
    let (_, (), is_prompt) = tokio::join!(creates, busy_reads, quiet_read);
    assert!(is_prompt);
}

#[tokio::test(start_paused = true)]
async fn only_four_reads_for_reports_are_in_flight() {
    let server = Server::default();
    server.respond_by_default(|_| slow(Duration::from_secs(10)));
    let client = client(&server, ApiClientOptions::default());
    let tickets: Vec<Ticket<'_>> = (0..12).map(|number| for_report(&number.to_string())).collect();
    let begun = Clock::system().mono();
    let responses = join_all(tickets.iter().map(|ticket| client.submit(ticket, request(Method::GET)))).await;
    assert!(responses.iter().all(Result::is_ok));
    assert_eq!((Clock::system().mono() - begun).as_secs(), 30);
}

#[tokio::test(start_paused = true)]
async fn at_the_overall_limit_a_status_write_yields_to_the_creates_of_the_next_ten_seconds() {
    let server = Server::default();
    server.respond_by_default(|_| slow(Duration::from_millis(100)));
    let options = ApiClientOptions { concurrency: Concurrency { start: 1, min: 1, max: 1 }, ..Default::default() };
    let client = client(&server, options);
    let creates = join_all((0..300).map(|_| submit(&client, ticket(Lane::Create), request(Method::POST))));
    let status = async {
        sleep(Duration::from_secs(1)).await;
        let begun = Clock::system().mono();
        submit(&client, ticket(Lane::Status), request(Method::PATCH)).await.unwrap();
        Clock::system().mono() - begun
    };
    let (_, took) = tokio::join!(creates, status);
    assert!((10..12).contains(&took.as_secs()), "{took:?}");
}
