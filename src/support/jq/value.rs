//! Converts between JSON text and the values that jq expressions take and yield.

use jaq_json::{Num, Val};

use crate::entry::json_text;
use crate::error::Error;

/// A JSON value for jq. Decimals and integers of any size keep their digits, and objects keep the order of their keys.
#[derive(Clone, Debug)]
pub struct Value(pub(super) Val);

impl Value {
    /// Parses JSON that raftscope itself has written, so a failure is an internal error.
    pub fn parse(json: &[u8]) -> Result<Self, Error> {
        jaq_json::read::parse_single(json).map(Value).map_err(|e| Error::Internal(format!("a row is not JSON: {e}")))
    }

    pub fn array(values: Vec<Value>) -> Self {
        Value(Val::Arr(values.into_iter().map(|Value(value)| value).collect::<Vec<_>>().into()))
    }

    pub fn object<'k>(pairs: impl IntoIterator<Item = (&'k str, Value)>) -> Self {
        let pairs = pairs.into_iter().map(|(key, Value(value))| (Val::utf8_str(key.to_owned()), value));
        Value(Val::obj(pairs.collect()))
    }

    /// Returns true if jq treats the value as true, which it does for all values but null and false.
    pub fn is_true(&self) -> bool {
        !matches!(self.0, Val::Null | Val::Bool(false))
    }

    /// Returns the bytes of a string, or `None` for any other value.
    pub fn as_text(&self) -> Option<&[u8]> {
        match &self.0 {
            Val::TStr(s) | Val::BStr(s) => Some(s),
            _ => None,
        }
    }

    pub fn write_json(&self, out: &mut Vec<u8>) {
        write_value(&self.0, out);
    }
}

pub(super) fn write_value(value: &Val, out: &mut Vec<u8>) {
    match value {
        Val::Null => out.extend_from_slice(b"null"),
        Val::Bool(b) => out.extend_from_slice(if *b { b"true" } else { b"false" }),
        Val::Num(n) => out.extend_from_slice(format_number(n).as_bytes()),
        Val::TStr(s) | Val::BStr(s) => json_text::string(out, &String::from_utf8_lossy(s)),
        Val::Arr(items) => {
            out.push(b'[');
            for (i, item) in items.iter().enumerate() {
                if i > 0 {
                    out.push(b',');
                }
                write_value(item, out);
            }
            out.push(b']');
        }
        Val::Obj(pairs) => {
            let mut object = json_text::Object::open(out);
            for (key, item) in pairs.iter() {
                write_value(item, object.key(&text_of(key)));
            }
            object.close();
        }
    }
}

/// Formats a number as jq does. A whole float has no fraction, an infinity becomes the largest float, and NaN is null.
fn format_number(n: &Num) -> String {
    const MAX_PLAIN_FLOAT: f64 = 1e17;
    match n {
        Num::Float(x) if x.is_nan() => "null".into(),
        Num::Float(x) if x.is_infinite() => format!("{:e}", f64::MAX.copysign(*x)),
        Num::Float(x) if x.fract() == 0.0 && x.abs() < MAX_PLAIN_FLOAT => format!("{x:.0}"),
        Num::Dec(text) => without_leading_zeros(text),
        other => other.to_string(),
    }
}

/// jaq keeps a decimal as it was typed, which may begin with zeros that JSON does not allow.
fn without_leading_zeros(text: &str) -> String {
    let (sign, digits) = match text.strip_prefix('-') {
        Some(digits) => ("-", digits),
        None => ("", text),
    };
    let significant = digits.trim_start_matches('0');
    let zero = if significant.starts_with(|c: char| c.is_ascii_digit()) { "" } else { "0" };
    format!("{sign}{zero}{significant}")
}

/// Removes the plus signs that jaq keeps before decimals. JSON does not allow them, and jaq panics when it negates such
/// a number.
pub(super) fn without_plus_signs(value: Val) -> Val {
    match value {
        Val::Num(Num::Dec(text)) => {
            let digits = text.strip_prefix('+').map(|digits| digits.to_owned().into());
            Val::Num(Num::Dec(digits.unwrap_or(text)))
        }
        Val::Arr(items) => Val::Arr(items.iter().cloned().map(without_plus_signs).collect::<Vec<_>>().into()),
        Val::Obj(pairs) => Val::obj(
            pairs
                .iter()
                .map(|(key, item)| (without_plus_signs(key.clone()), without_plus_signs(item.clone())))
                .collect(),
        ),
        other => other,
    }
}

/// Returns the text of a string, or the JSON of any other value.
pub(super) fn text_of(value: &Val) -> String {
    let mut text = Vec::new();
    match value {
        Val::TStr(s) | Val::BStr(s) => text.extend_from_slice(s),
        other => write_value(other, &mut text),
    }
    String::from_utf8_lossy(&text).into_owned()
}
