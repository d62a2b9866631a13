//! Removes from a line what changes from run to run: times, durations, ids, counts, source ports, an address beside
//! its host name, and the run's own names. Hosts, destination ports and status codes stay.

use std::net::Ipv4Addr;

use crate::model::{JobSpan, ObjectKey};
use crate::util::pattern::Pattern;

/// What changes and is recognized by its form alone. The capture group is removed.
static VOLATILE: Pattern = Pattern::new(
    r#"( \b (?:Mon|Tue|Wed|Thu|Fri|Sat|Sun) \b
       | \b (?:\d\d?[\x20/-])? (?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec) [\x20/-]+ \d+ (?:,\x20\d{4})?
       | \d{4} [/-] \d\d [/-] \d\d [T\x20]? (?: \d\d:\d\d (?::\d\d)? (?:[.,]\d+)? (?: Z | \x20?[+-]\d\d:?\d\d )? )?
       | \d\d?:\d\d:\d\d (?:[.,]\d+)? (?:\x20[AP]M)? (?:\x20[A-Z]{3,4})? (?:\x20 20\d\d \b)?
       | \x20 \d\d:\d\d \b
       | ^[IWEF]\d{4} \x20 [\d:.]+ \x20+ \d+                                  # klog's date, time and thread
       | \[ \d+x \] $ | \( \d+\x20failed\x20attempts \)                       # our own counts
       | (?: [\d.]{7,} | \[[\da-f:]+\] ) : \d+ \x20? -> )                     # the source of a connection
     | (?: '@' | entry\x20for\x20host\x20" ) ( \d+\.\d+\.\d+\.\d+ )
     | (?i:\b(?:client|local|source|src|laddr)\w*(?:\x20port)?) [\x20:=/"]+
       ( (?: \d+\.\d+\.\d+\.\d+ : )? [3-6]\d{4} \b )                          # only an ephemeral port shows a source
     | \.(?:go|py|js|mjs|ts|rb|java|kt|rs|php|pl|c|cc|cpp|cs|sh|sql) ( (?::\d+)+ )
     | / tmp\.? ([\w]{6,})"#,
);
static WORD: Pattern = Pattern::new(
    r"[\da-f]{1,4} (?::[\da-f]{1,4})* :: [\da-f:]+ \b | [\w\x80-\xff] (?: [\w\x80-\xff.-]* [\w\x80-\xff] )?",
);
static QUANTITY: Pattern = Pattern::new(
    r"(?i) \A (?: [\d.]+ (?: (?:[nmu]|\xC2\xB5)?s | secs? | min | [dhx] | [kmgt]i?b? | b | st | nd | rd | th ) )+ \z",
);
static UNIT: Pattern = Pattern::new(
    r"(?i) \A (?: [nmu]?s | (?:milli|micro)?sec(?:ond)?s? | min(?:ute)?s? | hours? | days? | [kmgt]i?b | bytes? ) \z",
);
static PLURAL: Pattern = Pattern::new(r"\A (?: [a-z]{2,} [a-hj-rtv-z] s | of | out | time | attempt | row ) \z");
/// The words after which a number is a code or a port, or names a part of a system.
static BEFORE_CODE: Pattern = Pattern::new(
    r"(?i) (?: \A|[_.]|(?-i:[a-z]P) ) p?ort \z | (?: status | code | errno | error | exception | state ) \z
    | \A (?: d | r | db | pg | dst | dest | remote | server | target ) port \z
    | \A (?: err | https? | 1\.[01] | signal | rc | version | shard | partition | broker | node | replica ) \z",
);
/// The words after which the number of an HTTP status is that status, unless a unit follows it.
static BEFORE_STATUS: Pattern =
    Pattern::new(r"(?i) \A (?: return(?:ed|s) | got | received | responded | replied | answered | response ) \z");
/// The words after which a number counts or identifies something.
static BEFORE_ID: Pattern = Pattern::new(
    r"(?: (?:\A|[_.-]) (?i: (?:p|t|uu|request|trace)?id | ms | seconds | count | size | offset | line | row | record
        | attempt | try | retry | thread | worker | process | transaction | batch | order | column | char | position
        | after | took | of | elapsed | duration | request | req | trace | run ) s? | [a-z] (?:I[dD]|Ms|Count) ) \z",
);
static ID_FIELD: Pattern = Pattern::new(r"(?i) (?: req(?:uest)? | trace | span | correlation | run ) [_.\x20-]? id \z");
static BEFORE_HOST: Pattern = Pattern::new(
    r"(?i) (?: (?: host | server | endpoint | addr(?:ess)? | upstream | broker | peer ) (?: [\x20_]?name | \x20at | \x20on )?
      | connect\w* (?:\x20to)? | reach | resolve | lookup | tcp | udp | dial | (?-i: \bE[A-Z_]{6,} | HostException ) ) \z",
);
static AFTER_HOST: Pattern =
    Pattern::new(r"\A (?:\x20is)? \x20 (?: unreachable | unavailable | down | not\x20(?:reachable|responding) ) \b");
