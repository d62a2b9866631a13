//! Runs the commands of the documentation as they are written.

use std::fs;
use std::path::Path;

use crate::node::client::Node;

/// The code blocks in this language between a heading and the next one.
pub(crate) fn blocks(page: &str, heading: &str, language: &str) -> Vec<String> {
    let text = read(page);
    let (_, rest) = text.split_once(&format!("# {heading}\n")).unwrap_or_else(|| panic!("{page} lacks {heading:?}"));
    blocks_in(rest.split("\n##").next().unwrap(), language)
}

/// The `console` blocks of a whole page.
pub(crate) fn all_commands(page: &str) -> Vec<String> {
    blocks_in(&read(page), "console")
}

fn read(page: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(page)).unwrap()
}

fn blocks_in(text: &str, language: &str) -> Vec<String> {
    let code = text.split("```").skip(1).step_by(2);
    code.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).map(str::to_owned).collect()
}

/// The `console` blocks of a section. It must have `N`, so that the test leaves none out.
pub(crate) fn commands<const N: usize>(page: &str, heading: &str) -> [String; N] {
    let blocks = blocks(page, heading, "console");
    blocks.try_into().unwrap_or_else(|blocks| panic!("{page}, {heading}: expected {N} blocks: {blocks:?}"))
}

/// Runs a block after the shell commands in `setup`, and returns its standard output. Every command must succeed.
pub(crate) fn run(node: &Node, setup: &str, block: &str) -> String {
    node.run("bash", &["-euo", "pipefail", "-c", &format!("{setup}\n{block}")])
}
