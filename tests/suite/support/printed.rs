//! Compares printed text without regard to its padding and its line breaks.

pub fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
pub fn assert_has(text: &str, sentences: &str) {
    assert!(one_line(text).contains(sentences), "{sentences:?} is not in\n{text}");
}

/// Returns the rows of a table, from the column with the heading `first` up to the one with the heading `end`.
#[track_caller]
pub fn columns(table: &str, first: &str, end: &str) -> Vec<String> {
    let [start, end] = [first, end].map(|heading| table.find(heading).unwrap_or_else(|| panic!("{heading}: {table}")));
    let rows = table.lines().skip(1).map(|row| row.chars().take(end).skip(start).collect::<String>());
    rows.map(|cells| one_line(&cells)).collect()
}
