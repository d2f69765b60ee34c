//! Compares an error that somebody pasted with the error of a refused request.

/// Words of an error, or a whole line of a server's log. Case, quotes and punctuation do not matter.
#[derive(Clone, Debug)]
pub(super) struct ErrorText(String);

impl ErrorText {
    pub fn new(text: &str) -> Self {
        let words = text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
        ErrorText(words.collect::<Vec<_>>().join(" ").to_lowercase())
    }

    pub fn matches(&self, error: &str) -> bool {
        let ErrorText(error) = ErrorText::new(error);
        !self.0.is_empty() && (format!("request refused {error}").contains(&self.0) || self.0.contains(&error))
    }
}
