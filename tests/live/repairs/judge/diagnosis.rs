//! Saves a log or a backup, and asks `doctor` for its repairs.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::results::Repair;
use super::situation::Source;
use crate::agent::stdout_of;
use crate::doctor_json::Answer;
use crate::fleet::server::Server;
use crate::seeds::judged_program;

pub struct Diagnosis {
    /// The name of the log or backup.
    pub evidence: String,
    pub repairs: Vec<Repair>,
}

impl Diagnosis {
    /// Leaves the evidence and the answer in `dir`, with `second` in their names.
    pub fn make(server: &Server, source: Source, dir: &Path, second: u32) -> Self {
        // The log's time advances only with its entries.
        server.configure("var/clock", &json!({"Items": {"second": second.to_string()}}));
        let evidence = save(server, source, dir, second);
        let path = dir.join(&evidence);
        let output = Command::new(judged_program()).args(["doctor", "--json"]).arg(&path).output().unwrap();
        assert!(matches!(output.status.code(), Some(0 | 1)), "{evidence}: {}", String::from_utf8_lossy(&output.stderr));
        fs::write(path.with_extension("json"), &output.stdout).unwrap();
        let answer: Answer = serde_json::from_slice(&output.stdout).unwrap();
        let mut repairs = Vec::new();
        for problem in answer.problems {
            let Some(printed) = problem.repair else { continue };
            let repair = Repair { object: problem.subject.object, kind: printed.kind, command: printed.command };
            if !repairs.contains(&repair) {
                repairs.push(repair);
            }
        }
        Diagnosis { evidence, repairs }
    }
}

fn save(server: &Server, source: Source, dir: &Path, second: u32) -> String {
    match source {
        Source::Log => {
            let name = format!("log-{second:03}");
            server.copy_log(&dir.join(&name));
            name
        }
        Source::Backup => {
            let name = format!("backup-{second:03}.snap");
            stdout_of(server.shell(&format!("nomad operator snapshot save {name}")).current_dir(dir));
            name
        }
    }
}
