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
use compile_error::{load_error, undefined};
pub use patch::Expression;
pub use reach::Reach;
#[doc(hidden)]
pub use stack::limit_stack;
pub use value::Value;
use value::{text_of, unsigned, write_value};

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

/// What jaq runs on: its JSON values, and [`Data`].
struct Jaq;

struct Data {
    lut: Lut<Jaq>,
    /// Prints a line of `debug` and `stderr`.
    say: Box<dyn Fn(&str)>,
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

/// jaq's functions, without `env`, with `debug` and `stderr` going to [`Data::say`], and a `fromjson` that ends after an
/// error, where jaq's repeats it for ever.
fn functions() -> impl Iterator<Item = native::Fun<Jaq>> {
    let kept = |fun: &native::Fun<Jaq>| !matches!(fun.0, "env" | "debug_empty" | "stderr_empty" | "fromjson");
    let debug: jaq_core::RunPtr<Jaq> = |(cx, value)| {
        let mut text = b"[\"DEBUG:\",".to_vec();
        write_value(&value, &mut text);
        text.push(b']');
        (cx.data().say)(&String::from_utf8_lossy(&text));
        Box::new(std::iter::empty())
    };
    let stderr: jaq_core::RunPtr<Jaq> = |(cx, value)| {
        (cx.data().say)(&text_of(&value));
        Box::new(std::iter::empty())
    };
    let fromjson: jaq_core::RunPtr<Jaq> = |(_, value)| {
        let (Val::TStr(text) | Val::BStr(text)) = &value else {
            return Box::new(std::iter::once(Err(jaq_core::Error::typ(value, "string").into())));
        };
        let fail = |error| jaq_core::Error::str(format_args!("cannot parse {value} as JSON: {error}")).into();
        let mut failed = false;
        let parsed = jaq_json::read::parse_many(text).map(|parsed| parsed.map(unsigned).map_err(fail));
        let parsed = parsed.take_while(|value| !std::mem::replace(&mut failed, value.is_err()));
        Box::new(parsed.collect::<Vec<_>>().into_iter())
    };
    let ours: [native::Filter<jaq_core::RunPtr<Jaq>>; 3] = [
        ("debug_empty", native::v(0), debug),
        ("stderr_empty", native::v(0), stderr),
        ("fromjson", native::v(0), fromjson),
    ];
    let theirs = jaq_core::funs().chain(jaq_std::funs()).chain(jaq_json::funs()).filter(kept);
    theirs.chain(ours.into_iter().map(|fun| native::run::<Jaq>(fun)))
}

/// jaq's definitions and ours. Parsing them takes most of the time of a compilation, so that is done once.
fn definitions() -> impl Iterator<Item = load::parse::Def<&'static str>> {
    static PARSED: OnceLock<Vec<load::parse::Def<&'static str>>> = OnceLock::new();
    let parsed = PARSED.get_or_init(|| {
        let ours = load::parse(PRELUDE, |p| p.defs()).unwrap_or_default();
        jaq_core::defs().chain(jaq_std::defs()).chain(jaq_json::defs()).chain(ours).collect()
    });
    parsed.iter().cloned()
}

pub struct Program {
    entry: compile::TermId,
    data: Data,
    code: String,
    /// Whether the expression yields the same on `[row]` for each row as on the array of all rows: it begins with
    /// `.[]`, alone or before the first `|`.
    pub streams_rows: bool,
    pub reach: Reach,
}

impl fmt::Debug for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Program").field("streams_rows", &self.streams_rows).finish_non_exhaustive()
    }
}

impl Program {
    /// `say` prints a line of `debug`, `stderr` and `halt_error`.
    pub fn compile(code: &str, say: impl Fn(&str) + 'static) -> Result<Self, CompileError> {
        Self::compile_boxed(code, Box::new(say))
    }

    /// Not generic, so that jaq's compiler and library are built only once.
    fn compile_boxed(code: &str, say: Box<dyn Fn(&str)>) -> Result<Self, CompileError> {
        let arena = Arena::default();
        let modules = Loader::new(definitions())
            .load(&arena, File { code, path: () })
            .map_err(|errors| load_error(code, errors))?;
        load::import(&modules, |_| Err(String::new())).map_err(|errors| load_error(code, errors))?;
        let filter = jaq_core::Compiler::default()
            .with_funs(functions())
            .compile(modules)
            .map_err(|errors| undefined(code, errors))?;
        let term = load::parse(code, |p| p.term());
        let streams_rows = term.as_ref().is_some_and(reach::streams_rows);
        let reach = term.as_ref().map_or(Reach::Everything, reach::of);
        Ok(Program {
            entry: filter.id,
            data: Data { lut: filter.lut, say },
            code: code.to_owned(),
            streams_rows,
            reach,
        })
    }

    /// Whether the expression has this word in it, as a key or in a string.
    pub fn mentions(&self, word: &str) -> bool {
        self.code.split(|c: char| !c.is_alphanumeric()).any(|other| other == word)
    }

    /// Gives each output to `sink`. Fails with [`Error::Jq`] or [`Error::Halt`] only after the outputs before it.
    pub fn run(&self, input: Value, mut sink: impl FnMut(&Value) -> Result<(), Error>) -> Result<(), Error> {
        stack::guarded(|| self.run_into(input, &mut sink))
    }

    /// Not generic, so that jaq's interpreter is built only once.
    fn run_into(&self, input: Value, sink: &mut dyn FnMut(&Value) -> Result<(), Error>) -> Result<(), Error> {
        let cx = Ctx::<Jaq>::new(&self.data, Vars::new([]));
        for output in self.entry.run((cx, input.0)) {
            let value = output.map_err(failure)?;
            sink(&Value(value))?;
        }
        Ok(())
    }
}

fn failure(exception: jaq_core::Exn<'_, Val>) -> Error {
    const SHOWN: usize = 300;
    match exception.get_err() {
        Ok(error) => {
            let text = text_of(&error.into_val());
            Error::Jq(cut(&text, SHOWN).into_owned())
        }
        Err(other) => match other.get_halt() {
            Ok(code) => Error::Halt(code),
            Err(_) => Error::Internal("the jq expression ended in an unknown way".into()),
        },
    }
}

#[cfg(test)]
mod tests;
