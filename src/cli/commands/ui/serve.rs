//! Replays the log while Nomad's files are fetched, and then serves the pages.

use std::thread;

use raftscope::api::ui::{
    DiagnosisQueue, MomentRange, NomadProgram, PendingMarks, SavedStates, UiFiles, UiSite, UiSubject,
};
use raftscope::api::{ApiPort, ReadApi};
use raftscope::entry::redact::Redactor;
use raftscope::error::Error;
use raftscope::replay::range::Range;
use raftscope::run::replaying;

use super::UiCommand;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::verdict::Verdict;
use crate::cli::args::source::{EvidenceSource, ReplayRequest, partial};
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;
use crate::cli::print;

impl UiCommand {
    pub(super) fn serve(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Exit, CommandError> {
        let program = NomadProgram::find()?;
        let number = self.port.unwrap_or_default();
        let failed = |error| Error::Room(format!("cannot listen on 127.0.0.1:{number}: {error}").into());
        let port = ApiPort::bind(number).map_err(failed)?;
        let files = thread::spawn(|| UiFiles::start(program));
        let subject = self.subject(source, reporter);
        let files = files.join().map_err(|_| CommandError::internal("see the message above"))?;
        let (subject, marks) = subject?;
        let site = UiSite::new(subject, marks, files?, &port)?;
        // Warnings usually wait for the end of a command, but this one runs until it is interrupted.
        reporter.release();
        reporter.note("open this URL, and keep it to yourself; Ctrl-C ends raftscope");
        print(format!("{}\n", site.url(&port)).as_bytes())?;
        site.serve(port).map_err(failed)?;
        Ok(source.exit(Verdict::Clean))
    }

    /// Replays the whole log, and starts the searches for the diagnoses and for the marks on the time bar.
    fn subject(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<(UiSubject, PendingMarks), CommandError> {
        let path = source.path();
        let selection = Selection::within(Range::default(), &self.types.0);
        let replay = source.start_replay(&selection, ReplayRequest::HISTORY, reporter)?;
        let mut replay = replay.ok_or_else(|| CommandError::out_of_evidence("the log is empty"))?;
        partial::note_missing_tables(replay.state(), reporter);
        let until = self.until.map(|moment| MomentRange::of(&replay).until(moment, &replay, reporter)).transpose()?;
        let mut states = SavedStates::new(&replay);
        let at_base = replay.fork();
        replaying::run(&mut replay, &mut [&mut states], reporter)?;
        for reason in replay.reached.reasons() {
            reporter.warn(reason);
        }
        let range = MomentRange::of(&replay);
        let diagnoses = DiagnosisQueue::start(at_base.fork(), self.types.0.clone(), path.to_owned());
        let marks = PendingMarks::find(at_base, self.types.0.clone(), range.clone());
        let redactor = if self.unsafe_show_secrets { Redactor::showing() } else { Redactor::hiding() };
        let start = until.unwrap_or(range.last());
        Ok((UiSubject { api: ReadApi::new(replay, redactor).suggesting(path), states, range, diagnoses, start }, marks))
    }
}
