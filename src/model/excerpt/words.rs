//! What the words of one line say about its part in a failure. The vocabulary is that of errors in general, and names
//! no program.

use std::ops::Range;

use crate::util::error_words::{CAUSE, FAILURE};
use crate::util::pattern::Pattern;

/// An exception's type, or a severity, that introduces a message.
static HEADLINE: Pattern = Pattern::new(
    r"(?: \w(?:Error|Exception|Fault) (?:\x20\[\w+\])? | \w::[A-Z]\w+
      | (?i:\b(?:error|fatal|panic|caused\x20by|cause\]?)) ) \)? : \x20+ \S
    | \(\w+(?:::\w+|Error)\)$ | \b(?:err|error|exception|reason|cause)(?:\.\w+)?=\S",
);
/// Reports the effect of an earlier error, or sums errors up.
static CONSEQUENCE: Pattern = Pattern::new(
    r"(?i) \b (?:
        exit(?:ed|ing)?(?:\x20with)?(?:\x20(?:status|code|value))?[\x20:=]+\d+ | exiting | non-zero | abort\w*
      | giv(?:e|ing)\x20up | (?:previous|earlier|prior|above)\x20(?:error|failure|exception)s? | see\x20above
      | roll(?:ing|ed)?\x20?back | clean(?:ing|ed)?\x20?up | shut(?:ting)?\x20?down
      | \d+\x20(?:errors?|failed|failures?) | (?:errors|failed|failures)[:=]\x20*\d+ | with\x20errors
      | (?:command|build|job|task|step|run|script)\x20failed | error\x20\d+$ | not\x20recoverable
    )",
);
static ADVICE: Pattern = Pattern::new(
    r"(?i) (?: ^ | [\]:]\x20 ) \W* (?:
        hint | help | tip | usage | try | see | use | please | visit | consider | re-?run | to\x20see
      | for\x20(?:more|further|details|help) | learn\x20more | you\x20(?:can|may) | if\x20you | did\x20you
    ) \b
    | full\x20(?:log|trace|stack) | complete\x20log | --help | background\x20on",
);
/// The program went on after this.
static HANDLED: Pattern = Pattern::new(
    r"(?i) \b (?:
        ignor(?:ed|ing) | skip(?:ped|ping) | continuing | fall(?:ing)?\x20?back | deprecat\w+ | optional | harmless
      | non-?fatal | using\x20(?:the\x20)?defaults? | recovered | succe\w+
    )",
);
/// Counts of zero, empty fields, settings and file names, whose words report nothing.
static NO_ERROR: Pattern = Pattern::new(
    r#"(?i) \b (?: 0 | no | zero | without ) \x20 (?:\w+\x20)?
         (?: errors? | fail\w+ | problems? | warnings? | missing | rejected | invalid | conflicts? | duplicates? )
         (?:\x20(?:were\x20)?found)? \b
       | \w+ "? \x20* [:=] \x20* (?: 0 | false | null | nil | none | <nil> | \[\] | "" ) (?: [\s,;)}] | $ )
       | \w+ : \x20 (?: undefined ,? $ | \[Function ) | timeout ['"]? [:=] \x20? \d+
       | [\w.-]* / [\w./-]+"#,
);
/// A line of a stack trace, other than the one that names the exception. It may be drawn inside a box.
static FRAME: Pattern = Pattern::new(
    r#"^\s+ (?: at | from ) \x20
     | ^[\s|\x80-\xff]* File\x20"
     | ^\s* \#\d+\x20
     | ^\s+ \d+:\x20+ (?:0x|[\w<]+::)
     | ^\s* (?:from\x20)? \S+:\d+:in\x20 [^\x20]+ (?:\x20[^:]*)? $
     | ^\s+ \S+\.\w+:\d+ (?:\x20\+0x\w+)? $
     | ^\t .* \x20called\x20at\x20
     | ^[\w./*()\[\]-]+ \( .* \) $
     | ^[\s\x80-\xff]* /\S+:\d+\x20in\x20\S+ [\s\x80-\xff]* $"#,
);
static LOCATION: Pattern = Pattern::new(r"\.\w+ (?: :\d+ | \x22,\x20line\x20\d+ | \(\d+\) | \x20line\x20\d+ )");
static LIBRARY: Pattern = Pattern::new(
    r"-packages/ | node_modules | /gems/ | /vendor/ | /usr/ | /pkg/mod/ | /runtime/ | /lib/ | node: | <frozen | /rustc/
    | at\x20(?:java|javax|jdk|sun|org|System)\.",
);
/// The parts of a stack trace that say nothing, rules, and traced commands.
static FILLER: Pattern = Pattern::new(
    r"^[^A-Za-z\x80-\xff]*$ | ^(?:\xE2[\x94\x95].|\s)*$ | Traceback\x20\(most | above\x20exception
      | ^\s*\.\.\.\x20\d+ | ^goroutine\x20
    | ^\++\x20 | (?i:^\W*stack\x20?(?:back)?trace:?\s*$) | ^\s*(?:throw|raise)\x20",
);
static LEVEL: Pattern = Pattern::new(
    r"\b (?: TRACE | DEBUG | DBG | INFO | INF | NOTICE | WARN | WARNING | WRN | ERROR | ERR | FATAL | CRITICAL
      | SEVERE | PANIC ) \b
    | (?i: (?: ^ | \[ | level= | :\x20 | \t ) (?: trace | debug | info | notice | warn | warning | error | fatal
      | critical | panic )
           (?: [\s\]:] | $ ) ) | \wWarning:",
);

/// The severity that a line states for itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Level {
    Routine,
    Warning,
    Error,
}

/// What kind of line it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    Message,
    Frame,
    /// A line that says nothing, or the source code that a frame quotes.
    Filler,
}

/// The kinds of words that a line has.
#[derive(Clone, Copy, Debug)]
pub(super) struct Words {
    pub(super) level: Option<Level>,
    pub(super) has_cause: bool,
    pub(super) has_failure: bool,
    pub(super) has_headline: bool,
    pub(super) is_consequence: bool,
    pub(super) is_advice: bool,
    pub(super) is_handled: bool,
}

impl Words {
    pub(super) fn of(line: &str) -> Self {
        let mut telling = String::with_capacity(line.len());
        let mut end = 0;
        for silent in NO_ERROR.find_all(line) {
            telling += &line[end..silent.start];
            telling.push('_');
            end = silent.end;
        }
        telling += &line[end..];
        Self {
            level: level(line),
            has_cause: CAUSE.is_match(&telling),
            has_failure: FAILURE.is_match(&telling),
            has_headline: HEADLINE.is_match(&telling),
            is_consequence: CONSEQUENCE.is_match(&telling),
            is_advice: ADVICE.is_match(line),
            is_handled: HANDLED.is_match(&telling),
        }
    }
}

fn level(line: &str) -> Option<Level> {
    /// A later word belongs to the message.
    const WITHIN_BYTES: usize = 60;
    let found = LEVEL.find(line).filter(|found| found.start < WITHIN_BYTES)?;
    let word = line[found].to_ascii_lowercase();
    let is_any = |parts: &[&str]| parts.iter().any(|part| word.contains(part));
    if is_any(&["warn", "wrn"]) {
        Some(Level::Warning)
    } else if is_any(&["trace", "debug", "dbg", "inf", "notice"]) {
        Some(Level::Routine)
    } else {
        Some(Level::Error)
    }
}

pub(super) fn form(line: &str) -> Form {
    if FILLER.is_match(line) {
        Form::Filler
    } else if FRAME.is_match(line) {
        Form::Frame
    } else {
        Form::Message
    }
}

/// Whether a frame has a file and a line.
pub(super) fn has_location(frame: &str) -> bool {
    LOCATION.is_match(frame)
}

/// Whether a frame is in a library or in the runtime, and not in the program's own code.
pub(super) fn is_in_library(frame: &str) -> bool {
    LIBRARY.is_match(frame)
}

/// Where `line` says what is wrong.
pub(super) fn causes(line: &str) -> impl Iterator<Item = Range<usize>> {
    CAUSE.find_all(line)
}
