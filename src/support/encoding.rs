//! Reads text files in the encodings in which shells redirect a command's output.

/// Decodes UTF-8 with or without a byte order mark, or UTF-16 with one, as Windows PowerShell writes it.
///
/// The text has no byte order mark, and keeps its line endings. Returns `None` if the bytes are not valid text.
pub fn decode_text(bytes: &[u8]) -> Option<String> {
    match bytes {
        [0xff, 0xfe, rest @ ..] => decode_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => decode_utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => String::from_utf8(rest.to_vec()).ok(),
    }
}

fn decode_utf16(bytes: &[u8], to_unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (pairs, odd_byte) = bytes.as_chunks();
    if !odd_byte.is_empty() {
        return None;
    }
    char::decode_utf16(pairs.iter().copied().map(to_unit)).map(Result::ok).collect()
}
