//! Runs the program and looks at what it printed.

use std::io::{BufRead, BufReader, PipeReader, Read};
use std::process::{Child, Command, Stdio};

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_nomad-restart");

/// With these arguments, python3 runs a command in a terminal of its own, and closes that terminal afterwards.
pub const IN_TERMINAL: [&str; 2] = ["-c", "import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) >> 8)"];

/// A process whose output is read as it comes.
pub struct Running {
    pub child: Child,
    output: BufReader<PipeReader>,
    text: String,
}

impl Running {
    pub fn new(mut command: Command) -> Running {
        let (reader, writer) = std::io::pipe().unwrap();
        let child = command.stdin(Stdio::piped()).stdout(writer.try_clone().unwrap()).stderr(writer).spawn().unwrap();
        Running { child, output: BufReader::new(reader), text: String::new() }
    }

    /// Reads up to the next line with this part.
    #[track_caller]
    pub fn until(mut self, part: &str) -> Running {
        loop {
            let from = self.text.len();
            assert!(self.output.read_line(&mut self.text).unwrap() > 0, "{part:?} never came:\n{}", self.text);
            if self.text[from..].contains(part) {
                return self;
            }
        }
    }

    /// Waits for the end, checks the exit code, and returns all output.
    #[track_caller]
    pub fn exits(mut self, code: i32) -> String {
        self.output.read_to_string(&mut self.text).unwrap();
        assert_eq!(self.child.wait().unwrap().code(), Some(code), "{}", self.text);
        println!("{}", self.text);
        std::mem::take(&mut self.text)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// A restart that `--detach` has started.
pub struct Detached {
    pub id: String,
    pub pid: u32,
}

impl Detached {
    /// Like a shell's `$(…)`, this returns only when no process holds the command's output open.
    #[track_caller]
    pub fn new(mut command: Command) -> Detached {
        let output = command.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        let (before, _) = stderr.split_once(" on this machine carries on").expect(&stderr);
        let pid = before.rsplit(' ').next().unwrap().parse().unwrap();
        Detached { id: stdout.strip_suffix('\n').unwrap().to_owned(), pid }
    }

    pub fn kill(&self) {
        send(self.pid, "-KILL");
    }
}

pub fn signal(child: &Child, signal: &str) {
    send(child.id(), signal);
}

fn send(pid: u32, signal: &str) {
    assert!(Command::new("kill").args([signal, &pid.to_string()]).status().unwrap().success());
}

#[track_caller]
pub fn has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is missing in:\n{text}");
}

#[track_caller]
pub fn lacks(text: &str, part: &str) {
    assert!(!text.contains(part), "{part:?} is in:\n{text}");
}
