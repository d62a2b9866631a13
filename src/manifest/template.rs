//! Recognizes template syntax, which a tool such as Helm or envsubst replaces before kubectl reads the manifest.

/// The starts of expressions in Go templates, Jinja, ERB, envsubst and Flux, Terraform, Kustomize variables, and the
/// token replacement of CI pipelines.
const OPENERS: [&str; 7] = ["{{", "{%", "<%", "${", "%{", "$(", "#{"];

/// Whether a value has an expression such as `${NAME}` or `$NAME`, or is a token such as `<name>` or `__NAME__`.
pub(crate) fn has_placeholder(text: &str) -> bool {
    let is_token = |(open, close)| {
        text.strip_prefix(open)
            .and_then(|rest: &str| rest.strip_suffix(close))
            .is_some_and(|name| !name.contains(['<', '\n']))
    };
    OPENERS.iter().any(|opener| text.contains(opener))
        || text.split('$').skip(1).any(|rest| rest.starts_with(char::is_alphabetic))
        || [("<", ">"), ("__", "__"), ("%", "%")].into_iter().any(is_token) && text != "<no value>"
}

/// Whether a template expression explains a syntax error in the line at `index`. An expression in a script or in a
/// quoted value is valid YAML, so it does not.
pub(super) fn breaks_syntax(document: &str, index: usize) -> bool {
    // The indentation of the line that opened the current block scalar.
    let mut block = None;
    document.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()).any(|(at, line)| {
        let (indent, line) = (line.len() - line.trim_start().len(), line.trim());
        if block.is_some_and(|opened| indent > opened) {
            return false;
        }
        block = line.trim_end_matches(['-', '+']).ends_with(['|', '>']).then_some(indent);
        let entry = line.trim_start_matches("- ");
        let value = entry.split_once(": ").map_or(entry, |(_, value)| value.trim_start());
        let has_nested_quotes =
            || line.split("{{").skip(1).any(|rest| rest.split_once("}}").is_some_and(|(inner, _)| inner.contains('"')));
        !line.starts_with('#')
            && (OPENERS.iter().any(|opener| line.starts_with(opener))
                || entry.starts_with("{{")
                || value.starts_with(['{', '%']) && !value.contains(": ") && has_placeholder(value)
                || at == index && has_nested_quotes())
    })
}

/// Whether `text` is a ytt template. ytt keeps its expressions in comments, so its templates parse but lack values.
pub(super) fn is_ytt(text: &str) -> bool {
    text.lines().any(|line| line.starts_with("#@ load("))
}