static ABOUT_CONNECTION: Pattern =
    Pattern::new(r"(?i) connect | refused | reach | \bdial | \btcp | socket | no\x20route");
static FILE_NAME: Pattern = Pattern::new(
    r"\. (?: csv | tsv | jsonl? | xml | txt | log | sql | t?gz | zip | tar | zst | bz2 | xz | parquet | dump | tmp | bak
      | lock | pdf | xlsx | ya?ml | dat | bin | out | part | py | js | sh | go | rb | php | pl ) \z",
);
static UUID: Pattern = Pattern::new(r"(?i) ( [\da-f]{8} (?:-[\da-f]{4}){3} -[\da-f]{12} )");

/// The names that differ between runs with the same problem.
pub(crate) struct RunNames<'a> {
    pub(crate) cronjob: &'a ObjectKey,
    pub(crate) jobs: Vec<&'a JobSpan>,
}

impl RunNames<'_> {
    fn is_job_or_pod(&self, word: &str) -> bool {
        self.jobs.iter().any(|job| {
            let is_pod = word.len() == job.pod_prefix_len + JobSpan::POD_SUFFIX_LEN
                && job.name.get(..job.pod_prefix_len).is_some_and(|prefix| word.starts_with(prefix));
            word.contains(&*job.name) || is_pod
        })
    }
}

pub(super) struct StableLine {
    /// The remaining words, separated by spaces.
    pub(super) text: String,
    /// Those that name a host or its port.
    pub(super) hosts: Vec<String>,
}

/// A word with what surrounds it.
struct Word<'a> {
    text: &'a str,
    /// The line up to the end of the previous word.
    lead: &'a str,
    previous: &'a str,
    /// What stands between the previous word and this one.
    gap: &'a str,
    rest: &'a str,
    next: &'a str,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    HostName,
    Address,
    Port,
    /// It is kept whole, but is not certain enough to count as a host.
    PossiblePeer,
    Count,
    Other,
}

impl StableLine {
    pub(super) fn of(line: &str, names: &RunNames<'_>) -> Self {
        let line = without(&VOLATILE, line);
        let is_about_connection = ABOUT_CONNECTION.is_match(&line);
        let (mut kept, mut hosts) = (Vec::new(), Vec::new());
        let (mut previous, mut has_url) = (Role::Other, false);
        for word in words(&line).iter().filter(|word| !names.is_job_or_pod(word.text)) {
            let role = word.role(previous, is_about_connection);
            has_url |= role == Role::HostName && word.gap.contains("//");
            let is_beside_name = previous == Role::HostName && word.gap.contains(['(', '[', '/', '|']);
            match role {
                Role::Address if is_beside_name || has_url && word.previous == "tcp" => {}
                Role::HostName | Role::Address | Role::Port => {
                    hosts.push(word.text.to_owned());
                    kept.push(word.text.to_owned());
                }
                Role::PossiblePeer => kept.push(word.text.to_owned()),
                Role::Count => {}
                Role::Other if previous == Role::Count && UNIT.is_match(word.text) => {}
                Role::Other if previous == Role::Count && PLURAL.is_match(word.text) => {
                    kept.push(word.text.trim_end_matches('s').to_owned());
                }
                Role::Other => kept.extend(word.stable_parts(names)),
            }
            previous = role;
        }
        Self { text: kept.join(" "), hosts }
    }
}

