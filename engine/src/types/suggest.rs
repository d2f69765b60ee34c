//! Did you mean …? One measure of likeness for commands, options, filter keys, types and jobs.

/// The candidate most like `typed`, if any is like enough to be what was meant.
pub fn nearest<'c>(typed: &str, candidates: impl IntoIterator<Item = &'c str>) -> Option<&'c str> {
    nearest_among(typed, &mut candidates.into_iter())
}

/// Finds the nearest candidate. It is not generic, so that it is compiled only once.
fn nearest_among<'c>(typed: &str, candidates: &mut dyn Iterator<Item = &'c str>) -> Option<&'c str> {
    const LIKE_ENOUGH: f64 = 0.8;
    // The dashes of an option would make all options alike.
    let word = |text: &str| text.trim_start_matches('-').to_lowercase();
    let typed = word(typed);
    let likeness = |candidate: &str| {
        let candidate = word(candidate);
        // In a short word, one slip is half of it.
        let is_slip = typed.len() > 2 && strsim::osa_distance(&typed, &candidate) == 1;
        strsim::jaro_winkler(&typed, &candidate).max(if is_slip { LIKE_ENOUGH } else { 0.0 })
    };
    candidates
        .map(|c| (likeness(c), c))
        .filter(|(likeness, _)| *likeness >= LIKE_ENOUGH)
        // The first of equals, so that the answer does not depend on anything but the order given.
        .reduce(|best, next| if best.0 >= next.0 { best } else { next })
        .map(|(_, c)| c)
}

/// `; did you mean …?` for the nearest candidate, or nothing.
pub fn hint<'c>(typed: &str, candidates: impl IntoIterator<Item = &'c str>) -> String {
    nearest(typed, candidates).map(|c| format!("; did you mean `{c}`?")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::nearest;

    #[test]
    fn a_slip_of_the_finger_finds_its_word() {
        let words = ["parent", "job", "namespace", "type", "status"];
        assert_eq!(nearest("parnet", words), Some("parent"));
        assert_eq!(nearest("nmaespace", words), Some("namespace"));
        assert_eq!(nearest("STATUS", words), Some("status"));
        assert_eq!(nearest("jbo", words), Some("job"));
        assert_eq!(nearest("colour", words), None);
        assert_eq!(nearest("--job", ["--json", "--by"]), None);
    }
}
