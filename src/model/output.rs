//! The termination message of a container, which is often the end of its log. It may hold secrets.

use super::Diagnosis;

/// How much of termination messages a run history stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OutputLimits {
    /// For the last failure.
    pub(crate) last: usize,
    pub(crate) others: usize,
}

impl OutputLimits {
    pub(crate) const WHOLE_BYTES: usize = 1024;
    pub(crate) const SHORT_BYTES: usize = 200;

    /// From the annotation `keep-output` and the flag `--store-termination-messages`.
    pub(crate) fn new(keeps_output: bool, stores_all: bool) -> Self {
        let others = if stores_all { Self::SHORT_BYTES } else { 0 };
        Self { last: if keeps_output { Self::WHOLE_BYTES } else { others }, others }
    }
}

impl Diagnosis {
    pub(crate) fn output_bytes(&self) -> usize {
        self.termination_message.as_ref().map_or(0, |text| text.len())
    }

    pub(crate) fn with_output_within(&self, bytes: usize) -> Self {
        let termination_message = self.termination_message.as_ref().and_then(|text| last_lines(text, bytes));
        Self { termination_message, ..self.clone() }
    }
}

/// The last lines of `text` that fit into `bytes`. If they leave half of that unused, the end of the line before them too.
pub(crate) fn last_lines(text: &str, bytes: usize) -> Option<Box<str>> {
    const CUT: &str = "...";
    let Some(excess) = text.len().checked_sub(bytes + 1) else { return (!text.is_empty()).then(|| text.into()) };
    let line_end = text.as_bytes()[excess..].iter().position(|byte| *byte == b'\n');
    let lines = line_end.map(|index| text[excess + index..].trim_start_matches('\n'));
    if let Some(lines) = lines.filter(|lines| 2 * lines.len() > bytes) {
        return Some(lines.into());
    }
    let end = (excess + 1 + CUT.len()..text.len()).find_map(|start| text.get(start..))?;
    Some(format!("{CUT}{end}").into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_cut_at_the_start_of_a_line_and_never_within_a_character() {
        let cut = |text, bytes| last_lines(text, bytes).map(String::from).unwrap_or_default();
        assert_eq!(
            [9, 8, 6, 5, 3].map(|bytes| cut("ab\ncd\nefg", bytes)),
            ["ab\ncd\nefg", "cd\nefg", "cd\nefg", "efg", "efg"]
        );
        assert_eq!([8, 7, 6, 4, 0].map(|bytes| cut("a\néééé", bytes)), ["éééé", "...éé", "...é", "", ""]);
        assert_eq!(cut("a long error\nbye", 12), "...error\nbye");
    }
}
