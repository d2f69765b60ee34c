//! Applies a jq expression to the body of an entry, so that a replay can show what an altered log would have done.

use super::{CompileError, Program, Value};
use crate::error::Error;
use crate::replay::whatif::Patch;

/// A compiled jq expression that alters the bodies of entries. It runs twice: on the stored body for its result, and on
/// the redacted body for its messages.
#[derive(Debug)]
pub struct Expression {
    code: String,
    /// Runs on the stored body. Its messages are discarded, because they could reveal secrets.
    for_result: Program,
    /// Runs on the redacted body. Only its messages are used.
    for_messages: Program,
}

impl Expression {
    /// Compiles `code`. `log` gets the lines that `debug` and `stderr` print for a redacted body.
    pub fn compile(code: &str, log: impl Fn(&str) + 'static) -> Result<Self, CompileError> {
        let for_result = Program::compile(code, |_| {})?;
        let for_messages = Program::compile(code, log)?;
        Ok(Expression { code: code.to_owned(), for_result, for_messages })
    }
}

impl Patch for Expression {
    fn code(&self) -> &str {
        &self.code
    }

    fn apply(&self, body: &[u8], redacted_body: &[u8]) -> Result<Vec<u8>, String> {
        let redacted_result = single_output(&self.for_messages, redacted_body);
        // The error for the stored body could quote a secret, so the error for the redacted body is reported instead.
        single_output(&self.for_result, body).map_err(|_| match redacted_result {
            Err(error) => error,
            Ok(_) => "the expression fails on a value that is hidden".to_owned(),
        })
    }
}

/// Runs the program on a JSON text, and returns its output as JSON. Fails unless there is exactly one output.
fn single_output(program: &Program, json: &[u8]) -> Result<Vec<u8>, String> {
    let mut outputs = 0_u64;
    let mut out = Vec::new();
    let input = Value::parse(json).map_err(|error| error.to_string())?;
    let result = program.run(input, |value| {
        outputs += 1;
        out.clear();
        value.write_json(&mut out);
        Ok(())
    });
    match (result, outputs) {
        (Err(Error::Jq(error)), _) => Err(format!("the expression fails: {error}")),
        (Err(error), _) => Err(error.to_string()),
        (Ok(()), 1) => Ok(out),
        (Ok(()), n) => Err(format!("the expression yields {n} values; it has to yield one body")),
    }
}
