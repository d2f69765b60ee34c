//! Collects the secrets of a job, so that they can be hidden where the message of a client or a task quotes them.

use super::cache::Cache;
use crate::entry::redact::{
    CredentialVariables, RecordSecrets, Redactor, Secrecy, SecretCollector, secret_part_of_command,
};
use crate::fsm::row::Origin;
use crate::rows::{Bodies, Row, canonical};

#[derive(Clone)]
pub(crate) struct JobSecrets(RecordSecrets);

impl JobSecrets {
    pub fn of(job: &Row) -> Self {
        let mut secrets = SecretCollector::default();
        collect_quotable(job, Secrecy::ROW, &mut secrets);
        JobSecrets(secrets.finish())
    }

    /// Returns a redactor for one text. Its markers are numbered from 1.
    pub fn redactor(&self) -> Redactor {
        let mut redactor = Redactor::hiding();
        redactor.enter_record(self.0.clone());
        redactor
    }
}

/// Keeps the secrets of recent jobs, because finding them takes far longer than hiding them in a message.
#[derive(Default)]
pub(crate) struct JobSecretsCache(Cache<SearchedJob, Option<JobSecrets>, 1024>);

#[derive(PartialEq, Eq, Hash)]
struct SearchedJob {
    origin: Origin,
    /// The number of known variables is part of the key, because a variable that is learned later can show that another
    /// text of the job is secret.
    known_variables: usize,
}

impl JobSecretsCache {
    /// Returns `None` if the job cannot be read.
    pub fn get(&self, job: Origin, variables: &CredentialVariables, bodies: &dyn Bodies) -> Option<JobSecrets> {
        self.0.get(SearchedJob { origin: job, known_variables: variables.count() }, || {
            Some(JobSecrets::of(&variables.attach(canonical::job_of(job, None, bodies).ok()?)))
        })
    }
}

/// Collects each line of each secret, since an error about a template quotes a line.
fn collect_quotable(value: &Row, secrecy: Secrecy, secrets: &mut SecretCollector) {
    match value {
        Row::Text(text) => {
            for line in text.lines() {
                secrets.add_with_parts(secrecy, line.trim());
            }
        }
        Row::List(items) => {
            for item in items {
                collect_quotable(item, secrecy.item(), secrets);
            }
        }
        Row::Object(fields) => {
            for (key, field) in fields.iter().filter(|(_, field)| !field.is_empty() && field.as_int().is_none()) {
                let (secrecy, _) = secrecy.value(key.as_bytes());
                match field.as_text() {
                    Some(command) if key == "command" && !command.contains('\n') => {
                        secrets.add(secrecy, secret_part_of_command(command).as_bytes());
                    }
                    _ => collect_quotable(field, secrecy, secrets),
                }
            }
        }
        Row::Null | Row::Bool(_) | Row::Number(_) => {}
    }
}
