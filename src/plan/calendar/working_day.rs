//! Recognizes the event titles with which holiday feeds mark a weekend day that is worked to make up for a holiday.
//! Such an event must not exclude its day. The titles are in Chinese, English, Hungarian, Russian and Ukrainian.
//!
//! A wrong match lets runs start on a day off, so common words count only where they can hardly mean anything else.

/// Chinese terms for a make-up working day. They count anywhere in a title.
const MARKS: [&str; 7] = ["补班", "補班", "上班(补", "上班（补", "调休上班", "補行上班", "補上班"];
/// More general terms for working. They count unless the title also has one of [`DAY_OFF_MARKS`].
const WEAK_MARKS: [&str; 2] = ["上班", "调休工作日"];
/// Negations, and words such as "holiday", "rest" and "last".
const DAY_OFF_MARKS: [&str; 10] = ["不", "停", "免", "非", "无", "無", "放假", "休息", "最后", "最後"];
/// These count at the start of a phrase. Like [`PHRASES`], they are in lower case and have no hyphens.
const BEGINNINGS: [&str; 13] = [
    "special working day",
    "working day for",
    "make up work",
    "makeup work",
    "adjusted work day",
    "adjusted working day",
    "substitute working day",
    "compensatory working day",
    "transferred working day",
    "áthelyezett munkanap",
    "рабочая суббота",
    "рабочее воскресенье",
    "рабочий день за ",
];
/// These count only if they are a whole phrase.
const PHRASES: [&str; 10] = [
    "班",
    "working day",
    "working saturday",
    "working sunday",
    "szombati munkanap",
    "рабочий день",
    "сокращенный рабочий день",
    "сокращённый рабочий день",
    "перенесенный рабочий день",
    "робочий день",
];
/// The characters that divide a title into phrases.
const SEPARATORS: [char; 15] = ['(', ')', '[', ']', ':', '.', ',', '\\', '（', '）', '【', '】', '「', '」', '：'];

/// Whether an event with this title marks a working day.
pub(super) fn is_marked(title: &str) -> bool {
    let has = |marks: &[&str]| marks.iter().any(|mark| title.contains(mark));
    let names_one = |phrase: &str| {
        let phrase = phrase.trim().to_lowercase().replace('-', " ");
        PHRASES.contains(&&*phrase) || BEGINNINGS.iter().any(|beginning| phrase.starts_with(beginning))
    };
    has(&MARKS)
        || (has(&WEAK_MARKS) && !has(&DAY_OFF_MARKS))
        || title.split_whitespace().any(|word| word == "班")
        || title.split(SEPARATORS).flat_map(|part| part.split(" - ")).any(names_one)
}
