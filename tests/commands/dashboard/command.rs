//! Flags, and which requests are served.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::dashboard::cluster::Cluster;
use crate::dashboard::served::{Served, assert_shows, between, command};
use crate::support::process::{binary, text};
use crate::support::web::get_plain;

#[tokio::test(flavor = "multi_thread")]
async fn only_reads_addressed_to_loopback_are_served() {
    let cluster = Cluster::start().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    for (method, header, code) in [
        ("GET", "host: 127.0.0.1:9000", 200),
        ("GET", "host: [::1]", 200),
        ("HEAD", "host: LOCALHOST", 200),
        ("GET", "host: localhost.example", 403),
        ("GET", "host: localhost:1@site.example", 403),
        ("GET", "x-forwarded-host: localhost", 403),
        ("POST", "host: localhost", 405),
        ("OPTIONS", "host: localhost", 405),
    ] {
        let mut stream = TcpStream::connect(("127.0.0.1", served.port)).await.unwrap();
        stream.write_all(format!("{method} {}/ HTTP/1.0\r\n{header}\r\n\r\n", served.root).as_bytes()).await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        assert_shows(&response, &[&format!("HTTP/1.0 {code}"), "content-security-policy: default-src 'none'"]);
        assert_eq!(response.contains("backup"), (method, code) == ("GET", 200), "{method} {header}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_but_readyz_is_served_without_the_token_and_every_link_has_it() {
    let cluster = Cluster::start().await;
    let job = cluster.add_export().await;
    let (served, second) = (cluster.dashboard(&["-A"]).synced().await, cluster.dashboard(&["-A"]));
    let export = "/cronjobs/batch/shop/export";
    let (shorter, longer) = (served.root[..served.root.len().saturating_sub(1)].to_owned(), served.root.clone() + "0");
    for root in ["", "/", &shorter, &longer, &second.root, "/readyz"] {
        for path in ["/", export, &format!("{export}/logs?job={job}&log=export-b/work/0"), "/assets/live.js", "/other"]
        {
            let (code, body) = get_plain(served.port, &format!("{root}{path}")).await.unwrap();
            assert_eq!((code, body.contains('<'), body.contains(&served.root)), (404, false, false), "{root}{path}");
        }
    }
    for (path, code, text) in [("", 200, "backup"), (export, 200, "log-source"), ("/other", 404, "All CronJobs")] {
        let page = served.until(path, code, text).await;
        let urls =
            ["href", "src", "action", "value"].map(|attribute| between(&page, &format!("{attribute}=\"/"), "\""));
        assert!(urls.concat().iter().all(|url| url.starts_with(&served.root[1..])), "{urls:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn flags_select_what_is_shown() {
    let cluster = Cluster::start().await;
    for (flags, names, shown) in [
        (&["-A", "-l", "tier in (gold)"][..], "backup report", "all namespaces · tier in (gold)"),
        (&["-n", "ml", "--api=volcano", "--default-time-zone=Asia/Tokyo"], "train", "<small>Asia/Tokyo"),
        (&[], "", "None found in namespace default"),
    ] {
        let served = cluster.dashboard(flags).synced().await;
        assert_eq!(served.names("/").await.join(" "), names);
        assert_shows(&served.get("/", 200).await, &[shown]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_taken_port_or_an_invalid_selector_ends_the_command() {
    let cluster = Cluster::start().await;
    let (_, taken) = cluster.address.split_once(':').unwrap();
    for (flags, error) in [(["--port", taken], "cannot listen on port"), (["--port=0", "-la in"], "invalid --selector")]
    {
        let output = command(cluster.kubeconfig.path()).args(flags).output().unwrap();
        assert_eq!(output.status.code(), Some(1));
        assert_shows(&text(&output.stderr), &[error]);
    }
}

#[tokio::test]
async fn the_sandbox_serves_the_dashboard() {
    let served = Served::spawn(binary().args(["sandbox", "--speed=600", "--seed=1"]), "Dashboard at ");
    let page = served.until("/cronjobs/batch/shop/allow-metrics", 200, "Succeeded").await;
    assert_shows(&page, &["sandbox, 600× speed"]);
}
