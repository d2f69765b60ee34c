//! Finds the word that the user may have meant, for mistyped commands, options, filter keys, types and jobs.

/// A candidate that is less similar than this is not suggested.
const MIN_SIMILARITY: f64 = 0.8;

/// Returns the candidate that is most similar to `typed`, if any is similar enough to be what was meant.
pub fn nearest<'c>(typed: &str, candidates: impl IntoIterator<Item = &'c str>) -> Option<&'c str> {
    nearest_among(typed, &mut candidates.into_iter())
}

/// Finds the nearest candidate. It is not generic, so that it is compiled only once.
fn nearest_among<'c>(typed: &str, candidates: &mut dyn Iterator<Item = &'c str>) -> Option<&'c str> {
    let typed = normalise(typed);
    let mut nearest = None;
    let mut best_similarity = 0.0;
    for candidate in candidates {
        let similarity = similarity(&typed, &normalise(candidate));
        // Of equally similar candidates the first wins, so that the answer depends only on the given order.
        if similarity >= MIN_SIMILARITY && similarity > best_similarity {
            nearest = Some(candidate);
            best_similarity = similarity;
        }
    }
    nearest
}

/// Ignores case, and the dashes of an option, which would make all options similar.
fn normalise(word: &str) -> String {
    word.trim_start_matches('-').to_lowercase()
}

/// Returns a number from 0 to 1, where 1 means that the words are equal.
fn similarity(typed: &str, candidate: &str) -> f64 {
    let similarity = strsim::jaro_winkler(typed, candidate);
    // A single typo is always similar enough, although it changes a large part of a short word.
    let is_single_typo = typed.len() > 2 && strsim::osa_distance(typed, candidate) == 1;
    if is_single_typo { similarity.max(MIN_SIMILARITY) } else { similarity }
}

/// Returns the end of a message that suggests the nearest candidate, or an empty string if there is none.
pub fn hint<'c>(typed: &str, candidates: impl IntoIterator<Item = &'c str>) -> String {
    nearest(typed, candidates).map(|c| format!("; did you mean `{c}`?")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::nearest;

    #[test]
    fn a_mistyped_word_finds_its_candidate() {
        let words = ["parent", "job", "namespace", "type", "status"];
        assert_eq!(nearest("parnet", words), Some("parent"));
        assert_eq!(nearest("nmaespace", words), Some("namespace"));
        assert_eq!(nearest("STATUS", words), Some("status"));
        assert_eq!(nearest("jbo", words), Some("job"));
        assert_eq!(nearest("colour", words), None);
        assert_eq!(nearest("--job", ["--json", "--by"]), None);
    }
}
