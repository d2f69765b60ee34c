//! jq expressions that alter a log.

use super::{CompileError, Program, Value};
use crate::error::Error;
use crate::replay::whatif::Patch;

/// A compiled jq expression. It reads bodies as they are stored, but its messages are about redacted ones.
#[derive(Debug)]
pub struct Expression {
    code: String,
    /// Runs on the stored body. Its messages are discarded, because they could reveal secrets.
    mute: Program,
    /// Runs on what may be shown.
    heard: Program,
}

impl Expression {
    /// Compiles `code`. What `debug` and `stderr` say of a body without its secrets goes to `say`.
    pub fn compile(code: &str, say: impl Fn(&str) + 'static) -> Result<Self, CompileError> {
        let mute = Program::compile(code, |_| {})?;
        let heard = Program::compile(code, say)?;
        Ok(Expression { code: code.to_owned(), mute, heard })
    }
}

impl Patch for Expression {
    fn code(&self) -> &str {
        &self.code
    }

    fn apply(&self, body: &[u8], hidden: &[u8]) -> Result<Vec<u8>, String> {
        let shown = one_output(&self.heard, hidden);
        one_output(&self.mute, body).map_err(|_| match shown {
            Err(error) => error,
            Ok(_) => "the expression fails on a value that is hidden".to_owned(),
        })
    }
}

/// The one value that the program yields for a JSON text, as JSON.
fn one_output(program: &Program, json: &[u8]) -> Result<Vec<u8>, String> {
    let mut outputs = 0_u64;
    let mut out = Vec::new();
    let input = Value::parse(json).map_err(|error| error.to_string())?;
    let ran = program.run(input, |value| {
        outputs += 1;
        out.clear();
        value.write_json(&mut out);
        Ok(())
    });
    match (ran, outputs) {
        (Err(Error::Jq(error)), _) => Err(format!("the expression fails: {error}")),
        (Err(error), _) => Err(error.to_string()),
        (Ok(()), 1) => Ok(out),
        (Ok(()), n) => Err(format!("the expression yields {n} values; it has to yield one body")),
    }
}
