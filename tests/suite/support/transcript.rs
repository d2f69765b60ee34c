//! Snapshots of what the program prints.
//!
//! ```text
//! snapshot!(transcript(&["audit horizontal_hey", "logs horizontal_hey | head -5"]));
//! snapshot!(terminal_transcript(80, 24, &["doctor night-1/server.tar.gz"]));
//! snapshot!(output); // an `Output` with its command line and exit code, or any text
//! ```
//!
//! All snapshots are files, because `INSTA_UPDATE=always` cannot rewrite inline ones.
//!
//! Where the program wraps or pads text, the layout depends on the length of the paths in it. Pass relative paths to
//! such commands, as `transcript` and `raftscope_in` allow.

use std::fmt::{self, Display};
use std::sync::LazyLock;

use regex_lite::Regex;

use super::cases;
use super::run::{Output, on_terminal, raftscope_in, split};

/// Compares an `Output` or a text with `snapshots/MODULE/NAME.snap` beside the test's file. The name is that of the
/// test, unless it is given as the first argument.
macro_rules! snapshot {
    ($value:expr $(,)?) => {
        $crate::support::transcript::snapshot!(insta::internals::AutoName, $value)
    };
    ($name:expr, $value:expr $(,)?) => {{
        let text = $crate::support::transcript::portable(&$value.to_string());
        let _settings = $crate::support::transcript::settings(module_path!()).bind_to_scope();
        insta::assert_snapshot!($name, text);
    }};
}
pub(crate) use snapshot;

/// Returns insta's settings for the tests of a module.
pub fn settings(module_path: &str) -> insta::Settings {
    let module = module_path.rsplit("::").next().unwrap();
    let mut settings = insta::Settings::clone_current();
    settings.set_snapshot_path(format!("snapshots/{module}"));
    settings.set_prepend_module_to_snapshot(false);
    settings.set_omit_expression(true);
    settings
}

/// Removes the path of `fixtures/`, and replaces temporary folders with `TMP` and our version with `VERSION`.
pub fn portable(text: &str) -> String {
    static TEMPORARY_FOLDER: LazyLock<Regex> = LazyLock::new(|| {
        let system = std::env::temp_dir();
        let system = regex_lite::escape(system.to_str().unwrap().trim_end_matches('/'));
        let target = regex_lite::escape(env!("CARGO_TARGET_TMPDIR"));
        Regex::new(&format!(r"(?:{target}|{system})/\.tmp[0-9A-Za-z]{{6}}")).unwrap()
    });
    // Nomad has had the same version numbers. Ours follows the program's name, or is the version of a tool in SARIF.
    static VERSION: LazyLock<Regex> = LazyLock::new(|| {
        let version = regex_lite::escape(env!("CARGO_PKG_VERSION"));
        Regex::new(&format!(r#"(raftscope |"name": "raftscope",\s+"version": "){version}\b"#)).unwrap()
    });

    let text = text.replace(&format!("{}/", cases::fixtures().display()), "");
    let text = TEMPORARY_FOLDER.replace_all(&text, "TMP");
    VERSION.replace_all(&text, "${1}VERSION").into_owned()
}

/// These methods shorten an output for a snapshot, and add the shell's way to do that to its command line.
impl Output {
    pub fn head(mut self, count: usize) -> Self {
        self.stdout = self.stdout.split_inclusive('\n').take(count).collect();
        self.line += &format!(" | head -{count}");
        self
    }

    pub fn tail(mut self, count: usize) -> Self {
        let skipped = self.stdout.lines().count().saturating_sub(count);
        self.stdout = self.stdout.split_inclusive('\n').skip(skipped).collect();
        self.line += &format!(" | tail -{count}");
        self
    }

    /// Keeps the lines with `word`, and fails if there is none. Search for a name, an ID or an index from the evidence,
    /// because our own words can change.
    #[track_caller]
    pub fn grep(mut self, word: &str) -> Self {
        assert!(self.stdout.contains(word), "{}: {word:?} is not in\n{}", self.line, self.stdout);
        self.stdout = self.stdout.split_inclusive('\n').filter(|line| line.contains(word)).collect();
        self.line += &format!(" | grep {}", shlex::try_quote(word).unwrap());
        self
    }

    /// Keeps the first `count` paragraphs. An empty line ends a paragraph.
    pub fn paragraphs(self, count: usize) -> Self {
        let kept: String = self.stdout.split_inclusive("\n\n").take(count).collect();
        self.head(kept.trim_end().lines().count())
    }

    pub fn last_paragraph(self) -> Self {
        let count = self.stdout.lines().rev().take_while(|line| !line.is_empty()).count();
        self.tail(count)
    }

    /// Keeps only standard error and the exit code.
    pub fn messages(mut self) -> Self {
        self.stdout.clear();
        self.line += " >/dev/null";
        self
    }
}

/// Shows the command line, standard output, standard error and the exit code.
impl Display for Output {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "$ {}", self.line)?;
        for line in self.stdout.lines() {
            writeln!(f, "{line}")?;
        }
        for line in self.stderr.lines() {
            writeln!(f, "[stderr] {line}")?;
        }
        writeln!(f, "[exit {}]\n", self.code)
    }
}

