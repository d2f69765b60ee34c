//! JSON values between rows and expressions.

use jaq_json::{Num, Val};

use crate::entry::json_text;
use crate::error::Error;

/// Integers of any size and decimals keep their digits, objects the order of their keys.
#[derive(Clone, Debug)]
pub struct Value(pub(super) Val);

impl Value {
    /// For JSON of our own.
    pub fn parse(json: &[u8]) -> Result<Self, Error> {
        jaq_json::read::parse_single(json).map(Value).map_err(|e| Error::Internal(format!("a row is not JSON: {e}")))
    }

    pub fn array(values: Vec<Value>) -> Self {
        Value(Val::Arr(values.into_iter().map(|v| v.0).collect::<Vec<_>>().into()))
    }

    pub fn object<'k>(pairs: impl IntoIterator<Item = (&'k str, Value)>) -> Self {
        let pairs = pairs.into_iter().map(|(key, value)| (Val::utf8_str(key.to_owned()), value.0));
        Value(Val::obj(pairs.collect()))
    }

    /// Neither null nor false.
    pub fn is_true(&self) -> bool {
        !matches!(self.0, Val::Null | Val::Bool(false))
    }

    /// The bytes of a string.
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
        Val::Num(n) => out.extend_from_slice(number(n).as_bytes()),
        Val::TStr(s) | Val::BStr(s) => json_text::string(out, &String::from_utf8_lossy(s)),
        Val::Arr(items) => {
            out.push(b'[');
            for (i, item) in items.iter().enumerate() {
                out.extend_from_slice(if i > 0 { b"," } else { b"" });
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

/// A number as jq prints it: whole floats without a fraction, no infinities, not-a-number as null.
fn number(n: &Num) -> String {
    const EXACT: f64 = 1e17;
    match n {
        Num::Float(x) if x.is_nan() => "null".into(),
        Num::Float(x) if x.is_infinite() => format!("{:e}", f64::MAX.copysign(*x)),
        Num::Float(x) if x.fract() == 0.0 && x.abs() < EXACT => format!("{x:.0}"),
        Num::Dec(text) => decimal(text),
        other => other.to_string(),
    }
}

/// jaq keeps a decimal as it was typed, which may begin with zeros that JSON does not allow.
fn decimal(text: &str) -> String {
    let (sign, digits) = text.strip_prefix('-').map_or(("", text), |digits| ("-", digits));
    let kept = digits.trim_start_matches('0');
    let zero = if kept.starts_with(|c: char| c.is_ascii_digit()) { "" } else { "0" };
    format!("{sign}{zero}{kept}")
}

/// Removes the plus signs that jaq keeps before decimals: JSON has none, and jaq panics on the negative of one.
pub(super) fn unsigned(value: Val) -> Val {
    match value {
        Val::Num(Num::Dec(text)) => {
            let digits = text.strip_prefix('+').map(|digits| digits.to_owned().into());
            Val::Num(Num::Dec(digits.unwrap_or(text)))
        }
        Val::Arr(items) => Val::Arr(items.iter().cloned().map(unsigned).collect::<Vec<_>>().into()),
        Val::Obj(pairs) => {
            Val::obj(pairs.iter().map(|(key, item)| (unsigned(key.clone()), unsigned(item.clone()))).collect())
        }
        other => other,
    }
}

/// A string as it is, anything else as JSON.
pub(super) fn text_of(value: &Val) -> String {
    let mut text = Vec::new();
    match value {
        Val::TStr(s) | Val::BStr(s) => text.extend_from_slice(s),
        other => write_value(other, &mut text),
    }
    String::from_utf8_lossy(&text).into_owned()
}
