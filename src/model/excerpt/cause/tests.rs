//! Pairs of outputs: the first of `staging/orders`, and the second of `prod/users`.

use proptest::prelude::*;

use super::*;
use crate::model::{JobSpan, ObjectKey, WallTime};

fn key(cronjob: (&str, &str), word: &str, output: &str) -> Option<CauseKey> {
    let name = format!("{}-29538840", cronjob.1);
    let job = JobSpan { pod_prefix_len: name.len(), name: name.into(), created: WallTime::UNIX_EPOCH, ended: None };
    let names = RunNames { cronjob: &ObjectKey::new(cronjob.0, cronjob.1), jobs: vec![&job] };
    let (kind, message) = (NotificationKind::Failed, Some("Container main has ended"));
    Some(Symptoms { kind, word: Some(word), message, output: Some(output), lapse: None, names }.cause()?.0)
}

/// In each case, `{A|B}` stands for `A` in the first output and for `B` in the second.
fn assert_pairs(cases: &[&str], are_same: bool) {
    let output = |case: &str, side: usize| {
        let parts = case.split(['{', '}']).enumerate();
        String::from_iter(
            parts.map(|(index, part)| if index % 2 == 0 { part } else { part.split('|').nth(side).unwrap() }),
        )
    };
    let keys = cases.iter().map(|case| {
        [key(("staging", "orders"), "Error", &output(case, 0)), key(("prod", "users"), "Error", &output(case, 1))]
            .map(|key| key.expect(case).lines)
    });
    let wrong = Vec::from_iter(cases.iter().zip(keys).filter(|(_, [one, other])| (one == other) != are_same));
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn what_changes_from_run_to_run_is_ignored() {
    let cases = [
        "{2026-03-01T02:00:01Z|2026-04-02T11:10:59.5Z} error: the lock expired at {Sun Mar  1 02:00:00|Thu Apr  2 11:00:00} 2026",
        "E{0301 02:00:01.1       7|0402 11:10:59.5      12} main.go:{41|97}] cannot connect to db",
        "curl: (7) Failed to connect to db port 5432 after {3|503} ms: Connection refused",
        "error: timed out after {950ms|1m2.5s} and {1 attempt|404 attempts}",
        "error: request {0b5f1c1e-7d7a-4a57-9d0e-3c1f2a4b5c6d|abcdefab-1111-4bcd-abcd-000000000000} was rejected",
        "error: upload denied request_id={QWERTY|x7k} order={17|48213} etag {9f86d081|00112233}",
        "error: invoice {INV-48213|INV-90001} of customer {71|9925} is invalid",
        "app[{4711|80}]: read tcp {10.0.0.7:51234|10.0.1.9:40001}->10.9.0.1:5432: connection reset by peer",
        r#"error: connection to server at "db" ({10.0.3.7|10.0.3.8}), port 5432 failed: Connection refused"#,
        "java.net.ConnectException: Connection refused: db.shop/{10.0.3.7|10.0.3.8}:5432",
        r#"Get "http://api/rates": dial tcp {10.0.3.7|10.0.3.8}:80: connect: connection refused"#,
        "error: connection reset, local={10.0.0.7:51234|10.0.1.9:40001} row {404|17}",
        "[worker-{1|2}] error: connection refused after {3/500|9/404} files of export {17|18}",
        "error: received {500|230} bytes, item SKU-{10442|20871} is unavailable",
        "ERROR 1045 (28000): Access denied for user 'app'@'{10.0.0.7|10.0.1.9}'",
        "error: {staging/orders|prod/users} on {orders-29538840-x7kqz|users-29538840-bcdfg}: permission denied",
        "cannot write /tmp/tmp.{AbCdEf|zzQQxy}/{orders-2026-03-01-7|users-2026-04-02-12}.csv: No space left on device",
        "{paid 41 of 90|loading}\nTraceback (most recent call last):\n  File \"{a|b}.py\", line {1|2}, in f\n    {x|y}()\nKeyError: 'iban'",
        "error: <Connection at {0x7f3a9c001230|0x7fbbccddeeff}> was refused{ [30x]|}",
    ];
    assert_pairs(&cases, true);
}

#[test]
fn hosts_ports_codes_and_other_error_lines_count() {
    let cases = [
        r#"error: connection to server at "db.{staging|prod}.svc" (10.0.3.7), port 5432 failed: Connection refused"#,
        "error: cannot connect to {orders|users}",
        "error: db-{staging|prod} is unavailable",
        "error: pg-{10001|10002}.example is unavailable",
        "error: db{1|2} is unavailable",
        "wget: can't connect to remote host ({10.0.3.7|10.0.3.8}): Connection refused",
        "dial tcp [fd00::{1a|1b}]:5432: connection refused",
        "dial tcp 10.0.3.12:{80|22}: connection refused",
        "error: GET http://api:{8080|8081}/rates failed",
        "curl: (7) Failed to connect to db port {5432|6432} after 3 ms",
        "ConnectionRefusedError: Connect call failed ('db', {5432|6432})",
        "curl: (22) The requested URL returned error: {503|401}",
        "error: the partner answered with {503|401}",
        "error: upload failed\nerror: status {503|401}",
        r#"level=error msg="upload failed" status={401|503} attempts=3"#,
        "error: sync failed with HTTP {401|503} headers follow",
        "error: sync failed errno={104|111} retries=3",
        "RuntimeError: export failed: <Response [{401|503}]>",
        "error: the server responded with a status of {401|503}",
        "error: failed request: {401|503}",
        "error: cannot connect to source 10.0.3.7:{5432|3306}: Connection refused",
        "error: cannot connect to source {10.0.3.7|10.0.9.41}",
        "error: the source port {5432|3306} refused the connection",
        "ERROR failed to send traces to localhost:8126: Connection refused\n{Totals differ|No balance}\nINFO shutting down",
        r#"psql: error: connection to server on socket "/run/postgresql/.s.PGSQL.{5432|6432}" failed: No such file"#,
        "error: connect failed dst=db dport={5432|6379}",
        "error: login failed PGPORT={5432|6432}",
        "error: proxy answered TCP_MISS/{503|401}",
        "error: API call returned {503|401} details follow",
        "PDOException: SQLSTATE[{23505|42501}]: query failed",
        "error: worker-{1|2} is unreachable",
        "error: connection refused for https://repo.example/{payments|search}-1.25",
        "error: cannot connect to amqp://broker/{orders|billing}.2026",
        "Connecting to {rates|tax}:8080\nerror: connection refused by client-1.25, worker-1 is down",
        "{ORA-00942|ORA-01017}: the statement failed",
        "OperationalError: ({1045|2003}, 'failed')",
        "Connecting to {rates|tax}:8080 (10.0.3.7:8080)\nwget: server returned error: HTTP/1.1 503 Service Unavailable",
        "ERROR failed to send traces to localhost:8126: Connection refused\n{KeyError: 'currency'|OSError: No space left}\nbye",
        "ERROR failed to send traces to localhost:8126: Connection refused\n{Certificate will expire|Totals differ}",
    ];
    assert_pairs(&cases, false);
}

#[test]
fn oom_kills_are_the_same_only_within_a_namespace_and_exit_codes_never() {
    let oom_kill = |cronjob| key(cronjob, "OOMKilled", "").unwrap();
    assert_eq!(oom_kill(("prod", "orders")), oom_kill(("prod", "users")));
    assert_ne!(oom_kill(("prod", "orders")), oom_kill(("staging", "orders")));
    assert_eq!(key(("prod", "users"), "Error", "Error: job users failed with exit status 2"), None);
}

proptest! {
    #[test]
    fn no_output_causes_a_panic_or_a_larger_key(text in r"(error|refused|port |://|::|é|µs|\d{1,5}|[a-f]{2}|[ .:/@\[\]()\n-]){0,40}") {
        let lines = key(("n", "c"), "Error", &text).map(|key| key.lines).unwrap_or_default();
        prop_assert!(lines.iter().all(|line| line.len() <= 2 * text.len()));
    }
}
