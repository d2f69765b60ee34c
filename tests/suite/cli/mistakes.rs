//! The mistakes that a user makes: each gets one message that says what to type instead.

use std::fs;
use std::process::Command;

use crate::support::commands::{fixture, run_line, run_to};
use crate::support::run::{Output, isolated_command, output_of, raftscope_in, split};
use crate::support::transcript::{refusals, snapshot};

fn hey() -> String {
    fixture("horizontal_hey")
}

/// What is said beside the note that another version would count differently.
fn said(ran: &Output) -> Vec<&str> {
    ran.stderr.lines().filter(|line| !line.starts_with("note: replaying as Nomad ")).collect()
}

/// Returns the messages of a command line for a snapshot, and fails unless there is exactly one.
#[track_caller]
fn one_message(code: i32, line: &str) -> String {
    let output = run_line(code, line);
    assert_eq!(said(&output).len(), 1, "{line}: {:?}", output.stderr);
    output.messages().to_string()
}

#[test]
fn a_slip_in_a_command() {
    snapshot!(refusals(&[
        "audti horizontal_hey",
        "timelien horizontal_hey",
        "logs --fliter parent=x horizontal_hey",
        "logs --format jsno horizontal_hey"
    ]));
}

#[test]
fn a_slip_in_a_filter() {
    snapshot!(refusals(&[
        "logs --filter parnet=x horizontal_hey",
        "logs --filter type=JobRegistr horizontal_hey",
        "logs --filter parent horizontal_hey",
        "logs --filter index=5-9 horizontal_hey",
        "state --tables JobSumaries horizontal_hey"
    ]));
}

#[test]
#[ignore = "runs in CI"]
fn a_filter_forgives_whitespace_and_explains_commas() {
    let listed = |filter: &str| run_to(0, &["logs", "--limit", "9", "--filter", filter, &hey()]).stdout;
    for filter in ["parent = horizontal_hey", "parent=horizontal_hey\r", "parent=horizontal_hey@default"] {
        assert_eq!(listed(filter), listed("parent=horizontal_hey"), "{filter:?}");
    }
    snapshot!(refusals(&[
        "logs --filter parent=horizontal_hey,type=JobRegister horizontal_hey",
        "logs --filter type=JobRegister,term=2 horizontal_hey",
        "logs --filter status=dead,job=web horizontal_hey"
    ]));
}

#[test]
fn a_name_with_whitespace_around_it_is_found_as_it_is() {
    let (_dir, log) = crate::report::page::log_of("web\t");
    assert!(run_to(0, &["logs", "--filter", "job=web\t", &log]).stdout.contains("web\\t"));
}

#[test]
#[ignore = "runs in CI"]
fn a_slip_in_the_name_of_a_job() {
    // An audit of a job that does not exist must not pass for a clean one.
    let commands = ["logs", "timeline", "audit", "state", "restarts"];
    let errors =
        commands.map(|command| refusals(&[&format!("{command} --filter parent=horizontal_hye horizontal_hey")]));
    let without_suggestion = refusals(&[
        "timeline --filter job=nothing_like_it horizontal_hey",
        "find .Jobs[] --filter alloc=00000000 horizontal_hey",
    ]);
    snapshot!(errors.concat() + &without_suggestion);
    // One that exists and has no rows is an answer.
    let ran = run_to(0, &["audit", "--filter", "parent=invoice_mailer", &hey()]);
    assert_eq!(said(&ran), [""; 0]);
    let ran = run_to(0, &["restarts", "--filter", "job=horizontal_hey", &hey()]);
    assert_eq!(said(&ran), [""; 0]);
}

#[test]
fn a_slip_in_a_version() {
    snapshot!(refusals(&["audit --rules 1.0.x horizontal_hey", "rules 1.0.4 latest"]));
}

#[test]
#[ignore = "runs in CI"]
fn an_index_out_of_range() {
    let answers = [
        one_message(3, "state --last-index -4000 horizontal_hey"),
        one_message(0, "state --last-index 4000 --tables Jobs --jq '.Jobs | length > 0' horizontal_hey"),
        refusals(&["diff 1 sixteen horizontal_hey", "logs --since 9 --last-index 5 horizontal_hey"]),
    ];
    snapshot!(answers.concat());
}

