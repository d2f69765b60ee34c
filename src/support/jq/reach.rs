//! How much of its input an expression looks at, by its syntax. `find` runs an expression after each entry, and skips
//! those that changed nothing that matters.

use std::collections::BTreeSet;

use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{BinaryOp, Term};
use jaq_core::path::{Opt, Part};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reach {
    /// Each item of the list under this key by itself: `{key: [a, b]}` yields the same as `{key: [a]}` and then
    /// `{key: [b]}`.
    Rows(String),
    Keys(BTreeSet<String>),
    Everything,
}

pub(super) fn of(term: &Term<&str>) -> Reach {
    if let Some([(key, _), (Part::Range(None, None), _), ..]) = start(term)
        && let Some(key) = literal(key)
    {
        return Reach::Rows(key.to_owned());
    }
    let mut keys = BTreeSet::new();
    if looks_at(term, &mut keys) { Reach::Keys(keys) } else { Reach::Everything }
}

/// Whether the expression sees each item of an array by itself.
pub(super) fn streams_rows(term: &Term<&str>) -> bool {
    matches!(start(term), Some([(Part::Range(None, None), _), ..]))
}

type PathStep<'t> = (Part<Term<&'t str>>, Opt);

/// The path that the expression begins with, before a `|` or with an operator and a constant. A computed subscript, `def`,
/// `as`, `,` and the rest see the whole input, so they have none.
fn start<'a, 't>(term: &'a Term<&'t str>) -> Option<&'a [PathStep<'t>]> {
    match term {
        Term::BinOp(left, BinaryOp::Pipe(None), _) => start(left),
        Term::BinOp(left, op, right) if is_plain(op) => match (is_constant(left), is_constant(right)) {
            (false, true) => start(left),
            // `true or …` yields one value without looking at the rows.
            (true, false) if !matches!(op, BinaryOp::And | BinaryOp::Or) => start(right),
            _ => None,
        },
        Term::Neg(inner) => start(inner),
        Term::Path(head, path) if matches!(**head, Term::Id) => {
            path.0.iter().all(|(part, _)| is_literal(part)).then_some(&*path.0)
        }
        _ => None,
    }
}

/// Operators that take one value of each side: not pipes, commas, alternatives or updates.
fn is_plain(op: &BinaryOp<&str>) -> bool {
    matches!(op, BinaryOp::Math(_) | BinaryOp::Cmp(_) | BinaryOp::And | BinaryOp::Or)
}

fn is_constant(term: &Term<&str>) -> bool {
    match term {
        Term::Num(_) => true,
        Term::Str(None, parts) => parts.iter().all(|part| !matches!(part, StrPart::Term(_))),
        Term::Neg(inner) => is_constant(inner),
        Term::Call(name, args) => args.is_empty() && matches!(*name, "null" | "true" | "false"),
        _ => false,
    }
}

/// Adds the keys of the input that a term looks at; false if it looks at more than constant keys.
fn looks_at(term: &Term<&str>, keys: &mut BTreeSet<String>) -> bool {
    match term {
        Term::Num(_) => true,
        Term::Str(_, parts) => parts.iter().all(|part| match part {
            StrPart::Term(term) => looks_at(term, keys),
            _ => true,
        }),
        Term::Arr(inner) => inner.iter().all(|term| looks_at(term, keys)),
        Term::Obj(pairs) => pairs.iter().all(|(key, value)| {
            // A key without a value is the key of the input.
            value.as_ref().is_some_and(|value| looks_at(key, keys) && looks_at(value, keys))
        }),
        Term::Neg(inner) => looks_at(inner, keys),
        // The right side of a pipe sees only what the left side has looked at.
        Term::BinOp(left, BinaryOp::Pipe(None), _) => looks_at(left, keys),
        Term::BinOp(left, op, right) if is_plain(op) || matches!(op, BinaryOp::Comma | BinaryOp::Alt) => {
            looks_at(left, keys) && looks_at(right, keys)
        }
        Term::IfThenElse(cases, otherwise) => {
            // Without an else the input itself comes out.
            cases.iter().all(|(condition, then)| looks_at(condition, keys) && looks_at(then, keys))
                && otherwise.as_ref().is_some_and(|term| looks_at(term, keys))
        }
        Term::Call(name, args) => match (*name, args.as_slice()) {
            ("null" | "true" | "false" | "empty", []) => true,
            ("any" | "all", [source, _]) | ("first" | "last" | "isempty", [source]) => looks_at(source, keys),
            ("limit", [count, source]) => looks_at(count, keys) && looks_at(source, keys),
            _ => false,
        },
        Term::Path(head, path) => {
            let own = match **head {
                Term::Id => {
                    path.0.first().and_then(|(part, _)| literal(part)).map(|key| _ = keys.insert(key.to_owned()))
                }
                _ => looks_at(head, keys).then_some(()),
            };
            own.is_some() && path.0.iter().all(|(part, _)| is_literal(part))
        }
        _ => false,
    }
}

fn is_literal(part: &Part<Term<&str>>) -> bool {
    literal(part).is_some() || matches!(part, Part::Range(None, None) | Part::Index(Term::Num(_)))
}

/// The key of a constant subscript.
fn literal<'t>(part: &Part<Term<&'t str>>) -> Option<&'t str> {
    let Part::Index(Term::Str(None, parts)) = part else { return None };
    let [StrPart::Str(key)] = parts.as_slice() else { return None };
    Some(key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::jq::Program;

    fn reach(code: &str) -> Reach {
        Program::compile(code, |_| {}).unwrap_or_else(|e| panic!("{code}: {e}")).reach
    }

    #[test]
    fn an_expression_over_the_rows_of_one_table_is_told() {
        for code in [
            ".Jobs[] | .Status == \"dead\"",
            ".Jobs[] | select(.Status == \"dead\") | .ID",
            ".Jobs[]",
            ".Jobs[].Status == \"dead\"",
            "0 > .Jobs[].Children.Running",
            ".Jobs[] | . as $job | $job.Status == \"dead\"",
            ".Jobs[].Status == \"dead\" | not",
            "-.Jobs[].Version == -1",
        ] {
            assert_eq!(reach(code), Reach::Rows("Jobs".into()), "{code}");
        }
    }

    #[test]
    fn other_expressions_look_at_the_keys_that_they_name() {
        let keys = |names: &[&str]| Reach::Keys(names.iter().map(|name| (*name).to_owned()).collect());
        assert_eq!(reach("[.Jobs[] | select(.Status == \"dead\")] | length > 2"), keys(&["Jobs"]));
        assert_eq!(reach("(.Jobs | length) < (.Allocs | length)"), keys(&["Allocs", "Jobs"]));
        assert_eq!(reach("any(.Jobs[]; .Status == \"dead\")"), keys(&["Jobs"]));
        assert_eq!(reach(".Jobs[0].Status == \"dead\""), keys(&["Jobs"]));
        assert_eq!(reach("first(.Jobs[]) | .ID"), keys(&["Jobs"]));
        assert_eq!(reach("if .Jobs == [] then .Evals else null end"), keys(&["Evals", "Jobs"]));
    }

    #[test]
    fn what_could_look_anywhere_looks_at_everything() {
        for code in
            [".", "keys", ".[] | length", "..", "{Jobs}", ".Jobs[.Evals | length]", "map_values(length)", "def f: .; f"]
        {
            assert_eq!(reach(code), Reach::Everything, "{code}");
        }
    }
}
