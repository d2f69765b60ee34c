//! `nomad-restart` restarts a Nomad job in batches, and waits until each batch is healthy before it starts the next.
//!
//! This file parses the command line (`args`), finds the job (`lookup`) and turns the result into an exit code. `start`
//! checks a new restart and prints its plan. `attach` follows, pauses, resumes or cancels an existing restart.
//!
//! The process that performs a restart is called the driver (`run`). At each tick, `observe` takes a `reading` of the
//! job, and `decide` returns the next step. That decision is pure: it finds the allocation in each `slot`, judges
//! allocations with `health`, and picks each batch with `plan`. `decide` explains the terms that these modules share.
//!
//! The driver keeps its progress in a Nomad variable (`record`, `lease`), so that another machine can take over. `api`
//! and `consul` send the requests, and `reporter` prints the progress as events (`event`), which the record keeps for
//! `--attach`. With `--detach`, the driver is a second process (`detach`).

// No input may cause a panic. `clippy.toml` exempts the tests.
#![warn(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::unreachable)]

use std::io::{self, Write as _};
use std::process::ExitCode;

use clap::Parser;
use raftscope_client::{connect, consul, http};

use crate::api::Api;
use crate::args::Args;
use crate::detach::Launcher;
use crate::event::EventKind;
use crate::http::Error;
use crate::model::JobName;
use crate::record::Status;
use crate::reporter::Reporter;
use crate::run::End;
use crate::settings::{Amount, Options};

mod api;
mod args;
mod attach;
mod checks;
mod decide;
mod delay;
mod detach;
mod drain;
mod event;
mod exits;
mod expiry;
mod health;
mod lease;
mod lookup;
mod model;
mod observe;
mod overlap;
mod parent;
mod plan;
mod reading;
mod record;
mod registration;
mod reporter;
mod risk;
mod run;
mod secrets;
mod settings;
#[cfg(test)]
mod simulation;
mod slot;
mod source;
mod start;
mod unreplaced;
mod versions;
mod wanted;

fn main() -> ExitCode {
    let (arguments, launcher) = match detach::launcher_arguments() {
        Some(arguments) => (arguments, Some(Launcher::of_this_process())),
        None => (std::env::args_os().collect(), None),
    };
    let args = match Args::try_parse_from(args::from_go_syntax(arguments.into_iter())) {
        Ok(args) => args,
        Err(e) => {
            let _ = e.print();
            return ExitCode::from(if e.use_stderr() { 2 } else { 0 });
        }
    };
    if args.detach && launcher.is_none() {
        return detach::launch(&args.job).unwrap_or_else(|e| {
            let _ = writeln!(io::stderr(), "error: cannot detach: {e}");
            ExitCode::from(2)
        });
    }
    match run(&args, launcher) {
        Ok(End::Complete) => ExitCode::SUCCESS,
        Ok(End::Failed) => ExitCode::from(1),
        Ok(End::Cancelled) => ExitCode::from(3),
        Ok(End::Paused | End::TakenOver) => ExitCode::from(4),
        Err(e) => {
            let _ = writeln!(io::stderr(), "error: {e}");
            if e.is_denied() {
                let token = args.cluster.token_source();
                let _ = writeln!(io::stderr(), "{token} is wrong or lacks a capability; --help lists the least policy");
            }
            ExitCode::from(2)
        }
    }
}

fn run(args: &Args, launcher: Option<Launcher>) -> Result<End, Error> {
    if matches!(args.options.batch_size, Some(Amount::Number(0) | Amount::Percent(0))) {
        return Err(Error::Other("--batch-size must be at least 1".into()));
    }
    let api = Api::new(&args.cluster)?;
    let has_action = args.attach || args.resume || args.pause || args.cancel;
    let stored = if has_action { Some(lookup::restart(&api, &args.job)?) } else { None };
    let job = match &stored {
        Some(stored) => JobName { id: stored.record.job.clone(), namespace: stored.namespace.clone() },
        None => lookup::job(&api, &args.job)?,
    };
    let api = api.in_namespace(&job.namespace);
    let reporter = Reporter::new(args, job, launcher);
    if args.force_color && !args.no_color {
        reporter.report_locally(EventKind::Warning, &[], "--force-color has no effect: the output has no colour");
    }
    let Some(stored) = stored else { return start::start(&api, &reporter, &args.options) };
    reporter.set_restart_id(&stored.record.id);
    if args.attach || args.resume {
        let id = stored.record.id.clone();
        let end = attach::attach(&api, &reporter, stored, &args.options, args.resume)?;
        if end == End::Complete {
            reporter.release_launcher(&id, "the restart is already complete")?;
        }
        return Ok(end);
    }
    if args.options != Options::default() {
        reporter.report_locally(
            EventKind::Warning,
            &[],
            "--pause and --cancel act on the whole restart and ignore its options",
        );
    }
    let status = if args.pause { Status::Paused } else { Status::Cancelled };
    attach::pause_or_cancel(&api, &reporter, stored, status)?;
    Ok(End::Complete)
}
