//! Reads a *receipt*: a file with Nomad's answer to the submission of a job, which identifies the deploy to wait for.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use serde::Deserialize;

use crate::doctor::SubmissionReceipt;
use crate::error::Error;
use crate::fsm::id::Id;
use crate::support::encoding::decode_text;
use crate::types::Index;

const MAX_BYTES: u64 = 1 << 20;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct RegisterAnswer {
    job_modify_index: u64,
    eval_create_index: u64,
}

pub(super) fn read(path: &Path) -> Result<SubmissionReceipt, Error> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(MAX_BYTES).read_to_end(&mut bytes));
    read.map_err(|error| Error::Usage(format!("cannot read {}: {error}", path.display())))?;
    // The receipt itself is ASCII, so a warning beside it may be in any code page.
    let text = decode_text(&bytes).unwrap_or_else(|| String::from_utf8_lossy(&bytes).into_owned());
    parse(&text).ok_or_else(|| {
        Error::Usage(format!(
            "{} does not show one successful submission; give Nomad's answer to `POST /v1/jobs`, or an output of \
             `nomad job run -detach` that has an evaluation ID",
            path.display()
        ))
    })
}

fn parse(text: &str) -> Option<SubmissionReceipt> {
    if let Ok(answer) = serde_json::from_str::<RegisterAnswer>(text) {
        return Some(SubmissionReceipt::Indexes {
            job: Index(answer.job_modify_index),
            eval: Index(answer.eval_create_index),
        });
    }
    match text.lines().filter_map(|line| line.strip_prefix("Evaluation ID: ")).collect::<Vec<_>>()[..] {
        [id] => Some(SubmissionReceipt::Eval(Id::new(id.trim()))),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_result_of_one_submission_is_a_receipt() {
        let answer = r#"{"EvalCreateIndex":112,"Index":112,"JobModifyIndex":78,"Warnings":""}"#;
        assert_eq!(parse(answer), Some(SubmissionReceipt::Indexes { job: Index(78), eval: Index(112) }));
        let id = "088c8dbf-a717-15fa-2bbf-e6eb5c5828a3";
        let printed = format!("Job registration successful\r\nEvaluation ID: {id}\r\n");
        assert_eq!(parse(&printed), Some(SubmissionReceipt::Eval(Id::new(id))));
        for other in ["", "Permission denied", r#"{"ID":"pay","JobModifyIndex":78}"#, &printed.repeat(2)] {
            assert_eq!(parse(other), None, "{other}");
        }
    }
}
