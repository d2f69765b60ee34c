//! What changed between two forms of a row, field by field.

use super::row::Row;
use crate::entry::redact::Secrecy;

/// One change, as JSON Patch (RFC 6902) has it. Applied one after the other to the old row, they make the new one.
#[derive(Clone, Debug, PartialEq)]
pub struct FieldChange<'v> {
    /// The field as a JSON pointer into the row: `/TaskGroups/0/Count`.
    pub path: String,
    pub secrecy: Secrecy,
    pub before: Option<&'v Row>,
    pub after: Option<&'v Row>,
}

/// The longest lists that are compared item by item with each other; longer ones are compared by position.
const ALIGNED: usize = 300;

/// The changes from `before` to `after`, two forms of a row.
pub fn changes<'v>(before: &'v Row, after: &'v Row, secrecy: Secrecy) -> Vec<FieldChange<'v>> {
    let mut delta = Delta { path: String::new(), found: Vec::new() };
    delta.objects(before, after, secrecy);
    delta.found
}

pub fn push_key(path: &mut String, key: &str) {
    path.push('/');
    path.push_str(&key.replace('~', "~0").replace('/', "~1"));
}

struct Delta<'v> {
    path: String,
    found: Vec<FieldChange<'v>>,
}

impl<'v> Delta<'v> {
    fn objects(&mut self, before: &'v Row, after: &'v Row, secrecy: Secrecy) {
        for (key, old, new) in before.beside(after) {
            self.values(key, old, new, secrecy.value(key.as_bytes()).0);
        }
    }

    /// Compares what is under a key or at an index.
    fn values(&mut self, key: &str, before: Option<&'v Row>, after: Option<&'v Row>, secrecy: Secrecy) {
        if before == after {
            return;
        }
        let length = self.path.len();
        push_key(&mut self.path, key);
        match (before, after) {
            (Some(old @ Row::Object(_)), Some(new @ Row::Object(_))) => self.objects(old, new, secrecy),
            (Some(Row::List(old)), Some(Row::List(new))) => self.lists(old, new, secrecy.item()),
            _ => self.found.push(FieldChange { path: self.path.clone(), secrecy, before, after }),
        }
        self.path.truncate(length);
    }

    /// Removes from the end, then adds from the front, then changes: so each index is right when its turn comes.
    fn lists(&mut self, before: &'v [Row], after: &'v [Row], secrecy: Secrecy) {
        let Aligned { pairs, removed, added } = align(before, after);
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

/// Which items of two lists belong together: pairs of positions, and the positions that are left on both sides.
#[derive(Default)]
struct Aligned {
    pairs: Vec<(usize, usize)>,
    removed: Vec<usize>,
    added: Vec<usize>,
}

/// Equal items belong together, and between them those at the same position.
fn align(before: &[Row], after: &[Row]) -> Aligned {
    let mut aligned = Aligned::default();
    let mut from = (0, 0);
    let equal = if before.len().max(after.len()) <= ALIGNED { equal_items(before, after) } else { Vec::new() };
    for (old, new) in equal.into_iter().chain([(before.len(), after.len())]) {
        let both = (old - from.0).min(new - from.1);
        aligned.pairs.extend((0..both).map(|i| (from.0 + i, from.1 + i)));
        aligned.removed.extend(from.0 + both..old);
        aligned.added.extend(from.1 + both..new);
        from = (old + 1, new + 1);
    }
    aligned
}

/// The longest common subsequence, as pairs of positions in order.
fn equal_items(before: &[Row], after: &[Row]) -> Vec<(usize, usize)> {
    let width = after.len() + 1;
    // lengths[i * width + j]: of the longest common subsequence of before[i..] and after[j..].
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

    fn told(before: Row, after: Row) -> Vec<String> {
        let text = |value: Option<&Row>| value.map_or("-".into(), |value| serde_json::json!(value).to_string());
        let changes = changes(&before, &after, Secrecy::ROW);
        changes.iter().map(|c| format!("{} {} {}", c.path, text(c.before), text(c.after))).collect()
    }

    #[test]
    fn fields_are_replaced_removed_and_added() {
        let before = json!({"same": 1, "a/b~": "x", "gone": null});
        let after = json!({"same": 1, "a/b~": "y", "new": true});
        assert_eq!(told(before, after), [r#"/a~1b~0 "x" "y""#, "/gone null -", "/new - true"]);
    }

    #[test]
    fn a_map_of_a_hundred_thousand_keys_takes_no_minutes() {
        let map = |value: i64| Row::object((0..100_000).map(|key| (key.to_string(), value)));
        assert_eq!(changes(&map(1), &map(2), Secrecy::ROW).len(), 100_000);
    }

    #[test]
    fn a_ring_that_moves_on_loses_one_and_gains_one() {
        let lists = |before: &[i64], after: &[i64]| told(json!({"l": before}), json!({"l": after}));
        assert_eq!(lists(&[1, 2, 3], &[2, 3, 4]), ["/l/0 1 -", "/l/2 - 4"]);
        assert_eq!(lists(&[1, 2, 3], &[1, 9, 3, 4]), ["/l/3 - 4", "/l/1 2 9"]);
        assert_eq!(lists(&[1, 2, 3, 4], &[3]), ["/l/3 4 -", "/l/1 2 -", "/l/0 1 -"]);
        assert_eq!(lists(&[], &[1, 2]), ["/l/0 - 1", "/l/1 - 2"]);
    }
}
