//! Works out from an expression's syntax which parts of its input it reads, which we call its *reach*.
//!
//! `raftscope find` runs an expression after each entry. With the reach, it can skip the entries that changed nothing
//! that the expression reads.

use std::collections::BTreeSet;

use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{BinaryOp, Term};
use jaq_core::path::{Opt, Part};

/// The parts of its input that an expression reads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reach {
    /// The expression reads each item of the list under this key separately. So `{key: [a, b]}` yields the same as
    /// `{key: [a]}` followed by `{key: [b]}`.
    Rows(String),
    /// The expression reads only these keys.
    Keys(BTreeSet<String>),
    /// The expression may read anything.
    Everything,
}

pub(super) fn of(term: &Term<&str>) -> Reach {
    // This matches a path that begins with `.key[]`.
    if let Some([(key, _), (Part::Range(None, None), _), ..]) = leading_path(term)
        && let Some(key) = constant_key(key)
    {
        return Reach::Rows(key.to_owned());
    }
    let mut keys = BTreeSet::new();
    if collect_keys(term, &mut keys) { Reach::Keys(keys) } else { Reach::Everything }
}

/// Returns true if the expression begins with `.[]`, and so sees each item of an array separately.
pub(super) fn streams_rows(term: &Term<&str>) -> bool {
    matches!(leading_path(term), Some([(Part::Range(None, None), _), ..]))
}

type PathStep<'t> = (Part<Term<&'t str>>, Opt);

/// Returns the constant path through which the expression reads all its input. The path may be followed by a `|`, or be
/// combined with a constant by an operator. Other constructs, such as a computed subscript, `def`, `as` and `,`, can
/// see the whole input, so the result for them is `None`.
fn leading_path<'a, 't>(term: &'a Term<&'t str>) -> Option<&'a [PathStep<'t>]> {
    match term {
        Term::BinOp(left, BinaryOp::Pipe(None), _) => leading_path(left),
        Term::BinOp(left, op, right) if is_value_operator(op) => match (is_constant(left), is_constant(right)) {
            (false, true) => leading_path(left),
            // `true or …` yields one value without looking at the rows.
            (true, false) if !matches!(op, BinaryOp::And | BinaryOp::Or) => leading_path(right),
            _ => None,
        },
        Term::Neg(inner) => leading_path(inner),
        Term::Path(head, path) if matches!(**head, Term::Id) => {
            let steps = &*path.0;
            steps.iter().all(|(part, _)| is_constant_step(part)).then_some(steps)
        }
        _ => None,
    }
}

/// Returns true for an operator that combines one value from each side. Pipes, commas, `//` and updates do not.
fn is_value_operator(op: &BinaryOp<&str>) -> bool {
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

/// Adds the keys of the input that a term reads to `keys`. Returns false if the term may read more than constant keys.
fn collect_keys(term: &Term<&str>, keys: &mut BTreeSet<String>) -> bool {
    match term {
        Term::Num(_) => true,
        Term::Str(_, parts) => parts.iter().all(|part| match part {
            StrPart::Term(term) => collect_keys(term, keys),
            _ => true,
        }),
        Term::Arr(inner) => inner.iter().all(|term| collect_keys(term, keys)),
        Term::Obj(pairs) => pairs.iter().all(|(key, value)| {
            // A key without a value, as in `{Jobs}`, takes its value from the input.
            value.as_ref().is_some_and(|value| collect_keys(key, keys) && collect_keys(value, keys))
        }),
        Term::Neg(inner) => collect_keys(inner, keys),
        // The right side of a pipe sees only what the left side has looked at.
        Term::BinOp(left, BinaryOp::Pipe(None), _) => collect_keys(left, keys),
        Term::BinOp(left, op, right) if is_value_operator(op) || matches!(op, BinaryOp::Comma | BinaryOp::Alt) => {
            collect_keys(left, keys) && collect_keys(right, keys)
        }
        Term::IfThenElse(cases, otherwise) => {
            // Without an `else`, the term can yield its whole input.
            cases.iter().all(|(condition, then)| collect_keys(condition, keys) && collect_keys(then, keys))
                && otherwise.as_ref().is_some_and(|term| collect_keys(term, keys))
        }
        Term::Call(name, args) => match (*name, args.as_slice()) {
            ("null" | "true" | "false" | "empty", []) => true,
            ("any" | "all", [source, _]) | ("first" | "last" | "isempty", [source]) => collect_keys(source, keys),
            ("limit", [count, source]) => collect_keys(count, keys) && collect_keys(source, keys),
            _ => false,
        },
        Term::Path(head, path) => {
            let steps = &path.0;
            if matches!(**head, Term::Id) {
                let Some(key) = steps.first().and_then(|(part, _)| constant_key(part)) else { return false };
                keys.insert(key.to_owned());
            } else if !collect_keys(head, keys) {
                return false;
            }
            steps.iter().all(|(part, _)| is_constant_step(part))
        }
        _ => false,
    }
}

/// Returns true for a step of a path such as `.key`, `[]` or `[0]`.
fn is_constant_step(part: &Part<Term<&str>>) -> bool {
    constant_key(part).is_some() || matches!(part, Part::Range(None, None) | Part::Index(Term::Num(_)))
}

/// Returns the key of a step such as `.key` or `["key"]`.
fn constant_key<'t>(part: &Part<Term<&'t str>>) -> Option<&'t str> {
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
    fn an_expression_over_the_rows_of_one_table_is_recognized() {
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
    fn an_expression_that_could_read_anything_reaches_everything() {
        for code in
            [".", "keys", ".[] | length", "..", "{Jobs}", ".Jobs[.Evals | length]", "map_values(length)", "def f: .; f"]
        {
            assert_eq!(reach(code), Reach::Everything, "{code}");
        }
    }
}
