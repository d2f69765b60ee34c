//! Compares an error that somebody pasted with the error of a refused request.

/// Words of an error, or a whole line of a server's log. Case, quotes and punctuation do not matter.
#[derive(Clone, Debug)]
pub(crate) struct ErrorText(String);

impl ErrorText {
    pub fn new(text: &str) -> Self {
        // A log line has the error in quotes, and escapes the quotes and line breaks within.
        let text = text.replace("\\\"", " ").replace("\\n", " ").replace("\\t", " ");
        let quoted = text.split_once("error=\"").and_then(|(_, rest)| rest.split('"').next());
        ErrorText(words(quoted.unwrap_or(&text)))
    }

    pub fn matches(&self, error: &str) -> bool {
        // The command line wraps the server's error in its own words, and raftscope can add an ID in brackets.
        let servers = words(error.rsplit_once(" (").map_or(error, |(servers, _)| servers));
        let is_part = words(&format!("request refused: {error}")).contains(&self.0);
        !self.0.is_empty() && (is_part || self.0.contains(&servers))
    }
}

fn words(text: &str) -> String {
    let words = text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join(" ").to_lowercase()
}
