//! Compares the commands that `doctor` suggests for different kinds of evidence.

use regex_lite::Regex;

/// Returns the output of `doctor` in the form that a log and its ledger must share. They differ in their paths, and in
/// the program that compares two versions of a job, because `diff` needs a log.
pub fn comparable(answer: &str, path: &str) -> String {
    let of_log = Regex::new(r"raftscope diff --tables Jobs \d+ \d+ job:(?:default/)?(\S+) PATH").unwrap();
    let in_namespace = Regex::new(r"nomad job history -p -version=\d+ -namespace=(\S+) ").unwrap();
    let in_default = Regex::new(r"nomad job history -p -version=\d+ ").unwrap();
    let answer = answer.replace(path, "PATH");
    let answer = of_log.replace_all(&answer, "compare $1");
    in_default.replace_all(&in_namespace.replace_all(&answer, "compare $1/"), "compare ").into_owned()
}
