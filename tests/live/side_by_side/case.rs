//! What one object goes through, and which differences are expected under which rule.

/// One object of a script, whose entries are `S`.
pub(crate) struct Case<S> {
    pub(crate) name: &'static str,
    pub(crate) script: Vec<S>,
    pub(crate) expected: Vec<Expected>,
}

/// Differences under one rule, as lines of the record with `*` for anything. Each must match a line that only one side has.
pub(crate) struct Expected {
    /// The rule's name in `docs/parity.md`.
    pub(crate) rule: &'static str,
    /// Lines that only the real controller has.
    pub(crate) theirs: &'static [&'static str],
    /// Lines that only ours has.
    pub(crate) ours: &'static [&'static str],
}

impl<S> Case<S> {
    pub(crate) fn new(name: &'static str, first: S) -> Self {
        Self { name, script: vec![first], expected: Vec::new() }
    }

    pub(crate) fn then(mut self, next: S) -> Self {
        self.script.push(next);
        self
    }

    pub(crate) fn expect(
        mut self,
        rule: &'static str,
        theirs: &'static [&'static str],
        ours: &'static [&'static str],
    ) -> Self {
        self.expected.push(Expected { rule, theirs, ours });
        self
    }
}
