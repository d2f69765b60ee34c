//! Why an expression does not compile, and where.

use std::collections::BTreeSet;

use jaq_core::{compile, load};

use super::{definitions, functions};
use crate::types::suggest;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}column {column}: {detail}", .line.map(|line| format!("line {line}, ")).unwrap_or_default())]
pub struct CompileError {
    /// From 1; only if the expression has several lines.
    pub line: Option<usize>,
    /// In characters, from 1.
    pub column: usize,
    pub detail: String,
}

impl CompileError {
    /// `at` is a slice of `code`, or anything else for its end.
    fn at(code: &str, at: &str, detail: String) -> Self {
        let start = code.as_ptr() as usize;
        let offset = (at.as_ptr() as usize).checked_sub(start).filter(|o| *o <= code.len()).unwrap_or(code.len());
        let before = code.get(..offset).unwrap_or(code);
        let column = before.rsplit('\n').next().unwrap_or("").chars().count() + 1;
        let line = code.contains('\n').then(|| before.matches('\n').count() + 1);
        CompileError { line, column, detail }
    }
}

pub(super) fn load_error(code: &str, errors: load::Errors<&str, ()>) -> CompileError {
    let found = |at: &str| match at.chars().next() {
        Some(c) if at.len() > 24 => format!("what begins with `{c}`"),
        Some(_) => format!("`{at}`"),
        None => "the end".to_owned(),
    };
    let first = errors.into_iter().find_map(|(_, error)| match error {
        load::Error::Lex(errors) => errors.into_iter().next().map(|(expected, at)| {
            let next = at.chars().next().map_or("the end".to_owned(), |c| format!("`{c}`"));
            (at, format!("expected a {}, found {next}", expected.as_str()))
        }),
        load::Error::Parse(errors) => errors.into_iter().next().map(|(expected, at)| {
            let wanted = match expected {
                load::parse::Expect::Just(s) => format!("`{s}`"),
                load::parse::Expect::Nothing => "an operator or the end".to_owned(),
                other => format!("a {}", other.as_str()),
            };
            (at, format!("expected {wanted}, found {}", found(at)))
        }),
        load::Error::Io(errors) => {
            let first = errors.into_iter().next();
            first.map(|(path, _)| (path, "modules and data files cannot be loaded here".to_owned()))
        }
    });
    let (at, detail) = first.unwrap_or(("", "this is not a jq expression".into()));
    CompileError::at(code, at, detail)
}

pub(super) fn undefined(code: &str, errors: compile::Errors<&str, ()>) -> CompileError {
    let Some((name, what)) = errors.into_iter().flat_map(|(_, errors)| errors).next() else {
        return CompileError::at(code, "", "this is not a jq expression".into());
    };
    let detail = match what {
        compile::Undefined::Filter(_) if matches!(name, "env" | "input" | "inputs" | "input_filename") => {
            format!("there is no `{name}` here: the expression sees only what would be printed")
        }
        compile::Undefined::Filter(arity) => {
            let known = known_filters();
            let arities: Vec<_> = known.iter().filter(|(n, _)| *n == name).map(|(_, a)| a.to_string()).collect();
            if arities.is_empty() {
                format!("there is no filter `{name}`{}", suggest::hint(name, known.iter().map(|(n, _)| *n)))
            } else {
                format!("`{name}` takes {} argument(s), not {arity}", arities.join(" or "))
            }
        }
        compile::Undefined::Var if name == "$ENV" => "there is no `$ENV` here".to_owned(),
        other => format!("there is no {} `{name}`", other.as_str()),
    };
    CompileError::at(code, name, detail)
}

/// Name and number of arguments of every filter, without the internal ones.
fn known_filters() -> BTreeSet<(&'static str, usize)> {
    let defs = definitions().map(|def| (def.name, def.args.len())).collect::<Vec<_>>();
    let funs = functions().map(|(name, args, _)| (name, args.len())).collect::<Vec<_>>();
    let internal = |name: &str| name.ends_with("_empty") || name.ends_with('_') || name.starts_with('!');
    defs.into_iter().chain(funs).filter(|(name, _)| !internal(name)).collect()
}
