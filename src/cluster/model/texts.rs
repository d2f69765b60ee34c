//! Searches any part of a job for its texts.

use crate::rows::Row;

/// Returns the texts and the keys in these values, at any depth.
pub fn texts_in(mut values: Vec<&Row>) -> Vec<&str> {
    let mut texts = Vec::<&str>::new();
    while let Some(value) = values.pop() {
        match value {
            Row::Text(text) => texts.push(text),
            Row::List(items) => values.extend(items.iter()),
            Row::Object(fields) => {
                for (key, field) in fields {
                    texts.push(key);
                    values.push(field);
                }
            }
            Row::Null | Row::Bool(_) | Row::Number(_) => {}
        }
    }
    texts
}
