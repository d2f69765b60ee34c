//! Finds the words that a finished sentence has between backticks.
//!
//! A sentence can contain the names of jobs and tokens, and those can have backticks too. A quoted span therefore only
//! gets the font of code, and is never offered as a command.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SentenceSpan<'s> {
    Text(&'s str),
    /// The span comes without its backticks, and is never empty.
    Quoted(&'s str),
}

/// Splits a sentence at the pairs of backticks that enclose whole words. Any other backtick stays in the text.
pub(super) fn spans(mut sentence: &str) -> Vec<SentenceSpan<'_>> {
    let mut spans = Vec::new();
    while let Some([before, quoted, after]) = first_quotation(sentence) {
        spans.extend([SentenceSpan::Text(before), SentenceSpan::Quoted(quoted)]);
        sentence = after;
    }
    spans.push(SentenceSpan::Text(sentence));
    spans
}

/// Returns the text before, between and after the first pair of backticks that encloses whole words.
fn first_quotation(text: &str) -> Option<[&str; 3]> {
    text.match_indices('`').find_map(|(start, _)| {
        let (before, rest) = text.split_at(start);
        let (quoted, after) = rest.strip_prefix('`')?.split_once('`')?;
        let begins_word = before.is_empty() || before.ends_with([' ', '(']);
        let ends_word = !after.starts_with(|next: char| next.is_alphanumeric() || next == '`');
        (begins_word && ends_word && !quoted.is_empty()).then_some([before, quoted, after])
    })
}

#[cfg(test)]
mod tests {
    use super::SentenceSpan::{Quoted, Text};
    use super::*;

    #[test]
    fn only_whole_words_are_quoted() {
        assert_eq!(spans("Stop a`b`, then run `a b`."), [Text("Stop a`b`, then run "), Quoted("a b"), Text(".")]);
        for text in ["a`b`c`--<img src=x> @all`", "`a`b", "an empty `` pair", "one ` alone"] {
            assert_eq!(spans(text), [Text(text)]);
        }
    }
}
