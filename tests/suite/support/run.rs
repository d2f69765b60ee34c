//! Running the program as a user does, and looking at what it left behind.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
#[cfg(unix)]
use std::process::Child;
use std::process::{Command, Stdio};
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

use serde_json::Value;

/// What one run of the program gave.
pub struct Output {
    /// The command line, for messages and snapshots.
    pub line: String,
    /// The exit code; -1 where a signal ended it.
    pub code: i32,
    /// What it printed.
    pub stdout: String,
    /// Its notes, warnings and errors.
    pub stderr: String,
}

impl Output {
    /// This output, if it ended with `code`.
    #[track_caller]
    pub fn expect_code(self, code: i32) -> Self {
        assert_eq!(self.code, code, "{}\nstdout: {}\nstderr: {}", self.line, head(&self.stdout), self.stderr);
        self
    }

    /// This output, if it has exit code 2, nothing on standard output, and only one error after any notes.
    #[track_caller]
    pub fn expect_refusal(self) -> Self {
        let output = self.expect_code(2);
        assert_eq!(output.stdout, "", "{}", output.line);
        let messages: Vec<&str> = output.stderr.lines().skip_while(|line| line.starts_with("note: ")).collect();
        assert!(messages.len() == 1 && messages[0].starts_with("error: "), "{}: {:?}", output.line, output.stderr);
        output
    }

    /// Its standard output as one JSON document.
    #[track_caller]
    pub fn json(&self) -> Value {
        // `parse` is compiled with serde_json, which is optimised. `from_str` is generic, and the tests are not optimised.
        self.stdout.parse::<Value>().unwrap_or_else(|error| {
            panic!("{}: {error}\nstdout: {}\nstderr: {}", self.line, head(&self.stdout), self.stderr)
        })
    }

    /// Its standard output as one JSON value a line.
    pub fn ndjson(&self) -> Vec<Value> {
        super::cases::parse_ndjson(&self.stdout)
    }
}

/// Runs the program with these arguments, without a terminal and without settings of the user.
///
/// A panic of the program fails the test at once: nothing may make it panic.
#[track_caller]
pub fn raftscope<I, S>(arguments: I) -> Output
where
    I: IntoIterator<Item = S>,
    S: AsRef<OsStr>,
{
    run_build(Path::new(env!("CARGO_BIN_EXE_raftscope")), arguments)
}

/// Runs any build of the program as [`raftscope`] does.
#[track_caller]
pub fn run_build(program: &Path, arguments: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Output {
    run_with_variables(program, &[], arguments)
}

/// Runs a build with these variables, and with none that lead to the user's own clusters.
#[track_caller]
pub fn run_with_variables(
    program: &Path,
    variables: &[(&str, &str)],
    arguments: impl IntoIterator<Item = impl AsRef<OsStr>>,
) -> Output {
    let mut command = isolated_command(program);
    command.args(arguments).envs(variables.iter().copied());
    output_of(&mut command)
}

/// Runs the program in `folder`, so that its arguments can be relative paths.
#[track_caller]
pub fn raftscope_in(folder: &Path, arguments: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Output {
    output_of(isolated_command(env!("CARGO_BIN_EXE_raftscope")).current_dir(folder).args(arguments))
}

/// Splits a command line into words, as a shell does.
#[track_caller]
pub fn split(line: &str) -> Vec<String> {
    shlex::split(line).unwrap_or_else(|| panic!("a quote is not closed: {line}"))
}

/// Runs the program in `fixtures/` on a terminal of this size, with `script` from util-linux. The result's `stdout` has
/// all that the terminal showed, including standard error.
#[track_caller]
pub fn on_terminal(columns: u32, rows: u32, variables: &[(&str, &str)], arguments: &[impl AsRef<str>]) -> Output {
    let words = shlex::try_join(arguments.iter().map(AsRef::as_ref)).unwrap();
    let program = shlex::try_quote(env!("CARGO_BIN_EXE_raftscope")).unwrap();
    // A busy machine would show a progress bar between the lines of output.
    let script = format!("stty cols {columns} rows {rows}; exec {program} --progress never {words}");
    let mut command = isolated_command("script");
    command.args(["-qec", &script, "/dev/null"]).current_dir(super::cases::fixtures());
    command.env_remove("RAFTSCOPE_PAGER").env_remove("LESS");
    command.env("TERM", "xterm-256color").env("SHELL", "/bin/sh").env("PAGER", "cat").envs(variables.iter().copied());
    let output = output_of(&mut command);
    assert!(output.stderr.is_empty(), "script gave no terminal: {}", output.stderr);
    assert!(!output.stdout.contains("panicked at"), "{words}\n{}", output.stdout);
    Output { line: format!("raftscope {words}"), stdout: output.stdout.replace("\r\n", "\n"), ..output }
}

/// Prepares a command without standard input, the user's settings or variables that lead to the user's clusters.
pub fn isolated_command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.stdin(Stdio::null());
    for setting in ["NO_COLOR", "CLICOLOR", "CLICOLOR_FORCE", "COLUMNS", "RAFTSCOPE_TZ"] {
        command.env_remove(setting);
    }
    for (name, _) in std::env::vars_os() {
        if ["NOMAD_", "CONSUL_"].iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            command.env_remove(name);
        }
    }
    command
}

