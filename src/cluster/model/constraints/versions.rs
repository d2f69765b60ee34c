//! Judges the constraints with the operators `version` and `semver`.

use std::cmp::Ordering;

/// A version such as `1.2`, `v1.2.3+ent` or `1.3.0-beta.1`.
struct ReleaseNumber<'t> {
    /// There is at least one number.
    numbers: Vec<i64>,
    prerelease: Option<&'t str>,
}

/// Returns whether a version meets all of `bounds`, such as `>= 1.2, < 2`, or `None` if only Nomad can judge that.
pub(super) fn meets(version: &str, bounds: &str, is_semver: bool) -> Option<bool> {
    if !version.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit()) {
        return Some(false);
    }
    let version = ReleaseNumber::parse(version)?;
    let mut meets_all = true;
    for bound in bounds.split(',').map(str::trim) {
        let (operator, bound) = bound.split_at(bound.find(|c| !"<>=!~".contains(c))?);
        let bound = ReleaseNumber::parse(bound.trim_start())?;
        let number_order = version.compare_numbers(&bound, version.numbers.len().max(bound.numbers.len()));
        let order = if number_order.is_eq() { version.compare_prerelease(&bound)? } else { number_order };
        // The operator `version` orders a prerelease only against other prereleases of the same release.
        let is_ordered =
            is_semver || version.prerelease.is_none() || (bound.prerelease.is_some() && number_order.is_eq());
        meets_all &= match operator {
            "" | "=" => order.is_eq(),
            "!=" => order.is_ne(),
            // Only the last number of the bound may grow.
            "~>" if !is_semver && bound.prerelease.is_none() => {
                is_ordered && order.is_ge() && version.compare_numbers(&bound, bound.numbers.len() - 1).is_eq()
            }
            _ => super::satisfies(order, operator)? && is_ordered,
        };
    }
    Some(meets_all)
}

impl<'t> ReleaseNumber<'t> {
    fn parse(text: &'t str) -> Option<Self> {
        let (release, build) = text.split_once('+').unwrap_or((text, "0"));
        let (release, prerelease) = match release.split_once('-') {
            Some((release, prerelease)) => (release, Some(prerelease)),
            None => (release, None),
        };
        let is_word = |part: &str| !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
        if !prerelease.into_iter().chain([build]).flat_map(|parts| parts.split('.')).all(is_word) {
            return None;
        }
        let numbers = release.strip_prefix('v').unwrap_or(release).split('.').map(|number| number.parse().ok());
        Some(ReleaseNumber { numbers: numbers.collect::<Option<_>>()?, prerelease })
    }

    /// Compares the first `count` numbers. A missing number is 0.
    fn compare_numbers(&self, other: &Self, count: usize) -> Ordering {
        let [a, b] = [self, other].map(|version| version.numbers.iter().chain(std::iter::repeat(&0)).take(count));
        a.cmp(b)
    }

    /// Returns `None` if one prerelease only adds parts to the other, as `rc.1` does to `rc`.
    fn compare_prerelease(&self, other: &Self) -> Option<Ordering> {
        let (Some(a), Some(b)) = (self.prerelease, other.prerelease) else {
            // A release sorts after its prereleases.
            return Some(self.prerelease.is_none().cmp(&other.prerelease.is_none()));
        };
        if a == b {
            return Some(Ordering::Equal);
        }
        let (a, b) = a.split('.').zip(b.split('.')).find(|(a, b)| a != b)?;
        // A number sorts before a word.
        let [a, b] = [a, b].map(|part| part.parse::<u64>().map_err(|_| part));
        Some(a.cmp(&b))
    }
}

#[cfg(test)]
mod tests {
    use super::meets;

    #[test]
    fn only_semver_orders_a_prerelease_against_a_release() {
        assert_eq!(meets("1.11.3", ">= 1.7.0-a", true), Some(true));
        assert_eq!(meets("1.8.0-dev", ">= 1.8.0", true), Some(false));
        assert_eq!(meets("6.1.0-31-amd64", ">= 5.4", true), Some(true));
        assert_eq!(meets("6.1.0-31-amd64", ">= 5.4", false), Some(false));
        assert_eq!(meets("1.3.0-rc.10", "> 1.3.0-rc.9", false), Some(true));
        assert_eq!(meets("latest", "!= 1.0", false), Some(false));
    }
}
