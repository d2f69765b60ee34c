//! Finds the fields that differ between two versions of a row.

use super::row::Row;
use crate::entry::redact::Secrecy;

/// One change to a field, in the style of JSON Patch (RFC 6902). Applying the changes in order to the old row gives the
/// new row.
#[derive(Clone, Debug, PartialEq)]
pub struct FieldChange<'v> {
    /// The field as a JSON pointer into the row: `/TaskGroups/0/Count`.
    pub path: String,
    pub secrecy: Secrecy,
    pub before: Option<&'v Row>,
    pub after: Option<&'v Row>,
}

/// Lists up to this length are searched for equal items, which takes quadratic time. Longer lists are compared by
/// position.
const MAX_ALIGNED_ITEMS: usize = 300;

/// Returns the changes that turn the row `before` into the row `after`.
pub fn changes<'v>(before: &'v Row, after: &'v Row, secrecy: Secrecy) -> Vec<FieldChange<'v>> {
    let mut differ = Differ { path: String::new(), changes: Vec::new() };
    differ.objects(before, after, secrecy);
    differ.changes
}

/// Appends a key to a JSON pointer, with the escapes of RFC 6901.
pub fn push_key(path: &mut String, key: &str) {
    path.push('/');
    path.push_str(&key.replace('~', "~0").replace('/', "~1"));
}

struct Differ<'v> {
    /// The JSON pointer to the values that are being compared.
    path: String,
    changes: Vec<FieldChange<'v>>,
}

impl<'v> Differ<'v> {
    fn objects(&mut self, before: &'v Row, after: &'v Row, secrecy: Secrecy) {
        for (key, old, new) in before.beside(after) {
            let (field_secrecy, _form) = secrecy.value(key.as_bytes());
            self.values(key, old, new, field_secrecy);
        }
    }

    /// Compares the values of one field or one list item. `None` means that this side lacks the value.
    fn values(&mut self, key: &str, before: Option<&'v Row>, after: Option<&'v Row>, secrecy: Secrecy) {
        if before == after {
            return;
        }
        let length = self.path.len();
        push_key(&mut self.path, key);
        match (before, after) {
            (Some(old @ Row::Object(_)), Some(new @ Row::Object(_))) => self.objects(old, new, secrecy),
            (Some(Row::List(old)), Some(Row::List(new))) => self.lists(old, new, secrecy.item()),
            _ => self.changes.push(FieldChange { path: self.path.clone(), secrecy, before, after }),
        }
        self.path.truncate(length);
    }

    /// Lists the removed items from last to first, then the added items from first to last, and then the changed items.
    /// In that order, each index is correct at the time when its change is applied.
    fn lists(&mut self, before: &'v [Row], after: &'v [Row], secrecy: Secrecy) {
        let Alignment { pairs, removed, added } = align(before, after);
        for index in removed.into_iter().rev() {
            self.values(&index.to_string(), before.get(index), None, secrecy);
        }
        for index in added {
            self.values(&index.to_string(), None, after.get(index), secrecy);
        }
        for (old, new) in pairs {
            self.values(&new.to_string(), before.get(old), after.get(new), secrecy);
        }
    }
}

/// Says how the items of an old and a new list correspond. It omits the items that were matched as equal.
#[derive(Default)]
struct Alignment {
    /// The old and the new position of each item that may have changed.
    pairs: Vec<(usize, usize)>,
    /// The positions in the old list of the items that have no counterpart.
    removed: Vec<usize>,
    /// The positions in the new list of the items that have no counterpart.
    added: Vec<usize>,
}

