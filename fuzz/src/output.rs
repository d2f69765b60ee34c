//! The output of a task. Form feeds separate its stderr, its stdout and an argument of its job.

use raftscope::rows::Row;
use raftscope::support::task_output::{
    BothStreams, LONGEST_LINE, MOST_LINES, OutputHider, RunPeriod, choose_excerpt, decode_log,
};
use raftscope::types::text::is_unsafe_to_print;

const SECRET: &str = "otter-quartz-meadow";

pub fn run(data: &[u8]) {
    let mut parts = data.splitn(3, |byte| *byte == 0x0c);
    let [stderr, stdout, argument] = std::array::from_fn(|_| parts.next().unwrap_or_default());
    let args = [SECRET, "-c", &String::from_utf8_lossy(argument)];
    let job = Row::from(serde_json::json!({"TaskGroups": [{"Tasks": [{"Config": {"args": args}}]}]}));
    let (start, end) = stdout.split_at(stdout.len() / 2);
    let stdout = [start, SECRET.as_bytes(), end].concat();
    let logs = BothStreams { stderr: decode_log(stderr, data.len() % 4 == 1), stdout: decode_log(&stdout, false) };
    let hidden = OutputHider::for_job(&job).hide_in_both(logs.as_strs());
    assert!(!hidden.stdout.contains(SECRET));
    let run = RunPeriod { start: 1_798_567_900, end: Some(1_798_567_990) };
    let BothStreams { stderr, stdout } = choose_excerpt(hidden.as_strs(), Some(run));
    let chosen = [stderr.lines, stdout.lines].concat();
    assert!(chosen.len() <= MOST_LINES && (0..chosen.len()).all(|rank| chosen.iter().any(|line| line.rank == rank)));
    for line in chosen.iter().map(|line| &line.text).chain(&stderr.last_lines).chain(&stdout.last_lines) {
        assert!(line.chars().count() <= LONGEST_LINE && !line.contains(is_unsafe_to_print), "{line:?}");
    }
}
