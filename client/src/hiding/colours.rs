//! Removes the escape sequences of a terminal from a text.

/// Removes the sequences that set a colour or move the cursor. One in the middle of a secret would disguise it.
pub fn without_colours(text: &str) -> String {
    // A line in JSON has the sequences escaped, and escaped twice if it quotes other JSON.
    let mut plain = text.replace("\x1b(B", "");
    for opening in ["\x1b[", r"\\u001b[", r"\u001b["] {
        plain = without_sequences(&plain, opening);
    }
    plain
}

/// Removes each sequence that consists of `opening`, its parameters and one letter.
fn without_sequences(text: &str, opening: &str) -> String {
    let mut parts = text.split(opening);
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let command = part.trim_start_matches(|c: char| c.is_ascii_digit() || ";:?".contains(c));
        match command.strip_prefix(|c: char| c.is_ascii_alphabetic()) {
            Some(rest) => plain += rest,
            None => plain.extend([opening, part]),
        }
    }
    plain
}