/// `text` with a `#` in place of each capture of `pattern`.
fn without(pattern: &Pattern, text: &str) -> String {
    let (mut result, mut end) = (String::new(), 0);
    for found in pattern.groups(text) {
        result = result + &text[end..found.start.max(end)] + "#";
        end = found.end;
    }
    result + &text[end..]
}

fn words(line: &str) -> Vec<Word<'_>> {
    let ranges = Vec::from_iter(WORD.find_all(line));
    let mut words = Vec::new();
    for (index, range) in ranges.iter().enumerate() {
        let previous = ranges[..index].last().cloned().unwrap_or(0..0);
        words.push(Word {
            text: &line[range.clone()],
            lead: &line[..previous.end],
            gap: &line[previous.end..range.start],
            previous: &line[previous],
            rest: &line[range.end..],
            next: ranges.get(index + 1).map_or("", |next| &line[next.clone()]),
        });
    }
    words
}

fn is_number(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_digit()) && text.chars().all(|c| c.is_ascii_digit() || ".-_".contains(c))
}

fn is_port(text: &str) -> bool {
    text.parse::<u16>().is_ok_and(|port| port >= 20)
}

impl Word<'_> {
    fn role(&self, previous: Role, is_about_connection: bool) -> Role {
        if self.text.parse::<Ipv4Addr>().is_ok() || self.text.contains("::") {
            return Role::Address;
        }
        if !is_number(self.text) {
            return match self.is_host_name() {
                true => Role::HostName,
                false if QUANTITY.is_match(self.text) => Role::Count,
                false if self.is_numbered_peer() || is_about_connection && self.ends_with_port() => Role::PossiblePeer,
                false => Role::Other,
            };
        }
        let follows_host = matches!(previous, Role::HostName | Role::Address);
        if self.is_port_number() && (follows_host && !self.gap.contains('/') || self.gap == "]:") {
            return Role::Port;
        }
        if self.is_code(is_about_connection) { Role::Other } else { Role::Count }
    }

    fn is_port_number(&self) -> bool {
        is_port(self.text)
    }

    /// As in the name of a Unix socket, such as `.s.PGSQL.5432`.
    fn ends_with_port(&self) -> bool {
        self.text.rsplit_once('.').is_some_and(|(_, last)| is_port(last))
    }

    /// As in `worker-1 is unreachable`. More digits suggest an id.
    fn is_numbered_peer(&self) -> bool {
        let digits = self.text.bytes().filter(u8::is_ascii_digit).count();
        (1..=3).contains(&digits) && AFTER_HOST.is_match(self.rest)
    }

    fn is_host_name(&self) -> bool {
        const LINKING_WORDS: [&str; 14] = [
            "tcp", "udp", "to", "at", "on", "host", "server", "remote", "name", "failed", "refused", "timed",
            "returned", "error",
        ];
        if self.gap.ends_with("//") || self.gap.ends_with('@') && self.lead.contains("://") {
            return true;
        }
        let is_path = self.gap.ends_with('/') || FILE_NAME.is_match(self.text);
        if is_path
            || LINKING_WORDS.contains(&self.text)
            || QUANTITY.is_match(self.text)
            || BEFORE_ID.is_match(self.text) && !self.text.contains(['.', '-'])
        {
            return false;
        }
        let has_port =
            self.rest.strip_prefix(':').is_some_and(|port| port.starts_with(self.next) && is_number(self.next));
        let is_domain =
            self.text.rsplit_once('.').is_some_and(|(_, last)| last.bytes().all(|c| c.is_ascii_lowercase()));
        has_port || is_domain || self.next == "port" || BEFORE_HOST.is_match(self.lead)
    }

    /// Whether this number tells one failure from another. Where its context does not say, its value decides.
    fn is_code(&self, is_about_connection: bool) -> bool {
        const ALWAYS_BEFORE_CODE: [&str; 6] = ["port", "status", "code", "errno", "http", "sqlstate"];
        let is_http_status = matches!(self.text.parse(), Ok(301..=308 | 400..=431 | 451 | 499..=511 | 520..=530));
        let is_named = ALWAYS_BEFORE_CODE.iter().any(|word| word.eq_ignore_ascii_case(self.previous));
        // As in `TCP_MISS/503`. After another number, it is a total.
        let follows_slash = self.gap == "/" && !is_number(self.previous);
        let is_response = BEFORE_STATUS.is_match(self.previous) && !UNIT.is_match(self.next);
        if is_http_status && (follows_slash || is_response) {
            return true;
        }
        if !is_named && self.is_amount() {
            return false;
        }
        if BEFORE_CODE.is_match(self.previous) {
            let is_process = !is_named && self.gap.ends_with('[') && self.text.len() > 3;
            return self.text.len() <= 6 && !is_process;
        }
        let is_id = BEFORE_ID.is_match(self.previous) || self.gap.ends_with("=(");
        if is_http_status {
            return !is_id || self.gap.contains(':') || matches!(self.previous, "of" | "after" | "request");
        }
        // A log's prefix has the process or the thread, as in `[4711]`.
        if is_id || self.gap.ends_with(['[', '#']) {
            return false;
        }
        let is_parenthesized = self.gap.ends_with('(') && self.text.len() <= 5;
        let may_be_port = is_about_connection && self.is_port_number() && !self.gap.contains('=');
        is_parenthesized || may_be_port
    }

    /// Whether this number stands before what it counts, or is part of a fraction or a path.
    fn is_amount(&self) -> bool {
        let after_next = self.rest.strip_prefix(' ').and_then(|rest| rest.strip_prefix(self.next));
        // In `result=401 attempts=3`, the next word begins another field.
        let is_before_noun = after_next.is_some_and(|rest| !rest.starts_with('='));
        is_before_noun && (UNIT.is_match(self.next) || PLURAL.is_match(self.next))
            || self.rest.starts_with('%')
            || self.rest.starts_with('/') && is_number(self.next)
            || self.gap.ends_with('/')
    }

    /// What remains of a word that is neither a host nor a count.
    fn stable_parts(&self, names: &RunNames<'_>) -> Vec<String> {
        let ObjectKey { namespace, name } = names.cronjob;
        let has_digit = self.text.contains(|c: char| c.is_ascii_digit());
        let is_id = ID_FIELD.is_match(self.lead) && (has_digit || self.gap.contains('='))
            || BEFORE_ID.is_match(self.previous)
                && has_digit
                && !matches!(self.previous, "of" | "column")
                && self.previous != &**name;
        // `is_code` has already judged a number.
        if is_id && !is_number(self.text) || self.text == &**name || self.text == &**namespace {
            return Vec::new();
        }
        // As in `ORA-00942: …` or `code E11000`.
        let is_capitalized =
            self.text.starts_with(|c: char| c.is_ascii_uppercase()) && !self.text.contains(char::is_lowercase);
        let opens_message = self.rest.starts_with(':') && (self.previous.is_empty() || self.gap.contains(':'));
        if is_number(self.text) || is_capitalized && (opens_message || BEFORE_CODE.is_match(self.previous)) {
            return vec![self.text.to_owned()];
        }

        let is_file = self.gap.ends_with('/') || FILE_NAME.is_match(self.text);
        let text = match self.text.strip_prefix(&**name) {
            Some(rest) if is_file && rest.starts_with(['.', '-', '_']) => rest,
            _ => self.text,
        };
        let mut parts: Vec<String> = Vec::new();
        for part in without(&UUID, text).split(['.', '-', '_', '#']).filter(|part| !part.is_empty()) {
            let is_numbered = is_file || parts.last().is_some_and(|previous| BEFORE_ID.is_match(previous));
            if !(is_numbered && is_number(part) || is_generated(part)) {
                parts.push(part.to_owned());
            }
        }
        parts
    }
}

/// Whether a part of a word is a serial number, a memory address or random.
fn is_generated(part: &str) -> bool {
    let digits = part.bytes().filter(u8::is_ascii_digit).count();
    if let Some(hex) = part.strip_prefix("0x") {
        // An error code has 32 bits at most.
        return hex.len() > 8;
    }
    let is_hex = part.bytes().all(|c| matches!(c, b'0'..=b'9' | b'a'..=b'f'));
    let changes =
        part.as_bytes().windows(2).filter(|pair| pair[0].is_ascii_digit() != pair[1].is_ascii_digit()).count();
    digits == part.len() && digits >= 4
        || is_hex && (part.len() >= 8 || part.len() >= 6 && digits > 0)
        || part.len() >= 8 && changes >= 3
        || digits >= 6
}