/// Runs command lines in `fixtures/`, and returns what they printed.
///
/// `TMP/` stands for a temporary folder that the lines share. To shorten standard output, end a line with `| head -N`,
/// `| tail -N`, `| grep WORD` or `>/dev/null`.
#[track_caller]
pub fn transcript(lines: &[&str]) -> String {
    transcribe(lines, |arguments| raftscope_in(&cases::fixtures(), arguments))
}

/// Returns a [`transcript`] of command lines that must all end with exit code `code`.
#[track_caller]
pub fn transcript_to(code: i32, lines: &[&str]) -> String {
    transcribe(lines, |arguments| raftscope_in(&cases::fixtures(), arguments).expect_code(code))
}

/// Returns a [`transcript`] of command lines that must each be refused with one error.
#[track_caller]
pub fn refusals(lines: &[&str]) -> String {
    transcribe(lines, |arguments| raftscope_in(&cases::fixtures(), arguments).expect_refusal())
}

/// Returns a [`transcript`] as a terminal of this size shows it, without colours. It needs `script` from util-linux.
#[track_caller]
pub fn terminal_transcript(columns: u32, rows: u32, lines: &[&str]) -> String {
    transcribe(lines, |arguments| on_terminal(columns, rows, &[("NO_COLOR", "1")], arguments))
}

fn transcribe(lines: &[&str], execute: impl Fn(&[String]) -> Output) -> String {
    static FILTER: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r" (?:\| head -(\d+)|\| tail -(\d+)|\| grep (\S+)|>/dev/null)$").unwrap());

    let folder = tempfile::tempdir().unwrap();
    let temporary = format!("{}/", folder.path().display());
    let mut text = String::new();
    for line in lines {
        let command = FILTER.replace(line, "");
        let arguments: Vec<String> = split(&command).iter().map(|word| word.replace("TMP/", &temporary)).collect();
        let mut output = execute(&arguments);
        output.line = format!("raftscope {command}");
        if let Some(filter) = FILTER.captures(line) {
            output = match (filter.get(1), filter.get(2), filter.get(3)) {
                (Some(count), _, _) => output.head(count.as_str().parse().unwrap()),
                (_, Some(count), _) => output.tail(count.as_str().parse().unwrap()),
                (_, _, Some(word)) => output.grep(word.as_str()),
                _ => output.messages(),
            };
        }
        text += &output.to_string();
    }
    text
}

#[test]
fn only_our_own_version_is_replaced() {
    let version = env!("CARGO_PKG_VERSION");
    assert_eq!(
        portable(&format!("raftscope {version}, Nomad {version}")),
        format!("raftscope VERSION, Nomad {version}")
    );
}