#[test]
fn the_wrong_directory() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join("client/allocs")).unwrap();
    let path = dir.path().to_str().unwrap();
    snapshot!(refusals(&[&format!("audit {path}"), "audit /no/such/place"]));
}

#[test]
fn a_file_instead_of_a_directory() {
    snapshot!(refusals(&["audit README.md", "diff 5 horizontal_hey", "export -o README.md horizontal_hey"]));
}

#[test]
#[ignore = "runs in CI"]
fn two_paths_where_one_is_wanted() {
    snapshot!(refusals(&[
        "info horizontal_hey oracles/healthy",
        "timeline horizontal_hey oracles/healthy",
        "audit 1609 horizontal_hey",
        "state 1609 horizontal_hey",
        "logs parent=report horizontal_hey"
    ]));
}

#[test]
fn advice_names_only_options_that_the_command_has() {
    let errors = refusals(&[
        "ui web horizontal_hey",
        "ui job=web horizontal_hey",
        "info 1609 horizontal_hey",
        "info job=web horizontal_hey",
    ]);
    assert!(!errors.contains("--"), "{errors}");
    snapshot!(errors);
}

#[test]
fn a_backup_is_asked_about_the_past() {
    let message = |code, line| one_message(code, &format!("{line} -q reports/two-backups/tuesday.snap"));
    let moments = ["doctor --until 11:05", "history --since 10m", "state --until 5"].map(|line| message(3, line));
    // The backup still has evaluations of the purged job `billing`, which a filter finds.
    let jobs = ["doctor billing", "spec billing", "state --filter job=billing-v1"].map(|line| message(2, line));
    snapshot!(moments.concat() + &jobs.concat());
}

#[test]
#[ignore = "runs in CI"]
fn a_unix_time_needs_an_at_sign() {
    let until = one_message(0, "logs --until 1610940919 --format=csv --limit 1 horizontal_hey");
    snapshot!(until + &one_message(2, "logs --since 1610940919 horizontal_hey"));
    let last = |moment| run_to(0, &["logs", "--until", moment, "--jq", ".[-1].Index", &hey()]).stdout;
    assert_eq!(last("@1610940919"), last("2021-01-18T03:35:19Z"));
}

#[test]
fn a_file_that_cannot_be_read_gets_its_true_reason() {
    let dir = tempfile::tempdir().unwrap();
    let error = |name: &str, bytes: &[u8]| {
        fs::write(dir.path().join(name), bytes).unwrap();
        raftscope_in(dir.path(), ["doctor", name]).expect_refusal().to_string()
    };
    let mut errors = error("denied.snap", b"Permission denied");
    errors += &refusals(&["doctor ledgers/schema-10-horizontal_hey.db.xz"]);
    // A frame with a window of 2 GiB, as `zstd --long=31` writes it, and one raw block.
    errors += &error("raft.db.zst", b"\x28\xb5\x2f\xfd\x00\xa8\x19\x00\x00log");

    let mut zip = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    zip.start_file("raft.db", zip::write::SimpleFileOptions::default()).unwrap();
    std::io::Write::write_all(&mut zip, b"log").unwrap();
    let mut bytes = zip.finish().unwrap().into_inner();
    // Both headers of the member name its method, and 14 is LZMA.
    let central = bytes.windows(4).position(|window| window == b"PK\x01\x02").unwrap();
    bytes[8] = 14;
    bytes[central + 10] = 14;
    snapshot!(errors + &error("raft.zip", &bytes));
}

#[test]
fn a_report_takes_its_format_from_the_name_of_its_file() {
    let dir = tempfile::tempdir().unwrap();
    let (path, log) = (dir.path().join("pm.md"), fixture("oracles/healthy"));
    let is_html = |options: &[&str]| {
        run_to(0, &[&["report", "-o", path.to_str().unwrap(), &log], options].concat());
        fs::read_to_string(&path).unwrap().contains("<html")
    };
    assert!(is_html(&["--format", "html"]));
    assert!(!is_html(&[]));
}

#[test]
fn the_namespace_of_a_variable_is_not_shown_as_a_job() {
    snapshot!(run_line(0, "history --since 68 --until 68 night-1/server.tar.gz"));
}

