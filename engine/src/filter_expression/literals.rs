//! Reads the strings, numbers and booleans of a filter, which have the syntax of Go (<https://go.dev/ref/spec>).

use std::str::Chars;

/// Reads a string up to and including its closing quote. The opening quote has already been read.
pub(super) fn string(chars: &mut Chars<'_>) -> Option<String> {
    let mut bytes = Vec::new();
    loop {
        match chars.next()? {
            '"' => return String::from_utf8(bytes).ok(),
            '\\' => bytes.extend(escape(chars)?),
            plain => bytes.extend(plain.encode_utf8(&mut [0; 4]).bytes()),
        }
    }
}

/// Reads what follows a backslash. Hexadecimal and octal escapes stand for bytes, and not for characters.
fn escape(chars: &mut Chars<'_>) -> Option<Vec<u8>> {
    let character = match chars.next()? {
        'a' => '\x07',
        'b' => '\x08',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        same @ ('\\' | '"') => same,
        'u' => char::from_u32(digits(chars, 4, 16)?)?,
        'U' => char::from_u32(digits(chars, 8, 16)?)?,
        'x' => return Some(vec![digits(chars, 2, 16)?.try_into().ok()?]),
        // An octal escape has three digits.
        first => return Some(vec![(first.to_digit(8)? * 64 + digits(chars, 2, 8)?).try_into().ok()?]),
    };
    Some(character.to_string().into_bytes())
}

/// Reads a number that has exactly `count` digits.
fn digits(chars: &mut Chars<'_>, count: usize, radix: u32) -> Option<u32> {
    let mut number = 0;
    for _ in 0..count {
        number = number * radix + chars.next()?.to_digit(radix)?;
    }
    Some(number)
}

pub(super) fn integer(text: &str) -> Option<i128> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text).replace('_', "").to_ascii_lowercase();
    let magnitude = match unsigned.split_at_checked(2) {
        Some(("0x", digits)) => u64::from_str_radix(digits, 16),
        Some(("0o", digits)) => u64::from_str_radix(digits, 8),
        Some(("0b", digits)) => u64::from_str_radix(digits, 2),
        _ if unsigned.starts_with('0') => u64::from_str_radix(&unsigned, 8),
        _ => unsigned.parse(),
    };
    let magnitude = i128::from(magnitude.ok()?);
    Some(if text.starts_with('-') { -magnitude } else { magnitude })
}

pub(super) fn boolean(text: &str) -> Option<bool> {
    match text {
        "1" | "t" | "T" | "true" | "True" | "TRUE" => Some(true),
        "0" | "f" | "F" | "false" | "False" | "FALSE" => Some(false),
        _ => None,
    }
}