/// Runs a command to its end. Fails if it cannot start, or if it panics.
#[track_caller]
pub fn output_of(command: &mut Command) -> Output {
    let line = command_line(command);
    let output = command.output().unwrap_or_else(|error| panic!("cannot run {line}: {error}"));
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let output = Output {
        code: output.status.code().unwrap_or(-1),
        stdout: text(&output.stdout),
        stderr: text(&output.stderr),
        line,
    };
    assert!(!output.stderr.contains("panicked at"), "{}\n{}", output.line, output.stderr);
    output
}

/// Returns a command as a user would type it.
fn command_line(command: &Command) -> String {
    let mut line = Path::new(command.get_program()).file_stem().unwrap_or_default().to_string_lossy().into_owned();
    for argument in command.get_args() {
        // The quotes must not depend on where the repository is.
        let argument = super::transcript::portable(&argument.to_string_lossy());
        line += &format!(" {}", raftscope::shell::quote(&argument));
    }
    line
}

/// Sends a child what Ctrl-C sends.
#[cfg(unix)]
#[track_caller]
pub fn interrupt(child: &Child) {
    send_signal(child, "INT");
}

/// Uses the shell's own `kill`, because the program of that name is not on every system.
#[cfg(unix)]
#[track_caller]
pub fn send_signal(child: &Child, name: &str) {
    let line = format!("kill -{name} {}", child.id());
    assert!(Command::new("sh").args(["-c", &line]).status().unwrap().success(), "{line}");
}

/// Waits until `is_reached` holds, without pausing, so that it also catches short moments. Returns false if the child
/// ended first.
#[cfg(unix)]
pub fn runs_until(child: &mut Child, is_reached: impl Fn() -> bool) -> bool {
    while child.try_wait().unwrap().is_none() {
        if is_reached() {
            return true;
        }
        std::thread::yield_now();
    }
    false
}

/// Runs the program until one of its files would grow past `bytes`. The system then ends it with a signal, at the same
/// write in every run. Fails if the program ends in any other way.
#[cfg(unix)]
#[track_caller]
pub fn kill_at_file_size(bytes: u64, arguments: &[&str]) {
    use std::os::unix::process::ExitStatusExt;

    let script = format!("ulimit -c 0; ulimit -f {}; exec \"$@\"", bytes / 512);
    let mut shell = Command::new("sh");
    shell.args(["-c", &script, "sh", env!("CARGO_BIN_EXE_raftscope")]).args(arguments);
    let status = shell.stdin(Stdio::null()).output().unwrap().status;
    assert_eq!(status.signal(), Some(signal_hook::consts::SIGXFSZ), "{arguments:?} at {bytes} bytes: {status}");
}

/// What a run cost, beside what it gave.
pub struct Cost {
    /// What it gave; what it printed was read as it came.
    pub output: Output,
    /// The most memory that it used, in bytes; 0 where the system does not tell. It leaves out the pages of the program's
    /// code, whose number depends on the profile and on the page cache.
    pub most_memory: u64,
    /// From its start to its end.
    pub took: Duration,
}

