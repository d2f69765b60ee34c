//! The operators `version` and `semver`, for versions without a prerelease part.

use std::cmp::Ordering;

/// Whether a version meets all of `bounds`, such as `>= 1.2, < 2`. `None` if only Nomad can judge them.
pub(super) fn meets(version: &str, bounds: &str, is_semver: bool) -> Option<bool> {
    let version = numbers(version)?;
    let mut meets_all = true;
    for bound in bounds.split(',').map(str::trim) {
        let (operator, bound) = bound.split_at(bound.find(|c| !"<>=!~".contains(c))?);
        let bound = numbers(bound.trim_start())?;
        let order = compare(&version, &bound, version.len().max(bound.len()));
        meets_all &= match operator {
            "" | "=" => order.is_eq(),
            "!=" => order.is_ne(),
            // Only the last number of the bound may grow.
            "~>" if !is_semver => order.is_ge() && compare(&version, &bound, bound.len() - 1).is_eq(),
            _ => super::satisfies(order, operator)?,
        };
    }
    Some(meets_all)
}

/// Compares the first `count` numbers. A missing number is 0.
fn compare(a: &[i64], b: &[i64], count: usize) -> Ordering {
    let [a, b] = [a, b].map(|numbers| numbers.iter().chain(std::iter::repeat(&0)).take(count));
    a.cmp(b)
}

/// The numbers of a version such as `1.2`, `v1.2.3` or `1.2.3+ent`. There is at least one.
fn numbers(text: &str) -> Option<Vec<i64>> {
    let (release, build) = text.split_once('+').unwrap_or((text, "0"));
    let is_word = |part: &str| !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    if release.contains('-') || !build.split('.').all(is_word) {
        return None;
    }
    release.strip_prefix('v').unwrap_or(release).split('.').map(|number| number.parse().ok()).collect()
}
