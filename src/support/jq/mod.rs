//! Runs jq expressions on raftscope's JSON, using the jaq library.
//!
//! An expression has no access to the environment, to files or to further inputs. It sees only values whose secrets are
//! already hidden. The exception is an expression that alters a log (`patch.rs`): it reads the stored bodies, but its
//! messages come from the redacted ones.
//!
//! This module also adds what jaq lacks. It supplies some of jq's own definitions and prints numbers as jq does.
//! `compile_error.rs` reports errors with a column and a suggestion, and `reach.rs` works out which parts of its input
//! an expression reads. `stack.rs` limits the depth of recursion.

use std::fmt;
use std::sync::OnceLock;

use jaq_core::data::HasLut;
use jaq_core::load::{self, Arena, File, Loader};
use jaq_core::{Ctx, DataT, Lut, Vars, compile, native};
use jaq_json::Val;

use crate::error::Error;
use crate::types::text::cut;

mod compile_error;
mod patch;
mod reach;
mod stack;
mod value;

pub use compile_error::CompileError;
use compile_error::{load_error, undefined_name_error};
pub use patch::Expression;
pub use reach::Reach;
#[doc(hidden)]
pub use stack::limit_stack;
pub use value::Value;
use value::{text_of, without_plus_signs, write_value};

/// jq's own definitions that jaq's library lacks.
const PRELUDE: &str = r#"
def @csv: [.[] | if . == null then "" elif isstring then "\"" + gsub("\""; "\"\"") + "\""
  elif isarray or isobject then error("\(type) is not valid in a csv row") else tostring end] | join(",");
def @tsv: [.[] | if . == null then "" elif isstring then gsub("\\\\"; "\\\\") | gsub("\t"; "\\t") | gsub("\n"; "\\n") | gsub("\r"; "\\r")
  elif isarray or isobject then error("\(type) is not valid in a tsv row") else tostring end] | join("\t");
def IN(s): any(s == .; .);
def IN(src; s): any(src == s; .);
def INDEX(stream; f): reduce stream as $row ({}; .[$row | f | tostring] = $row);
def INDEX(f): INDEX(.[]; f);
def toarray: if isarray then . else [.] end;
def leaf_paths: paths(scalars);
def ascii: [.] | implode;
def date: todate;
"#;

/// Tells jaq the types of the values and of the shared [`Data`] that expressions run with.
struct Jaq;

struct Data {
    /// The lookup table of the compiled terms.
    lut: Lut<Jaq>,
    /// Prints one line of output from `debug` or `stderr`.
    log: Box<dyn Fn(&str)>,
}

impl DataT for Jaq {
    type V<'a> = Val;
    type Data<'a> = &'a Data;
}

impl<'a> HasLut<'a, Jaq> for &'a Data {
    fn lut(&self) -> &'a Lut<Jaq> {
        stack::check();
        &self.lut
    }
}

/// Returns jaq's native functions, with three changes. `env` is removed. `debug` and `stderr` print through
/// [`Data::log`]. `fromjson` stops after an error, whereas jaq's version repeats the error forever.
fn functions() -> impl Iterator<Item = native::Fun<Jaq>> {
    let is_kept = |(name, ..): &native::Fun<Jaq>| !matches!(*name, "env" | "debug_empty" | "stderr_empty" | "fromjson");
    let debug: jaq_core::RunPtr<Jaq> = |(context, value)| {
        let mut text = b"[\"DEBUG:\",".to_vec();
        write_value(&value, &mut text);
        text.push(b']');
        (context.data().log)(&String::from_utf8_lossy(&text));
        Box::new(std::iter::empty())
    };
    let stderr: jaq_core::RunPtr<Jaq> = |(context, value)| {
        (context.data().log)(&text_of(&value));
        Box::new(std::iter::empty())
    };
    let fromjson: jaq_core::RunPtr<Jaq> = |(_, value)| {
        let (Val::TStr(text) | Val::BStr(text)) = &value else {
            return Box::new(std::iter::once(Err(jaq_core::Error::typ(value, "string").into())));
        };
        let fail = |error| jaq_core::Error::str(format_args!("cannot parse {value} as JSON: {error}")).into();
        let mut results = Vec::new();
        for parsed in jaq_json::read::parse_many(text) {
            let is_error = parsed.is_err();
            results.push(parsed.map(without_plus_signs).map_err(fail));
            if is_error {
                break;
            }
        }
        Box::new(results.into_iter())
    };
    let replacements: [native::Filter<jaq_core::RunPtr<Jaq>>; 3] = [
        ("debug_empty", native::v(0), debug),
        ("stderr_empty", native::v(0), stderr),
        ("fromjson", native::v(0), fromjson),
    ];
    let builtins = jaq_core::funs().chain(jaq_std::funs()).chain(jaq_json::funs()).filter(is_kept);
    builtins.chain(replacements.into_iter().map(|fun| native::run::<Jaq>(fun)))
}

