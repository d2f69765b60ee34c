//! Names do not matter: if jobs, keys, images and meta values are renamed, only the names in the answer change. Nor
//! does the answer change if the tasks and the health checks of all jobs have the same names.

use std::collections::{BTreeMap, BTreeSet};

use super::support::copy::LogCopy;
use super::support::diagnosis::command;
use super::support::recording::{Recording, recordings};
use super::support::renaming::{Renaming, Vocabulary};
use super::support::same_names::with_same_names;
use crate::laws::support::selection::Effort;
use crate::laws::support::tally::{Rule, Tally, try_law};
use crate::support::doctor_json::{Answer, Cause, Problem, Subject};

const SAME_DIAGNOSIS: Rule = Rule { text: "an object has the same diagnosis after a renaming", minimum: 100 };

/// Each of these words means something in an error of Nomad, Docker, Vault or Consul.
const WORDS: [&str; 6] = ["timeout", "claims", "vault", "unauthorized", "collision", "forbidden-403"];

/// The values of a problem that contain no name, one in each line.
fn facts(problem: &Problem, answer: &Answer) -> Vec<String> {
    let incident = answer.problems.iter().filter(|other| other.incident() == problem.incident());
    let mut facts = vec![
        format!("{:?}, outage {}", problem.severity, problem.outage),
        format!("outside the log {:?}", problem.outside_log),
        format!("repair {:?}", problem.repair.as_ref().map(|repair| &repair.kind)),
        format!("incident of {}", incident.count()),
    ];
    for (number, stage) in problem.symptoms().enumerate() {
        let until = stage.until.map(|until| until.index);
        facts.push(format!("stage {number} is {} from {} until {until:?}", stage.check, stage.since));
        facts.push(format!("stage {number} has cause {:?}", stage.cause.as_ref().map(Cause::to_string)));
    }
    facts.iter().map(|fact| format!("{} at {}: {fact}", problem.lead.check, problem.lead.since.index)).collect()
}

#[derive(Default)]
struct Diagnoses {
    original: BTreeSet<String>,
    renamed: BTreeSet<String>,
}

fn compare(recording: &Recording, control: &Answer, renaming: &Renaming, copy: &LogCopy, tally: &mut Tally) {
    let mut by_subject = BTreeMap::<Subject, Diagnoses>::new();
    for problem in &control.problems {
        let subject = Subject {
            object_kind: problem.subject.object_kind.clone(),
            namespace: problem.subject.namespace.as_ref().map(|namespace| renaming.text(namespace)),
            object: renaming.text(&problem.subject.object),
        };
        by_subject.entry(subject).or_default().original.extend(facts(problem, control));
    }
    let answer = copy.diagnose(None);
    for problem in &answer.problems {
        by_subject.entry(problem.subject.clone()).or_default().renamed.extend(facts(problem, &answer));
    }
    for (subject, Diagnoses { original, renamed }) in by_subject {
        tally.check(SAME_DIAGNOSIS, original == renamed, || {
            let mut lines = vec![format!("{}: {subject}", recording.name)];
            lines.extend(original.difference(&renamed).map(|fact| format!("- {fact}")));
            lines.extend(renamed.difference(&original).map(|fact| format!("+ {fact}")));
            lines.extend([command(&recording.path, None), copy.command()]);
            lines.join("\n")
        });
    }
}

fn check(recording: &Recording, tally: &mut Tally) {
    let log = recording.read();
    let vocabulary = Vocabulary::of(&log);
    // A copy lacks the list of servers that a snapshot comes with, so it is compared with another copy.
    let control = LogCopy::write(recording, "unpacked", log.clone()).diagnose(None);
    let alike = LogCopy::write(recording, "same-names", with_same_names(&log));
    compare(recording, &control, &Renaming::default(), &alike, tally);
    let rounds = if Effort::of_run() == Effort::Everything { WORDS.len() } else { 2 };
    let mut dice = recording.dice();
    for word in WORDS.iter().cycle().skip(dice.below(WORDS.len() as u64) as usize).take(rounds) {
        let Some(renaming) = vocabulary.renaming(word, &mut dice) else { continue };
        let copy = LogCopy::write(recording, &format!("named-{word}"), renaming.log(&log));
        compare(recording, &control, &renaming, &copy, tally);
    }
}

#[test]
#[ignore = "slow"]
fn names_do_not_matter() {
    try_law(&[SAME_DIAGNOSIS], &recordings(Effort::of_run(), |_| true), check);
}