/// Matches the equal items of two lists first. The items between two such matches are then paired in order, and any
/// surplus counts as removed or added.
fn align(before: &[Row], after: &[Row]) -> Alignment {
    let is_short = before.len().max(after.len()) <= MAX_ALIGNED_ITEMS;
    let matches = if is_short { equal_items(before, after) } else { Vec::new() };
    let mut alignment = Alignment::default();
    let mut old_start = 0;
    let mut new_start = 0;
    // The ends of the lists act as one more match, so that the items after the last real match are handled too.
    for (old_end, new_end) in matches.into_iter().chain([(before.len(), after.len())]) {
        let paired = (old_end - old_start).min(new_end - new_start);
        alignment.pairs.extend((0..paired).map(|i| (old_start + i, new_start + i)));
        alignment.removed.extend(old_start + paired..old_end);
        alignment.added.extend(new_start + paired..new_end);
        old_start = old_end + 1;
        new_start = new_end + 1;
    }
    alignment
}

/// Finds the longest common subsequence of two lists, and returns the old and the new position of each of its items.
fn equal_items(before: &[Row], after: &[Row]) -> Vec<(usize, usize)> {
    let width = after.len() + 1;
    // `lengths[i * width + j]` is the length of the longest common subsequence of `before[i..]` and `after[j..]`.
    let mut lengths = vec![0_u16; (before.len() + 1) * width];
    let at = |lengths: &[u16], i: usize, j: usize| lengths.get(i * width + j).copied().unwrap_or(0);
    for (i, old) in before.iter().enumerate().rev() {
        for (j, new) in after.iter().enumerate().rev() {
            let longest = if old == new {
                at(&lengths, i + 1, j + 1) + 1
            } else {
                at(&lengths, i + 1, j).max(at(&lengths, i, j + 1))
            };
            if let Some(length) = lengths.get_mut(i * width + j) {
                *length = longest;
            }
        }
    }
    // Walk through both lists from the start, and always skip the item that leaves the longer subsequence.
    let mut i = 0;
    let mut j = 0;
    let mut pairs = Vec::new();
    while let (Some(old), Some(new)) = (before.get(i), after.get(j)) {
        if old == new {
            pairs.push((i, j));
            i += 1;
            j += 1;
        } else if at(&lengths, i + 1, j) >= at(&lengths, i, j + 1) {
            i += 1;
        } else {
            j += 1;
        }
    }
    pairs
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::json;

    fn describe_changes(before: Row, after: Row) -> Vec<String> {
        let text = |value: Option<&Row>| value.map_or("-".into(), |value| serde_json::json!(value).to_string());
        let changes = changes(&before, &after, Secrecy::ROW);
        changes.iter().map(|c| format!("{} {} {}", c.path, text(c.before), text(c.after))).collect()
    }

    #[test]
    fn fields_are_replaced_removed_and_added() {
        let before = json!({"same": 1, "a/b~": "x", "gone": null});
        let after = json!({"same": 1, "a/b~": "y", "new": true});
        assert_eq!(describe_changes(before, after), [r#"/a~1b~0 "x" "y""#, "/gone null -", "/new - true"]);
    }

    #[test]
    fn a_large_map_is_not_compared_in_quadratic_time() {
        let map = |value: i64| Row::object((0..100_000).map(|key| (key.to_string(), value)));
        assert_eq!(changes(&map(1), &map(2), Secrecy::ROW).len(), 100_000);
    }

    #[test]
    fn equal_list_items_are_matched_after_a_shift() {
        let lists = |before: &[i64], after: &[i64]| describe_changes(json!({"l": before}), json!({"l": after}));
        assert_eq!(lists(&[1, 2, 3], &[2, 3, 4]), ["/l/0 1 -", "/l/2 - 4"]);
        assert_eq!(lists(&[1, 2, 3], &[1, 9, 3, 4]), ["/l/3 - 4", "/l/1 2 9"]);
        assert_eq!(lists(&[1, 2, 3, 4], &[3]), ["/l/3 4 -", "/l/1 2 -", "/l/0 1 -"]);
        assert_eq!(lists(&[], &[1, 2]), ["/l/0 - 1", "/l/1 - 2"]);
    }
}
