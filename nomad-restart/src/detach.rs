//! Implements `--detach` with two processes.
//!
//! The command that the user has started is the launcher. It starts this program again as the driver, which checks,
//! asks and restarts as it would without `--detach`. Once the driver has written the record, it leaves the terminal and
//! sends the restart's ID to the launcher, which prints the ID and exits. If the driver ends before that, the launcher
//! exits with the driver's code.

use std::env;
use std::ffi::OsString;
use std::io::{self, BufRead, BufReader, Write};
use std::process::{Command, ExitCode, Stdio};

pub use platform::Launcher;

/// The driver gets its arguments in this variable. They can hold a token, and every user can read a command line.
const ARGUMENTS: &str = "NOMAD_RESTART_DETACHED_ARGUMENTS";

/// Returns the launcher's command line if a launcher has started this process.
pub fn launcher_arguments() -> Option<Vec<OsString>> {
    let arguments: Vec<String> = serde_json::from_str(&env::var(ARGUMENTS).ok()?).ok()?;
    Some(arguments.into_iter().map(OsString::from).collect())
}

/// Starts the driver, and waits until it has detached or ended. `job` only labels the driver in a list of processes.
pub fn launch(job: &str) -> io::Result<ExitCode> {
    if !cfg!(unix) {
        return Err(io::ErrorKind::Unsupported.into());
    }
    let arguments: Vec<_> = env::args_os().map(|argument| argument.to_string_lossy().into_owned()).collect();
    let mut driver = Command::new(env::current_exe()?)
        .args(["--detach", job])
        .env(ARGUMENTS, serde_json::to_string(&arguments)?)
        .stdout(Stdio::piped())
        .spawn()?;
    if let Some(id) = driver.stdout.take().and_then(|pipe| BufReader::new(pipe).lines().next()) {
        // The restart is under way even if nobody reads its ID.
        let _ = writeln!(io::stdout(), "{}", id?);
        return Ok(ExitCode::SUCCESS);
    }
    let status = driver.wait()?;
    let code = status.code().and_then(|code| u8::try_from(code).ok());
    code.map(ExitCode::from).ok_or_else(|| io::Error::other(format!("the driver ended with {status}")))
}

#[cfg(unix)]
mod platform {
    use std::fs::{self, File};
    use std::io::{self, Write};
    use std::os::fd::RawFd;
    use std::path::Path;

    use nix::unistd;

    /// The driver's connection to the launcher that waits for it.
    pub struct Launcher {
        /// The inherited file descriptors above 2. They have to be closed, because a script can wait for the end of a
        /// pipe among them.
        descriptors: Vec<RawFd>,
    }

    impl Launcher {
        /// This must be called before the process opens a file or a connection.
        pub fn of_this_process() -> Launcher {
            let entries = fs::read_dir("/dev/fd").into_iter().flatten().flatten();
            let mut descriptors: Vec<RawFd> =
                entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
            // The list includes the descriptor of `/dev/fd` itself, which is closed by now.
            descriptors.retain(|number| *number > 2 && Path::new(&format!("/dev/fd/{number}")).exists());
            Launcher { descriptors }
        }

        /// Leaves the launcher's session, sends it the restart's ID, and closes all files that came from it.
        pub fn release(self, id: &str) -> io::Result<()> {
            let null = File::options().read(true).write(true).open("/dev/null")?;
            unistd::setsid()?;
            // If the launcher was killed, the restart still has to finish what it has begun.
            let _ = writeln!(io::stdout(), "{id}");
            unistd::dup2_stdin(&null)?;
            unistd::dup2_stdout(&null)?;
            unistd::dup2_stderr(&null)?;
            for descriptor in self.descriptors {
                let _ = unistd::close(descriptor);
            }
            Ok(())
        }
    }
}

#[cfg(not(unix))]
mod platform {
    pub struct Launcher;

    impl Launcher {
        pub fn of_this_process() -> Launcher {
            Launcher
        }

        pub fn release(self, _: &str) -> std::io::Result<()> {
            Err(std::io::ErrorKind::Unsupported.into())
        }
    }
}
