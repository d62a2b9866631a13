//! What the client reports to the check of its connection, and what a reconnect does to the requests in flight.

use super::*;
use crate::model::Flavor;

fn connected(server: &Server) -> (ApiClient, Connection) {
    let (connection, options, metrics) = <(Connection, ApiClientOptions, RequestMetrics)>::default();
    let client = ApiClient::on_connection(server.client(), connection.clone(), Clock::system(), options, metrics, None);
    (client, connection)
}

fn of_kind(kind: RequestKind) -> Ticket<'static> {
    Ticket { kind: Some(kind), ..ticket(Lane::Create) }
}

/// Sends a request, and reconnects ten seconds later. Returns the result and the seconds until it came.
async fn reconnect_during(server: &Server, kind: RequestKind, method: Method) -> (Result<Bytes, ApiFailure>, u64) {
    let (client, connection) = connected(server);
    let (clock, ticket) = (Clock::system(), of_kind(kind));
    let begun = clock.mono();
    let send = async { (client.submit(&ticket, request(method)).await, (clock.mono() - begun).as_secs()) };
    let reconnect = async {
        sleep(Duration::from_secs(10)).await;
        connection.reconnect(clock.mono());
    };
    tokio::join!(send, reconnect).0
}

#[tokio::test(start_paused = true)]
async fn the_create_of_a_job_ends_with_an_unknown_result_and_is_not_sent_again() {
    let server = Server::default();
    let (result, after_s) = reconnect_during(&server, RequestKind::CreateJob(Flavor::Kubernetes), Method::POST).await;
    assert!(result.unwrap_err().may_have_been_applied());
    assert_eq!((after_s, server.requests().len()), (10, 1));
}

#[tokio::test(start_paused = true)]
async fn the_create_of_a_pod_waits_for_its_response_or_its_deadline() {
    let server = Server::default();
    server.respond_once(|_| slow(Duration::from_secs(25)));
    let (result, after_s) = reconnect_during(&server, RequestKind::CreatePod, Method::POST).await;
    assert_eq!((&result.unwrap()[..], after_s, server.requests().len()), (&b"slow"[..], 25, 1));

    let server = Server::default();
    let (result, after_s) = reconnect_during(&server, RequestKind::CreatePod, Method::POST).await;
    assert!(result.unwrap_err().may_have_been_applied());
    assert_eq!((after_s, server.requests().len()), (35, 1));
}

#[tokio::test(start_paused = true)]
async fn a_read_is_retried_on_the_new_connection() {
    let server = Server::default();
    server.respond_once(|_| no_response());
    server.respond_once(|_| reply(200, fixed_body(&["{}"])));
    let (result, after_s) = reconnect_during(&server, RequestKind::Read, Method::GET).await;
    assert_eq!((result.is_ok(), after_s), (true, 11));
}

#[tokio::test(start_paused = true)]
async fn only_a_stored_write_is_progress() {
    for (kind, method, code, is_progress) in [
        (RequestKind::JobStatus, Method::PATCH, 200, true),
        (RequestKind::JobStatus, Method::PATCH, 403, false),
        (RequestKind::Read, Method::GET, 200, false),
        // An access review.
        (RequestKind::Read, Method::POST, 201, false),
    ] {
        let server = Server::default();
        server.respond_once(move |_| reply(code, fixed_body(&["{}"])));
        let (client, connection) = connected(&server);
        _ = client.submit(&of_kind(kind), request(method.clone())).await;
        assert_eq!(connection.quiet_since().is_some(), is_progress, "{method} {code}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_write_that_takes_three_seconds_is_no_progress() {
    for (latency_ms, is_progress) in [(2900, true), (3000, false)] {
        let server = Server::default();
        server.respond_once(move |_| slow(Duration::from_millis(latency_ms)));
        let (client, connection) = connected(&server);
        client.submit(&of_kind(RequestKind::JobStatus), request(Method::PATCH)).await.unwrap();
        assert_eq!(connection.quiet_since().is_some(), is_progress, "{latency_ms} ms");
    }
}
