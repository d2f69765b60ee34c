//! Splits an error message into words, and decides whether two messages say the same thing.

/// These words do not distinguish one error from another.
const FILLERS: &str =
    "a an and are as at be been by error errors failed for has have in is it its occurred of on rpc the to was";

/// Ways to say the same, each with the word that replaces it.
const SYNONYMS: [(&str, &str); 14] = [
    ("not found", "missing"),
    ("does not exist", "missing"),
    ("doesn't exist", "missing"),
    ("unable to find", "missing"),
    ("could not find", "missing"),
    ("can not", "cannot"),
    ("can't", "cannot"),
    ("could not", "cannot"),
    ("couldn't", "cannot"),
    ("unable", "cannot"),
    ("unknown", "missing"),
    ("alloc", "allocation"),
    ("eval", "evaluation"),
    ("exist", "exists"),
];

/// Two errors are not similar if the pasted one has one of these words and the other lacks it.
const DECISIVE: [&str; 5] = ["no", "not", "cannot", "missing", "host"];

const SHORT_ID: usize = 8;

#[derive(Clone, Debug)]
pub(super) struct ErrorWords {
    /// All words, in lower case and in order. A name such as `orders-data` is one word.
    all: Vec<String>,
    /// The words without fillers, and with each synonym replaced.
    significant: Vec<String>,
    /// The words in quotes, and the parts of a name such as `shop/web`.
    names: Vec<String>,
}

impl ErrorWords {
    pub fn of(text: &str) -> Self {
        let all = words(text);
        let mut line = format!(" {} ", all.join(" "));
        for (phrase, replacement) in SYNONYMS {
            line = line.replace(&format!(" {phrase} "), &format!(" {replacement} "));
        }
        let is_filler = |word: &str| FILLERS.split(' ').any(|filler| filler == word);
        let significant = line.split_whitespace().filter(|word| !is_filler(word)).map(str::to_owned).collect();
        let names = text.split_whitespace().filter(|word| word.starts_with(['"', '\'']) || word.contains('/'));
        ErrorWords { all, significant, names: names.flat_map(words).collect() }
    }

    /// Returns true if this error contains all words of `other` in sequence.
    pub fn quotes(&self, other: &ErrorWords) -> bool {
        contains_sequence(&self.all, &other.all)
    }

    /// Returns true if this error has all significant words of `other`. They must either be in sequence once names are
    /// left out, or make up three quarters of this error's significant words.
    pub fn rewords(&self, other: &ErrorWords, subject: &str) -> bool {
        let subject = words(subject);
        let is_name = |word: &String| self.is_name(word) || other.is_name(word) || subject.contains(word);
        let [self_words, other_words] = [self, other].map(|error| {
            error.significant.iter().filter(|word| !is_name(word) && *word != "default").cloned().collect::<Vec<_>>()
        });
        let shared = self.significant.iter().filter(|word| other.has(word)).count();
        other_words.len() >= 2
            && other.significant.iter().all(|word| self.has(word))
            && (contains_sequence(&self_words, &other_words) || 4 * shared >= 3 * self.significant.len())
    }

    /// Returns true if `other` names the same subject, has no name that this error lacks, and shares enough other
    /// words. `operation` is given if a log line names the operation of the request. Fewer shared words are enough
    /// then.
    pub fn resembles(&self, other: &ErrorWords, subject: &str, operation: Option<&[String]>) -> bool {
        let subject = words(subject);
        let (names, rest): (Vec<_>, Vec<_>) =
            other.significant.iter().partition(|word| other.is_name(word) || subject.contains(word));
        let shared: Vec<_> = rest.iter().filter(|word| self.has(word)).collect();
        let says_the_same = match operation {
            Some(operation) => 2 * shared.len() >= rest.len() && shared.iter().any(|word| !operation.contains(word)),
            None => shared.len() >= 2 && 3 * shared.len() >= 2 * rest.len(),
        };
        says_the_same
            && rest.iter().all(|word| self.has(word) || !DECISIVE.contains(&word.as_str()))
            && !subject.is_empty()
            && subject.iter().all(|word| other.has(word))
            && names.iter().all(|name| self.has(name) || subject.contains(name))
    }

    fn has(&self, word: &str) -> bool {
        self.significant
            .iter()
            .any(|candidate| candidate == word || is_short_id(candidate, word) || is_short_id(word, candidate))
    }

    fn is_name(&self, word: &String) -> bool {
        self.names.contains(word) || word.contains(|c: char| c.is_ascii_digit() || "-_.".contains(c))
    }
}

fn is_short_id(short: &str, id: &str) -> bool {
    short.len() == SHORT_ID && short.chars().all(|c| c.is_ascii_hexdigit()) && id.starts_with(short)
}

fn contains_sequence(all: &[String], part: &[String]) -> bool {
    !part.is_empty() && all.windows(part.len()).any(|window| window == part)
}

fn words(text: &str) -> Vec<String> {
    let words = text.split(|c: char| !c.is_alphanumeric() && !"-_.'".contains(c));
    let words = words.map(|word| word.trim_matches(|c: char| !c.is_alphanumeric()).to_lowercase());
    words.filter(|word| !word.is_empty()).collect()
}

/// Returns the text in lower case and without punctuation.
pub(super) fn plain_words(text: &str) -> String {
    let words = text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join(" ").to_lowercase()
}

/// The words of `DeleteACLRolesByID` or `ACLRolesDeleteByIDRequestType`, so that the two can be compared.
pub(super) fn operation_words(name: &str) -> Vec<String> {
    let letters: Vec<char> = name.chars().collect();
    let mut spaced = String::new();
    for (at, letter) in letters.iter().enumerate() {
        let is_lower = |at: Option<usize>| at.and_then(|at| letters.get(at)).is_some_and(|c| c.is_lowercase());
        if letter.is_uppercase() && (is_lower(at.checked_sub(1)) || is_lower(Some(at + 1))) {
            spaced.push(' ');
        }
        spaced.push(*letter);
    }
    let stem = |word: &String| match word.trim_end_matches('s').trim_end_matches("ing") {
        "request" | "type" => None,
        "register" => Some("upsert".to_owned()),
        "deregister" => Some("delete".to_owned()),
        stem => Some(stem.to_owned()),
    };
    words(&spaced).iter().filter_map(stem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_has_the_words_of_its_request_type() {
        let sorted = |name| operation_words(name).into_iter().collect::<std::collections::BTreeSet<_>>();
        for (logged, request) in [
            ("DeleteACLRolesByID", "ACLRolesDeleteByIDRequestType"),
            ("DeleteNamespaces", "NamespaceDeleteRequestType"),
            ("deregistering job", "JobDeregisterRequestType"),
            ("UpsertJob", "JobRegisterRequestType"),
        ] {
            assert_eq!(sorted(logged), sorted(request));
        }
    }
}