#[test]
fn an_error_in_jq() {
    snapshot!(refusals(&[
        "logs --jq '.[] | slect(.Index)' horizontal_hey",
        "logs --jq '.[] | select(.Index ==' horizontal_hey",
        "find .Jbos[] horizontal_hey"
    ]));
}

/// The program as a user who may not read everything.
#[cfg(unix)]
fn without_power() -> Command {
    let program = env!("CARGO_BIN_EXE_raftscope");
    let unlimited = fs::read_to_string("/proc/self/status").is_ok_and(|status| {
        // CAP_DAC_OVERRIDE and CAP_DAC_READ_SEARCH: files are opened whatever their mode.
        let capabilities = status.lines().find_map(|line| line.strip_prefix("CapEff:"));
        capabilities.and_then(|hex| u64::from_str_radix(hex.trim(), 16).ok()).is_some_and(|set| set & 0b110 != 0)
    });
    if !unlimited {
        return isolated_command(program);
    }
    let mut command = isolated_command("setpriv");
    command.args(["--bounding-set", "-dac_override,-dac_read_search", "--inh-caps", "-dac_override,-dac_read_search"]);
    command.arg(program);
    command
}

#[cfg(unix)]
#[test]
#[ignore = "runs in CI; needs setpriv if run as root"]
fn a_servers_directory_without_permission() {
    use std::os::unix::fs::PermissionsExt;
    let dir = tempfile::tempdir().unwrap();
    let raft = dir.path().join("server/raft");
    fs::create_dir_all(&raft).unwrap();
    fs::copy(fixture("oracles/healthy/raft.db"), raft.join("raft.db")).unwrap();
    let mode = |path: &std::path::Path, mode: u32| fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    let mut errors = String::new();
    // As Nomad leaves them: the data dir closed to others; or the file alone.
    for (closed, given) in [
        (dir.path().to_path_buf(), dir.path().to_path_buf()),
        (dir.path().join("server"), dir.path().to_path_buf()),
        (raft.clone(), dir.path().to_path_buf()),
        (raft.clone(), raft.clone()),
        (raft.join("raft.db"), raft.clone()),
        (raft.join("raft.db"), raft.join("raft.db")),
    ] {
        let before = fs::metadata(&closed).unwrap().permissions().mode();
        mode(&closed, 0);
        let output = output_of(without_power().arg("audit").arg(&given));
        mode(&closed, before);
        errors += &format!("{} is closed, and {} is given:\n", closed.display(), given.display());
        errors += &output.expect_refusal().stderr;
    }
    snapshot!(errors);
}

#[cfg(unix)]
#[test]
#[ignore = "runs in CI; needs setpriv if run as root"]
fn snapshots_without_permission() {
    use std::os::unix::fs::PermissionsExt;
    let dir = tempfile::tempdir().unwrap();
    let snapshots = dir.path().join("snapshots");
    fs::create_dir(&snapshots).unwrap();
    fs::copy(fixture("oracles/healthy/raft.db"), dir.path().join("raft.db")).unwrap();
    fs::set_permissions(&snapshots, fs::Permissions::from_mode(0o000)).unwrap();
    let output = output_of(without_power().arg("audit").arg(dir.path()));
    fs::set_permissions(&snapshots, fs::Permissions::from_mode(0o700)).unwrap();
    snapshot!(output.expect_code(3).stderr);
}

#[cfg(unix)]
#[test]
#[ignore = "runs in CI; needs setpriv if run as root"]
fn a_path_in_a_closed_directory_is_not_called_missing() {
    use std::os::unix::fs::PermissionsExt;
    let dir = tempfile::tempdir().unwrap();
    let closed = dir.path().join("closed");
    fs::create_dir(&closed).unwrap();
    fs::copy(fixture("oracles/healthy/raft.db"), dir.path().join("raft.db")).unwrap();
    fs::set_permissions(&closed, fs::Permissions::from_mode(0o000)).unwrap();
    let outputs = ["audit closed/raft", "doctor closed/raft", "audit closed/raft raft.db"]
        .map(|line| output_of(without_power().args(split(line)).current_dir(dir.path())));
    fs::set_permissions(&closed, fs::Permissions::from_mode(0o700)).unwrap();
    snapshot!(outputs.map(|output| output.expect_code(2).stderr).concat());
}