/// Returns jaq's definitions and those of [`PRELUDE`]. They are parsed only once, because that takes most of the time
/// of a compilation.
fn definitions() -> impl Iterator<Item = load::parse::Def<&'static str>> {
    static PARSED: OnceLock<Vec<load::parse::Def<&'static str>>> = OnceLock::new();
    let parsed = PARSED.get_or_init(|| {
        let prelude = load::parse(PRELUDE, |p| p.defs()).unwrap_or_default();
        jaq_core::defs().chain(jaq_std::defs()).chain(jaq_json::defs()).chain(prelude).collect()
    });
    parsed.iter().cloned()
}

/// A compiled jq expression.
pub struct Program {
    entry: compile::TermId,
    data: Data,
    code: String,
    /// True if the rows can be passed one at a time, each as `[row]`, with the same result as for the array of all
    /// rows. That holds if the expression is `.[]`, or begins with `.[]` before its first `|`.
    pub streams_rows: bool,
    /// The parts of its input that the expression reads.
    pub reach: Reach,
}

impl fmt::Debug for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Program").field("streams_rows", &self.streams_rows).finish_non_exhaustive()
    }
}

impl Program {
    /// Compiles `code`. The program calls `log` with each line that `debug`, `stderr` or `halt_error` prints.
    pub fn compile(code: &str, log: impl Fn(&str) + 'static) -> Result<Self, CompileError> {
        Self::compile_boxed(code, Box::new(log))
    }

    /// This function is not generic, so that jaq's compiler and library are built only once.
    fn compile_boxed(code: &str, log: Box<dyn Fn(&str)>) -> Result<Self, CompileError> {
        let arena = Arena::default();
        let modules = Loader::new(definitions())
            .load(&arena, File { code, path: () })
            .map_err(|errors| load_error(code, errors))?;
        load::import(&modules, |_| Err(String::new())).map_err(|errors| load_error(code, errors))?;
        let filter = jaq_core::Compiler::default()
            .with_funs(functions())
            .compile(modules)
            .map_err(|errors| undefined_name_error(code, errors))?;
        let term = load::parse(code, |p| p.term());
        let streams_rows = term.as_ref().is_some_and(reach::streams_rows);
        let reach = term.as_ref().map_or(Reach::Everything, reach::of);
        Ok(Program {
            entry: filter.id,
            data: Data { lut: filter.lut, log },
            code: code.to_owned(),
            streams_rows,
            reach,
        })
    }

    /// Returns true if the source code contains this word, for example as a key or in a string.
    pub fn mentions(&self, word: &str) -> bool {
        self.code.split(|c: char| !c.is_alphanumeric()).any(|code_word| code_word == word)
    }

    /// Passes each output to `sink`. If the expression fails with [`Error::Jq`] or [`Error::Halt`], the outputs before
    /// the failure have already been passed.
    pub fn run(&self, input: Value, mut sink: impl FnMut(&Value) -> Result<(), Error>) -> Result<(), Error> {
        stack::guarded(|| self.run_into(input, &mut sink))
    }

    /// This function is not generic, so that jaq's interpreter is built only once.
    fn run_into(&self, input: Value, sink: &mut dyn FnMut(&Value) -> Result<(), Error>) -> Result<(), Error> {
        let context = Ctx::<Jaq>::new(&self.data, Vars::new([]));
        for output in self.entry.run((context, input.0)) {
            let value = output.map_err(exception_to_error)?;
            sink(&Value(value))?;
        }
        Ok(())
    }
}

fn exception_to_error(exception: jaq_core::Exn<'_, Val>) -> Error {
    const MAX_MESSAGE_LENGTH: usize = 300;
    match exception.get_err() {
        Ok(error) => {
            let text = text_of(&error.into_val());
            Error::Jq(cut(&text, MAX_MESSAGE_LENGTH).into_owned())
        }
        Err(other) => match other.get_halt() {
            Ok(code) => Error::Halt(code),
            Err(_) => Error::Internal("the jq expression ended in an unknown way".into()),
        },
    }
}

#[cfg(test)]
mod tests;
