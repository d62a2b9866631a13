//! Finds the arguments of command lines. A password can be any argument, so all of them are masked.

use std::ops::Range;

use crate::util::error_words::first_error_word;
use crate::util::pattern::Pattern;

/// The first capture group is certainly a command line.
static COMMANDS: [Pattern; 2] = [
    // A shell's trace. An argument in single quotes can span lines.
    Pattern::new(
        r"^ (?: \[?\d[\d:.TZ\x20/-]+\]?\x20 )? \++ (?: \S+[:>] | \x20\S+:\d+:\S* )? \x20
          ( (?: [^\n'] | '[^\n']*' )* [\x20=]'[^\n']*\n[^']*' (?:\x20[^\n]*)? $ | \S[^\n]* )",
    ),
    // A command in quotes, as an exception or a dump of an object has it.
    Pattern::new(
        r#"(?i) (?: \b|_ ) (?: command | cmd | cmdline | exec | execute | executable\x20file | program | args | argv )
           (?:\x20line)? (?: [\\'"]* \x20? [:=(] \x20? | \x20 )
           (?: \\" ([\w./][^\n]*?) \\" (?:[\s,:)}"]|$) | " ([\w./'][^\n]*?) " (?:[,:)}]|\x20[a-z]{3}|$)
             | ' ([\w./"][^\n]*?) ' (?:[,:)}]|\x20[a-z]{3}|$) | ` ([^\n`]+) ` )"#,
    ),
];

/// The first capture group begins with a command line, unless it is a message. `unknown option --all` has the same
/// form.
static CANDIDATES: [Pattern; 3] = [
    // What follows a prompt, or a word that announces a command.
    Pattern::new(
        r#"(?: ^[$>] | (?i: \b (?: command (?:\x20 (?:line|was|failed|exited|returned|timed) [^\n:'"`]{0,40})?
                                 | cmd | cmdline | running | executing | ran | exec ) : ) ) \x20+ \[?
           ( (?: \w+= | [a-z./] [\w./@-]* \x20 ) [^\n]* )"#,
    ),
    // A program with an option, at the start of a line, after a verb, or after the schedule in a line of a crontab.
    Pattern::new(
        r"(?: (?i: \b (?:running|executing|calling|launching|starting|run|exec|command) :? \x20+ ) | ^\x20*
        | [\]:]\x20[+$]\x20 | [\d*]\x20\*\x20[\w*,-]+\x20+ )
          ( (?:[A-Z_]+=\S*\x20)* [a-z./][\w./-]* (?:\x20[\w./@-]+){0,3} \x20 --?[a-zA-Z] [^\n]* )",
    ),
    // The same in quotes or brackets.
    Pattern::new(
        r#"' ( [a-z./][\w./-]* (?:\x20[\w./@-]+){0,3} \x20 --?[a-zA-Z] [^\n']* ) '
         | " ( [a-z./][\w./-]* (?:\x20[\w./@-]+){0,3} \x20 --?[a-zA-Z] [^\n"]* ) "
         | ` ( [a-z./][\w./-]* (?:\x20[\w./@-]+){0,3} \x20 --?[a-zA-Z] [^\n`]* ) `
         | \[ ( [a-z./][\w./-]* (?:,?\x20[\w./@-]+){0,3} ,?\x20 --?[a-zA-Z] [^\n\]]* ) \]"#,
    ),
];

/// The first capture group holds arguments.
static ARGUMENTS: [Pattern; 5] = [
    // A list of strings that is named like a command, or that has an option.
    Pattern::new(
        r#"(?i) (?: command | cmd | args
        | argv ) [\\'"]* \x20? [:=]? \x20? '? [\[(] \s* \\?['"] [\w./][^\s'"]* ['"] , \s*
           ( (?: '[^\n']*' | "[^\n"]*" | [\\\w] ) (?: '[^\n']*' | "[^\n"]*" | [\s,\\\w] )* )"#,
    ),
    Pattern::new(
        r#"\[ \s* (?: \\?['"] [\w./][^\s'"]* ['"] ,? \s* )?
           ( (?: \\?['"] [^\s'"-][^\s'"]* ['"] ,? \s* ){0,3} \\?['"] --?[a-zA-Z] [^\n'"]* ['"] [,\x20]
             (?: '[^\n']*' | "[^\n"]*" | [\s,\\\w] )+ )"#,
    ),
    // The runtime repeats a command line that was given as the path of one program.
    Pattern::new(r#"": \x20 stat \x20 [^\s:]+ \x20 ([^\n]+) : \x20 no\x20such\x20file"#),
    // Two options that commonly take a password.
    Pattern::new(r#"\x20 -p ([^\s'"]* [A-Z\d] [^\s'"]{3,})"#),
    Pattern::new(r#"\x20 (?:-u|--user) [\x20=] ['"]? ([^\s:'"]+ : [^\s'"]+)"#),
];

/// A variable that is set for the command. The group is its value.
static ASSIGNMENT: Pattern = Pattern::new(r#"\A \w+ = ( (?: '[^']*' | "[^"]*" | \\. | \S )* )"#);
static PROGRAM: Pattern = Pattern::new(r#"\A ['"]? (?: [a-z./$~:\[] [\w./$~\[-]* | [A-Z][a-z]* ) ['"]? ,? (?:\s|\z)"#);

/// The ranges of the arguments, and of the values of variables, in all command lines of `text`.
pub(super) fn arguments(text: &str) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    for command in COMMANDS.iter().flat_map(|pattern| pattern.groups(text)) {
        add_arguments(text, command, &mut ranges);
    }
    for candidate in CANDIDATES.iter().flat_map(|pattern| pattern.groups(text)) {
        if let Some(bytes) = command_bytes(&text[candidate.clone()]) {
            add_arguments(text, candidate.start..candidate.start + bytes, &mut ranges);
        }
    }
    ranges.extend(ARGUMENTS.iter().flat_map(|pattern| pattern.groups(text)));
    ranges
}

/// How much of `candidate` is a command line, or `None` if it is a message. An error message may follow the last
/// option.
fn command_bytes(candidate: &str) -> Option<usize> {
    let before_options = candidate.split(" -").next().unwrap_or_default();
    let first_words: Vec<&str> = before_options.split(' ').take(4).filter(|word| !word.contains(['/', '='])).collect();
    if first_error_word(&first_words.join(" ")).is_some() || candidate.ends_with(" --help") {
        return None;
    }
    let last_option = candidate.rfind(" -").map_or(0, |space| space + 1);
    let rest_start = candidate[last_option..].find(' ').map_or(candidate.len(), |space| last_option + space);
    let Some(word) = first_error_word(&candidate[rest_start..]) else { return Some(candidate.len()) };
    let before_word = &candidate[..rest_start + word];
    let is_own_word = before_word.ends_with(' ') && before_word.matches(['\'', '"']).count().is_multiple_of(2);
    if !is_own_word {
        return Some(candidate.len());
    }
    let colon = before_word[last_option..].rfind(": ").map(|colon| last_option + colon);
    Some(colon.unwrap_or(before_word.len() - 1))
}

/// Adds all of `command` but the name of the program, and the names of the variables before it.
fn add_arguments(text: &str, command: Range<usize>, ranges: &mut Vec<Range<usize>>) {
    let Range { mut start, end } = command;
    let mut has_assignment = false;
    while let Some(value) = ASSIGNMENT.groups(&text[start..end]).next() {
        ranges.push(start + value.start..start + value.end);
        start = end - text[start + value.end..end].trim_start().len();
        has_assignment = true;
    }
    let rest = &text[start..end];
    let program_bytes = match PROGRAM.find(rest) {
        Some(program) => program.end,
        // Some shells trace a value with spaces without quotes.
        None if has_assignment => 0,
        None => rest.find(' ').map_or(rest.len(), |space| space + 1),
    };
    ranges.push(start + program_bytes..end);
}
