//! Words the note about *disputed* entries, on whose effect two copies of the log disagreed.

use crate::types::Index;

/// A sentence names at most this many entries.
const MOST_NAMED: usize = 5;

/// Returns `None` if no entry is disputed.
pub(super) fn clause(entries: &[Index]) -> Option<String> {
    let (first, later) = entries.split_first()?;
    let mut list = format!("{} {first}", if later.is_empty() { "entry" } else { "entries" });
    for entry in later.iter().take(MOST_NAMED - 1) {
        list += &format!(", {entry}");
    }
    if entries.len() > MOST_NAMED {
        list += &format!(" and {} more", entries.len() - MOST_NAMED);
    }
    Some(format!(
        "two copies of the log disagreed on {list}; the ledger follows the copy that was added later, which may be the \
         damaged one"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clause_names_five_entries_and_counts_the_others() {
        for (last, list) in [(1, "entry 1"), (5, "entries 1, 2, 3, 4, 5"), (7, "entries 1, 2, 3, 4, 5 and 2 more")] {
            let clause = clause(&(1..=last).map(Index).collect::<Vec<_>>()).unwrap();
            assert!(clause.starts_with(&format!("two copies of the log disagreed on {list};")), "{clause}");
        }
    }
}
