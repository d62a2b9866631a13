//! Tests of how link templates are validated, filled in and percent-encoded.

use super::*;

fn link(name: &str, url: &str) -> LinkConfig {
    LinkConfig { name: name.to_owned(), url: url.to_owned() }
}

/// Fills in the templates for the CronJob `shop/a.b` at 03:00. `job` is the name of a Job that was created at 02:00,
/// and the time at which it ended.
fn urls(templates: &[&str], job: Option<(&str, Option<&str>)>) -> Vec<String> {
    let links = Vec::from_iter(templates.iter().enumerate().map(|(index, url)| link(&format!("l{index}"), url)));
    let (links, problems) = Links::new(&links, Some("eu/1 &"));
    assert_eq!(problems, []);
    let time = |time: &str| format!("2026-03-01T{time}Z").parse().unwrap();
    let job = job.map(|(name, ended)| JobSpan {
        name: name.into(),
        pod_prefix_len: 4,
        created: time("02:00:00"),
        ended: ended.map(time),
    });
    let links = links.of(&ObjectKey::new("shop", "a.b"), job.as_ref(), time("03:00:00"));
    links.into_iter().map(|link| link.url).collect()
}

#[test]
fn every_variable_is_filled_and_encoded() {
    let templates = [
        "https://h/${cluster}/${namespace}/${cronJob}?j=${job}&p=${podPrefix}",
        "http://[::1]:9428?t=${from},${to}#${fromMs}-${toMs}\n",
        r#"https://h/?q={pod="é$"} |> <a>%20"#,
    ];
    let expected = [
        "https://h/eu%2F1%20%26/shop/a.b?j=a.b-12&p=a.b-",
        "http://[::1]:9428?t=2026-03-01T01%3A59%3A00Z,2026-03-01T02%3A15%3A00Z#1772330340000-1772331300000",
        "https://h/?q=%7Bpod=%22%C3%A9$%22%7D%20%7C%3E%20%3Ca%3E%20",
    ];
    assert_eq!(urls(&templates, Some(("a.b-12", Some("02:10:00")))), expected);
    assert_eq!(urls(&["https://h/${to}"], Some(("a.b-12", None))), ["https://h/2026-03-01T03%3A05%3A00Z"]);
}

#[test]
fn a_server_reads_a_template_as_it_was_written() {
    for (template, expected) in [
        ("https://h#${cronJob}", "https://h/#a.b"),
        (r#"https://h/a+b?q={pod=~"${cronJob}.+"}"#, "https://h/a+b?q=%7Bpod=~%22a.b.%2B%22%7D"),
        ("https://h/?q=job%3A${cronJob}+error", "https://h/?q=job%3Aa.b+error"),
        ("https://h/100%?q=${cronJob}%", "https://h/100%25?q=a.b%25"),
    ] {
        assert_eq!(urls(&[template], None), [expected]);
    }
}

#[test]
fn a_run_without_a_valid_job_has_only_the_links_that_need_none() {
    for job in [None, Some(("..", None)), Some(("x\" OR *", None)), Some(("", None))] {
        let templates = ["https://h/${job}", "https://h/${fromMs}", "https://h/${cronJob}"];
        assert_eq!(urls(&templates, job), ["https://h/a.b"], "{job:?}");
    }
}

#[test]
fn an_invalid_template_is_reported_with_its_field_and_the_others_are_kept() {
    use LinkProblem::*;
    let long = format!("https://h/{}", "x".repeat(2000));
    for (url, problem) in [
        ("javascript:alert(1)", InvalidOrigin),
        ("//h/", InvalidOrigin),
        ("https:///x", InvalidOrigin),
        ("https://h\\other/", InvalidOrigin),
        ("https://h|x/", InvalidOrigin),
        ("https://user:secret@h/", UserInformation),
        ("https://${namespace}.h/", VariableInHost),
        ("https://h${namespace}", VariableInHost),
        ("https://h/${job", UnclosedVariable),
        ("https://h/${pod}", UnknownVariable("pod".to_owned())),
        ("https://h/${cluster}", NoClusterName),
        ("https://h/a\nb", TooLong),
        (&long, TooLong),
    ] {
        let (links, problems) = Links::new(&[link("a", "https://h"), link("b", url)], None);
        assert_eq!((links.templates.len(), problems), (1, vec![("links[1].url".to_owned(), problem)]), "{url}");
    }
    let problems = Links::new(&["a", "a", "1a", "<a>", "b", "c"].map(|name| link(name, "https://h")), None).1;
    assert_eq!(
        Vec::from_iter(problems.into_iter().map(|(_, problem)| problem)),
        [TooMany, DuplicateName, InvalidName, InvalidName]
    );
}
