//! Reads which acts an answer proves.

use std::collections::BTreeSet;

use crate::support::doctor_json::{Answer, Basis, Cause, Problem, Subject};

/// The claim that the act at an entry is the proven cause of a problem of the subject.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Proof {
    pub subject: Subject,
    pub act: u64,
}

impl Answer {
    pub fn proofs(&self) -> BTreeSet<Proof> {
        let mut proofs = BTreeSet::new();
        for problem in &self.problems {
            for cause in problem.causes().filter(|cause| cause.basis == Basis::Proven) {
                proofs.insert(Proof { subject: problem.subject.clone(), act: cause.index });
            }
        }
        proofs
    }

    /// Returns true if this answer proves the same act, or an operation that was under way at its entry.
    pub fn upholds(&self, proof: &Proof) -> bool {
        let mut causes = self.problems_of(&proof.subject).flat_map(Problem::causes);
        causes.any(|cause| cause.basis == Basis::Proven && includes(cause, proof.act))
    }

    /// Lists the causes of a subject's problems, for the message about a violation.
    pub fn blame(&self, subject: &Subject) -> BTreeSet<String> {
        self.problems_of(subject).flat_map(Problem::causes).map(Cause::to_string).collect()
    }
}

fn includes(cause: &Cause, act: u64) -> bool {
    cause.index == act || cause.operation.as_ref().is_some_and(|all| (all.first.index..=all.last.index).contains(&act))
}