/// The system ends a measured run after this much CPU time. Unlike wall time, that does not grow on a busy machine.
const MAX_CPU_SECONDS: u32 = 300;

/// Runs the program with `input` as standard input, and measures it. Fails if the program is stuck in a loop.
#[track_caller]
pub fn cost(arguments: &[&str], input: Option<&Path>) -> Cost {
    let input = input.map_or_else(Stdio::null, |path| File::open(path).unwrap().into());
    let script = format!("ulimit -t {MAX_CPU_SECONDS}; exec \"$@\"");
    let mut command = Command::new("sh");
    command.args(["-c", &script, "sh", env!("CARGO_BIN_EXE_raftscope")]);
    command.args(arguments).stdin(input).stdout(Stdio::piped()).stderr(Stdio::piped());
    let start = Instant::now();
    let mut child = command.spawn().unwrap();
    let process = format!("/proc/{}", child.id());
    let read = |file: &str| std::fs::read_to_string(format!("{process}/{file}")).unwrap_or_default();
    let stdout = gather(child.stdout.take().unwrap());
    let stderr = gather(child.stderr.take().unwrap());
    let mut most_memory = 0;
    let code = loop {
        // The system keeps the high-water mark; it is lost when the process ends.
        // Until the child has started the program, it can still show the memory of the tests.
        let text = if read("comm").trim() == "raftscope" { read("status") } else { String::new() };
        let kib = |field: &str| -> u64 {
            let value = text.lines().find_map(|line| line.strip_prefix(field)?.trim().strip_suffix(" kB"));
            value.map_or(0, |value| value.parse().unwrap())
        };
        most_memory = most_memory.max(kib("VmHWM:").saturating_sub(kib("RssFile:")) << 10);
        match child.try_wait().unwrap() {
            Some(status) => break status.code().unwrap_or_else(|| panic!("{arguments:?}: {status}")),
            None => std::thread::sleep(Duration::from_millis(2)),
        }
    };
    let took = start.elapsed();
    let (stdout, stderr) = (stdout.join().unwrap(), stderr.join().unwrap());
    let line = format!("raftscope {}", arguments.join(" "));
    assert!(!stderr.contains("panicked at"), "{line}\n{stderr}");
    Cost { output: Output { line, code, stdout, stderr }, most_memory, took }
}

/// Reads a pipe to its end, beside the program that writes to it.
fn gather(mut pipe: impl Read + Send + 'static) -> JoinHandle<String> {
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        pipe.read_to_end(&mut bytes).unwrap();
        String::from_utf8_lossy(&bytes).into_owned()
    })
}

/// Everything about a file or folder that reading must leave as it is.
#[derive(Debug, PartialEq, Eq)]
pub struct Stamp {
    content: Option<Vec<u8>>,
    modified: SystemTime,
    changed: Option<(i64, i64)>,
    mode: u32,
}

/// A stamp of `root` and of every file and folder below it, by path.
pub fn stamps(root: &Path) -> BTreeMap<PathBuf, Stamp> {
    let mut found = BTreeMap::new();
    let mut waiting = vec![root.to_owned()];
    while let Some(path) = waiting.pop() {
        let meta = std::fs::symlink_metadata(&path).unwrap();
        if meta.is_dir() {
            waiting.extend(std::fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
        }
        let content = meta.is_file().then(|| std::fs::read(&path).unwrap());
        let (changed, mode) = changed_and_mode(&meta);
        found.insert(path, Stamp { content, modified: meta.modified().unwrap(), changed, mode });
    }
    found
}

#[cfg(unix)]
fn changed_and_mode(meta: &std::fs::Metadata) -> (Option<(i64, i64)>, u32) {
    use std::os::unix::fs::MetadataExt;
    (Some((meta.ctime(), meta.ctime_nsec())), meta.mode())
}

#[cfg(not(unix))]
fn changed_and_mode(_: &std::fs::Metadata) -> (Option<(i64, i64)>, u32) {
    (None, 0)
}

/// The beginning of a text, enough for a message.
pub fn head(text: &str) -> &str {
    match text.char_indices().nth(2000) {
        Some((end, _)) => &text[..end],
        None => text,
    }
}
