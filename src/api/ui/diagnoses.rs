//! Runs `doctor` for the moment that a page of the web UI shows.
//!
//! An incident's counts, causes and members depend on the moment, so each question replays the log from its first
//! state, as `doctor --until` does. A single thread does that, so that pages need not wait, and only one replay takes
//! up memory.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::mpsc;
use std::thread;

use hyper::body::Bytes;
use tokio::sync::oneshot;

use super::incidents::PageDiagnosis;
use crate::api::reply::{ApiError, ApiResult};
use crate::cluster::acts::Subject;
use crate::entry::message_type::MessageTypes;
use crate::error::Error;
use crate::query::filter::Filter;
use crate::replay::Replay;
use crate::run::auditor::AuditRequest;
use crate::run::diagnosis::{DiagnosisQuestion, DiagnosisSource, diagnose};
use crate::types::Index;

/// The number of answers that are kept, so that reloading a page or stepping back needs no replay.
const KEPT_ANSWERS: usize = 32;

#[derive(PartialEq)]
pub(super) struct PageQuestion {
    pub index: Index,
    /// The job or node of the page. `None` asks about the whole cluster.
    pub subject: Option<Subject>,
}

struct QueuedQuestion {
    question: PageQuestion,
    answer: oneshot::Sender<Result<Bytes, Error>>,
}

/// Passes the questions of pages to the thread that answers them.
#[derive(Clone)]
pub struct DiagnosisQueue(mpsc::Sender<QueuedQuestion>);

impl DiagnosisQueue {
    /// Starts the thread. `at_base` is a replay that has not run yet, and each question runs a copy of it. `path` is
    /// the path of the evidence in suggested commands.
    pub fn start(at_base: Replay, types: MessageTypes, path: PathBuf) -> Self {
        let (sender, receiver) = mpsc::channel::<QueuedQuestion>();
        let mut worker = DiagnosisWorker { at_base, types, path, recent: VecDeque::new() };
        thread::spawn(move || {
            for QueuedQuestion { question, answer } in receiver {
                // The user has left the page that asked.
                if answer.is_closed() {
                    continue;
                }
                let json = catch_unwind(AssertUnwindSafe(|| worker.answer(question)));
                let _ = answer.send(json.unwrap_or_else(|_| Err(Error::Internal("see the terminal".into()))));
            }
        });
        DiagnosisQueue(sender)
    }

    /// Returns a [`PageDiagnosis`] as JSON.
    pub(super) async fn ask(&self, question: PageQuestion) -> ApiResult<Bytes> {
        let failed = |why: &dyn std::fmt::Display| ApiError::Internal(format!("the diagnosis failed: {why}"));
        let (answer, receiver) = oneshot::channel();
        self.0.send(QueuedQuestion { question, answer }).map_err(|error| failed(&error))?;
        match receiver.await.map_err(|error| failed(&error))? {
            Ok(json) => Ok(json),
            Err(Error::OutOfEvidence(why)) => Err(ApiError::BadRequest(format!("there is no diagnosis: {why}"))),
            Err(error) => Err(failed(&error)),
        }
    }
}

struct DiagnosisWorker {
    at_base: Replay,
    types: MessageTypes,
    path: PathBuf,
    /// The latest questions with their answers, the newest first.
    recent: VecDeque<(PageQuestion, Bytes)>,
}

impl DiagnosisWorker {
    fn answer(&mut self, question: PageQuestion) -> Result<Bytes, Error> {
        if let Some((_, json)) = self.recent.iter().find(|(asked, _)| *asked == question) {
            return Ok(json.clone());
        }
        let json =
            serde_json::to_vec(&self.diagnose(&question)?).map_err(|error| Error::Internal(error.to_string()))?;
        let json = Bytes::from(json);
        self.recent.truncate(KEPT_ANSWERS - 1);
        self.recent.push_front((question, json.clone()));
        Ok(json)
    }

    fn diagnose(&self, question: &PageQuestion) -> Result<PageDiagnosis, Error> {
        let everything = Filter::default();
        let filter = Filter::default();
        if let Some(subject) = &question.subject {
            filter.require_subject(subject.clone())?;
        }
        let mut replay = self.replay_until(question.index)?;
        let request = AuditRequest::new(&everything, &self.types);
        let source = DiagnosisSource::Log { replay: &mut replay, request, companion: None };
        let asked = DiagnosisQuestion { wants_summary: true, ..DiagnosisQuestion::about_problems(&filter, &self.path) };
        let diagnosis = diagnose(source, &asked, ())?;
        Ok(PageDiagnosis::new(&diagnosis, &replay))
    }

    fn replay_until(&self, index: Index) -> Result<Replay, Error> {
        let mut replay = self.at_base.fork();
        let base = replay.base.index();
        // `doctor` refuses such a moment too, because the cluster may never have committed its entries.
        if index < base {
            let text =
                format!("entry {index} is before a gap in the log, and `doctor` starts after it, at entry {base}");
            return Err(Error::OutOfEvidence(text));
        }
        replay.range = (base.next().min(index), index);
        Ok(replay)
    }
}
