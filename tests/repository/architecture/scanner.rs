//! Splits Rust source into tokens, and finds the paths in it that start at the crate's root.

/// A path that starts at the crate's root, cut to `[module]` or `[module, item]`.
pub(super) struct Use {
    pub(super) line: usize,
    pub(super) items: Vec<String>,
}

/// Finds all paths that start at the crate's root, in a file whose module is `depth` levels below the root.
pub(super) fn uses(tokens: &[Token], depth: usize) -> Vec<Use> {
    let inline = inline_depths(tokens);
    let mut found = Vec::new();
    for at in 0..tokens.len() {
        let from_root = match tokens[at].text.as_str() {
            "crate" | "cronjob_controller" => Some(at + 1),
            "super" if at < 2 || tokens[at - 2].text != "super" => {
                let supers = tokens[at..].iter().step_by(2).take_while(|token| token.text == "super").count();
                (supers == depth + inline[at]).then_some(at + 2 * supers - 1)
            }
            _ => None,
        };
        if let Some(next) = from_root.filter(|next| tokens.get(*next).is_some_and(|token| token.text == "::")) {
            parse_use_tree(tokens, next + 1, &[], &mut found);
        }
    }
    found
}

/// For each token, the number of inline modules (`mod name { … }`) that enclose it.
fn inline_depths(tokens: &[Token]) -> Vec<usize> {
    let mut open: Vec<bool> = Vec::new();
    let mut depths = Vec::with_capacity(tokens.len());
    for (at, token) in tokens.iter().enumerate() {
        match token.text.as_str() {
            "{" => open.push(at >= 2 && tokens[at - 2].text == "mod"),
            "}" => {
                open.pop();
            }
            _ => {}
        }
        depths.push(open.iter().filter(|is_module| **is_module).count());
    }
    depths
}

/// Parses the use tree that starts at token `at`, and returns the index of the token after it.
fn parse_use_tree(tokens: &[Token], mut at: usize, parents: &[String], found: &mut Vec<Use>) -> usize {
    let Some(token) = tokens.get(at) else { return at };
    if token.text == "{" {
        at += 1;
        while tokens.get(at).is_some_and(|token| token.text != "}") {
            at = if tokens[at].text == "," { at + 1 } else { parse_use_tree(tokens, at, parents, found).max(at + 1) };
        }
        return at + 1;
    }
    let mut items = parents.to_vec();
    if token.text != "self" {
        items.push(token.text.clone());
    }
    let continues = tokens.get(at + 1).is_some_and(|next| next.text == "::");
    if continues && items.len() < 2 {
        return parse_use_tree(tokens, at + 2, &items, found);
    }
    found.push(Use { line: token.line, items });
    // Only the first two segments matter, so skip to the end of this branch.
    let mut open = 0_usize;
    while let Some(token) = tokens.get(at) {
        match token.text.as_str() {
            "{" => open += 1,
            "}" if open == 0 => break,
            "}" => open -= 1,
            "," | ";" if open == 0 => break,
            _ => {}
        }
        at += 1;
    }
    at
}

pub(super) struct Token {
    pub(super) line: usize,
    pub(super) text: String,
}

/// Splits Rust source into identifiers, `::` and single punctuation marks. Drops comments and string and character
/// literals.
pub(super) fn tokens(source: &str) -> Vec<Token> {
    let chars: Vec<char> = source.chars().collect();
    let mut tokens = Vec::new();
    let (mut at, mut line) = (0, 1);
    while at < chars.len() {
        let start = at;
        at = match (chars[at], chars.get(at + 1)) {
            ('/', Some('/')) => find(&chars, at, |rest| rest[0] == '\n'),
            ('/', Some('*')) => end_of_block_comment(&chars, at),
            ('"', _) => end_of_string(&chars, at + 1),
            ('r', Some('"' | '#')) if end_of_raw_string(&chars, at).is_some() => end_of_raw_string(&chars, at).unwrap(),
            ('\'', Some('\\')) => find(&chars, at + 3, |rest| rest[0] == '\'') + 1,
            ('\'', Some(_)) if chars.get(at + 2) == Some(&'\'') => at + 3,
            (':', Some(':')) => {
                tokens.push(Token { line, text: "::".to_owned() });
                at + 2
            }
            (c, _) if c.is_alphanumeric() || c == '_' => {
                let end = find(&chars, at, |rest| !(rest[0].is_alphanumeric() || rest[0] == '_'));
                tokens.push(Token { line, text: chars[at..end].iter().collect() });
                end
            }
            (c, _) => {
                if !c.is_whitespace() {
                    tokens.push(Token { line, text: c.to_string() });
                }
                at + 1
            }
        };
        line += chars[start..at.min(chars.len())].iter().filter(|c| **c == '\n').count();
    }
    tokens
}

fn find(chars: &[char], from: usize, stop: impl Fn(&[char]) -> bool) -> usize {
    (from..chars.len()).find(|at| stop(&chars[*at..])).unwrap_or(chars.len())
}

fn end_of_string(chars: &[char], from: usize) -> usize {
    let mut at = from;
    while at < chars.len() && chars[at] != '"' {
        at += if chars[at] == '\\' { 2 } else { 1 };
    }
    at + 1
}

fn end_of_block_comment(chars: &[char], from: usize) -> usize {
    let (mut at, mut open) = (from, 0_usize);
    while at < chars.len() {
        match (chars[at], chars.get(at + 1)) {
            ('/', Some('*')) => (at, open) = (at + 2, open + 1),
            ('*', Some('/')) => (at, open) = (at + 2, open - 1),
            _ => at += 1,
        }
        if open == 0 {
            break;
        }
    }
    at
}

/// The end of the raw string (`r"…"`, `r#"…"#`) that starts at `at`; `None` for a raw identifier.
fn end_of_raw_string(chars: &[char], at: usize) -> Option<usize> {
    let hashes = chars[at + 1..].iter().take_while(|c| **c == '#').count();
    (chars.get(at + 1 + hashes) == Some(&'"')).then(|| {
        let end = find(chars, at + 2 + hashes, |rest| {
            rest[0] == '"' && rest[1..].iter().take_while(|c| **c == '#').count() >= hashes
        });
        end + 1 + hashes
    })
}
