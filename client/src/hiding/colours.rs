//! Removes the escape sequences of a terminal from a text.

/// Removes the sequences that set a colour or move the cursor. One in the middle of a secret would disguise it.
pub fn without_colours(text: &str) -> String {
    // A line in JSON has them escaped, and escaped twice if it quotes other JSON.
    let openings = ["\x1b[", r"\\u001b[", r"\u001b["];
    openings.iter().fold(text.replace("\x1b(B", ""), |text, opening| without_sequences(&text, opening))
}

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
