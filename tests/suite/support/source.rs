//! Reads the project's Rust files for the tests that check rules about the code.

use std::fs;
use std::path::Path;

use rustc_lexer::{TokenKind, tokenize};

/// Returns the text of a Rust file without its comments, so that no comment can make a test pass or fail.
pub fn read_code(path: &Path) -> String {
    without_comments(&fs::read_to_string(path).unwrap())
}

fn without_comments(source: &str) -> String {
    let mut code = String::new();
    let mut start = 0;
    for token in tokenize(source) {
        match token.kind {
            // Trimming also removes the line if it has nothing but the comment.
            TokenKind::LineComment | TokenKind::BlockComment { .. } => code.truncate(code.trim_end().len()),
            _ => code.push_str(&source[start..start + token.len]),
        }
        start += token.len;
    }
    code
}

#[test]
fn comments_are_removed_and_strings_stay_whole() {
    let source = "#[test]\n/// One.\nfn get() { // Two.\n    open('\"', /* Three. */ \"http://host\")\n}";
    assert_eq!(without_comments(source), "#[test]\nfn get() {\n    open('\"', \"http://host\")\n}");
}
