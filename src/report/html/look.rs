//! The colours and signs of problems.

use maud::{Markup, html};

use crate::doctor::{Problem, ProblemSeverity};

/// How a problem is drawn. The sign repeats what the colour says.
pub struct ProblemLook {
    pub class: &'static str,
    pub sign: &'static str,
    pub name: &'static str,
}

impl ProblemLook {
    pub fn sign(&self) -> Markup {
        html! { span.sign.(self.class) role="img" aria-label=(self.name) { (self.sign) } }
    }
}

pub const ERROR: ProblemLook = ProblemLook { class: "is-error", sign: "✗", name: "error" };
pub const WARNING: ProblemLook = ProblemLook { class: "is-warning", sign: "!", name: "warning" };
pub const ENDED: ProblemLook = ProblemLook { class: "is-resolved", sign: "–", name: "ended" };

pub fn look(problem: &Problem) -> ProblemLook {
    look_of(problem.open, problem.severity)
}

pub fn look_of(is_open: bool, severity: ProblemSeverity) -> ProblemLook {
    if !is_open {
        return ENDED;
    }
    match severity {
        ProblemSeverity::Error => ERROR,
        ProblemSeverity::Warning => WARNING,
    }
}
