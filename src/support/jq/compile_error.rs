//! Turns the errors of jaq's parser and compiler into messages with a position in the expression.

use std::collections::BTreeSet;

use jaq_core::{compile, load};

use super::{definitions, functions};
use crate::types::suggest;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}column {column}: {detail}", .line.map(|line| format!("line {line}, ")).unwrap_or_default())]
pub struct CompileError {
    /// The line, counted from 1. It is `None` if the expression has only one line.
    pub line: Option<usize>,
    /// The column, counted in characters from 1.
    pub column: usize,
    pub detail: String,
}

impl CompileError {
    /// Creates an error at the start of `part`, which is normally a slice of `code`. If `part` is any other string, the
    /// error is at the end of `code`.
    fn at(code: &str, part: &str, detail: String) -> Self {
        let offset = match (part.as_ptr() as usize).checked_sub(code.as_ptr() as usize) {
            Some(offset) if offset <= code.len() => offset,
            _ => code.len(),
        };
        let before = code.get(..offset).unwrap_or(code);
        let column = before.rsplit('\n').next().unwrap_or("").chars().count() + 1;
        let line = code.contains('\n').then(|| before.matches('\n').count() + 1);
        CompileError { line, column, detail }
    }
}

/// Describes the first error that jaq found while it parsed `code`.
pub(super) fn load_error(code: &str, errors: load::Errors<&str, ()>) -> CompileError {
    let first = errors.into_iter().find_map(|(_, error)| first_load_error(code, error));
    first.unwrap_or_else(|| CompileError::at(code, "", "this is not a jq expression".into()))
}

fn first_load_error(code: &str, error: load::Error<&str>) -> Option<CompileError> {
    match error {
        load::Error::Lex(errors) => {
            let (expected, rest) = errors.into_iter().next()?;
            let next = rest.chars().next().map_or("the end".to_owned(), |c| format!("`{c}`"));
            Some(CompileError::at(code, rest, format!("expected a {}, found {next}", expected.as_str())))
        }
        load::Error::Parse(errors) => {
            let (expected, token) = errors.into_iter().next()?;
            let wanted = match expected {
                load::parse::Expect::Just(text) => format!("`{text}`"),
                load::parse::Expect::Nothing => "an operator or the end".to_owned(),
                other => format!("a {}", other.as_str()),
            };
            Some(CompileError::at(code, token, format!("expected {wanted}, found {}", describe_token(token))))
        }
        load::Error::Io(errors) => {
            let (path, _) = errors.into_iter().next()?;
            Some(CompileError::at(code, path, "modules and data files cannot be loaded here".to_owned()))
        }
    }
}

fn describe_token(token: &str) -> String {
    const MAX_QUOTED_BYTES: usize = 24;
    match token.chars().next() {
        Some(c) if token.len() > MAX_QUOTED_BYTES => format!("what begins with `{c}`"),
        Some(_) => format!("`{token}`"),
        None => "the end".to_owned(),
    }
}

/// Describes the first name in `code` that jaq's compiler could not resolve.
pub(super) fn undefined_name_error(code: &str, errors: compile::Errors<&str, ()>) -> CompileError {
    let Some((name, kind)) = errors.into_iter().flat_map(|(_, errors)| errors).next() else {
        return CompileError::at(code, "", "this is not a jq expression".into());
    };
    let detail = match kind {
        compile::Undefined::Filter(_) if matches!(name, "env" | "input" | "inputs" | "input_filename") => {
            format!("there is no `{name}` here: the expression sees only what would be printed")
        }
        compile::Undefined::Filter(arity) => describe_undefined_filter(name, arity),
        compile::Undefined::Var if name == "$ENV" => "there is no `$ENV` here".to_owned(),
        other => format!("there is no {} `{name}`", other.as_str()),
    };
    CompileError::at(code, name, detail)
}

/// Says that a filter does not exist, or that it takes a different number of arguments.
fn describe_undefined_filter(name: &str, arity: usize) -> String {
    let filters = public_filters();
    let same_name = filters.iter().filter(|(filter, _)| *filter == name);
    let arities: Vec<_> = same_name.map(|(_, arity)| arity.to_string()).collect();
    if arities.is_empty() {
        format!("there is no filter `{name}`{}", suggest::hint(name, filters.iter().map(|(filter, _)| *filter)))
    } else {
        format!("`{name}` takes {} argument(s), not {arity}", arities.join(" or "))
    }
}

/// Returns the name and the number of arguments of every filter, except for the internal ones.
fn public_filters() -> BTreeSet<(&'static str, usize)> {
    let defined = definitions().map(|def| (def.name, def.args.len())).collect::<Vec<_>>();
    let native = functions().map(|(name, args, _)| (name, args.len())).collect::<Vec<_>>();
    let is_internal = |name: &str| name.ends_with("_empty") || name.ends_with('_') || name.starts_with('!');
    defined.into_iter().chain(native).filter(|(name, _)| !is_internal(name)).collect()
}
