use proptest::prelude::*;

use super::*;

fn cut(text: &str, bytes: usize) -> String {
    excerpt(text, bytes).map(String::from).unwrap_or_default()
}

/// Lines of normal output that differ in more than numbers.
fn routine(lines: usize) -> String {
    let name = |index: usize| [index % 26, index / 26].map(|letter| char::from(b'a' + letter as u8));
    (0..lines).map(|index| format!("copied table {}\n", String::from_iter(name(index)))).collect()
}

/// `cause` is the best line of `log`, and is kept in the sizes of the history and of Slack.
fn assert_found(log: &str, cause: &str) {
    let stored = cut(log, 1024);
    for text in [cut(&stored, 600), cut(&stored, 300), cut(&stored, 200), best_line(&stored, 200).unwrap()] {
        assert!(text.contains(cause), "{cause:?} is not in:\n{text}");
    }
}

#[test]
fn a_text_that_fits_is_unchanged() {
    assert_eq!(cut("try 1\ntry 2\n\nend", 16), "try 1\ntry 2\n\nend");
}

#[test]
fn a_log_without_an_error_keeps_its_last_lines() {
    let texts = [9, 8, 6, 5, 3, 2].map(|bytes| cut("ab\ncd\nefg", bytes));
    assert_eq!(texts, ["ab\ncd\nefg", "cd\nefg", "cd\nefg", "efg", "efg", ""]);
}

#[test]
fn a_cause_outranks_its_consequences_summaries_and_advice() {
    let cause = "dump: error: the server has version 17, and this client has version 15";
    let later = "upload: error: the input ended after 0 bytes\nbackup failed with exit code 1\n3 errors\n\
                 hint: run it again with --debug if the error persists\nverify: no errors were found\n";
    assert_found(&format!("{}{cause}\n{}{later}", routine(40), routine(80)), cause);
}

#[test]
fn counts_of_zero_and_file_names_are_no_errors() {
    let cause = r#"level=ERROR msg="shard 0: permission denied""#;
    let later = routine(90).replace('\n', " to logs/error.log errors=0 failed: 0\n");
    assert_found(&format!("{cause}\n{later}"), cause);
}

#[test]
fn a_warning_and_a_handled_error_do_not_hide_the_cause() {
    let earlier = "WARN the cache is unavailable\nerror: cannot read defaults.conf, ignored\n";
    assert_found(&format!("{earlier}ERROR the quota is exceeded\n{}", routine(90)), "the quota is exceeded");
}

#[test]
fn a_cause_without_an_error_word_is_found_by_the_report_that_follows_it() {
    let log = format!("{}the feed is 72 hours old\nimport failed\n{}", routine(60), routine(90));
    assert!(cut(&log, 200).contains("the feed is 72 hours old\nimport failed"), "{}", cut(&log, 200));
}

#[test]
fn lines_that_differ_only_in_numbers_are_folded_into_the_last() {
    let attempts: String = (1..=30).map(|n| format!("2026-03-01T02:00:{n:02}Z attempt {n}: refused\n")).collect();
    assert_eq!(cut(&format!("start\n{attempts}end"), 100), "start\nattempt 30: refused [30x]\nend");
}

#[test]
fn an_error_status_is_not_folded_into_a_success() {
    let page = |n| format!("page {n}: status {}\n", if n == 7 { 503 } else { 200 });
    assert_eq!(cut(&(1..=30).map(page).collect::<String>(), 100), "page 7: status 503\npage 30: status 200 [29x]");
}

#[test]
fn one_frame_of_the_programs_own_code_is_kept() {
    let library = routine(30).replace("copied table ", "/gems/pool/").replace('\n', ".rb:60:in `connect'\n");
    let log = format!("Db::Down: the host is unknown\n{library}/app/report.rb:7:in `run'\n/app/main.rb:1:in `all'");
    assert_eq!(cut(&log, 600), "Db::Down: the host is unknown\n...\n/app/report.rb:7:in `run'\n...");
}

#[test]
fn a_long_line_keeps_its_start_and_the_part_with_the_cause() {
    let padding = "é".repeat(500);
    assert_eq!(cut(&format!("export failed: {padding}: it broke"), 40), "export failed: é...ééé: it broke");
    let shortened = cut(&format!("export failed: {padding} permission denied {padding}"), 120);
    assert!(shortened.starts_with("export failed") && shortened.contains("permission denied"), "{shortened}");
}

proptest! {
    #[test]
    fn no_excerpt_exceeds_its_size(
        text in "((\tat |Error: |fail| denied |\\.\\.\\.| |é|1|x{1,60})*\n){0,30}",
        bytes in 0..400_usize
    ) {
        prop_assert!(cut(&text, bytes).len() <= bytes);
        prop_assert!(best_line(&text, bytes + 24).unwrap_or_default().len() <= bytes + 24);
    }
}
