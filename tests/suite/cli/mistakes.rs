//! The mistakes that a user makes: each gets one message that says what to type instead.

use std::fs;
use std::process::Command;

use crate::support::commands::{fixture, refused, run_to};
use crate::support::run::Output;

fn hey() -> String {
    fixture("horizontal_hey")
}

/// What is said beside the note that another version would count differently.
fn said(ran: &Output) -> Vec<&str> {
    ran.stderr.lines().filter(|line| !line.starts_with("note: replaying as Nomad ")).collect()
}

/// One line on stderr that holds `words`; the code and what is printed are another matter.
#[track_caller]
fn one_message(ran: &Output, words: &[&str]) {
    let [line] = said(ran)[..] else { panic!("{}: {:?}", ran.line, ran.stderr) };
    for word in words {
        assert!(line.contains(word), "{}: {word:?} is not in {:?}", ran.line, ran.stderr);
    }
}

#[test]
fn a_slip_in_a_command() {
    refused(&["audti", &hey()], &["there is no command `audti`", "did you mean `audit`?"]);
    refused(&["timelien", &hey()], &["did you mean `timeline`?"]);
    refused(
        &["logs", "--fliter", "parent=x", &hey()],
        &["raftscope logs has no option `--fliter`", "did you mean `--filter`?"],
    );
    refused(&["logs", "--format", "jsno", &hey()], &["--format cannot be `jsno`", "did you mean `json`?"]);
}

#[test]
fn a_slip_in_a_filter() {
    refused(&["logs", "--filter", "parnet=x", &hey()], &["no key `parnet`", "did you mean `parent`?"]);
    refused(&["logs", "--filter", "type=JobRegistr", &hey()], &["no type `JobRegistr`", "did you mean `JobRegister`?"]);
    refused(&["logs", "--filter", "parent", &hey()], &["write KEY=VALUE or KEY!=VALUE"]);
    refused(&["logs", "--filter", "index=5-9", &hey()], &["write 5, 5..9, 5.., ..9 or ~10"]);
    refused(&["state", "--tables", "JobSumaries", &hey()], &["no table `JobSumaries`", "did you mean `JobSummaries`?"]);
}

#[test]
#[ignore = "runs in CI"]
fn a_filter_forgives_whitespace_and_explains_commas() {
    let listed = |filter: &str| run_to(0, &["logs", "--limit", "9", "--filter", filter, &hey()]).stdout;
    for filter in ["parent = horizontal_hey", "parent=horizontal_hey\r", "parent=horizontal_hey@default"] {
        assert_eq!(listed(filter), listed("parent=horizontal_hey"), "{filter:?}");
    }
    for filter in ["parent=horizontal_hey,type=JobRegister", "type=JobRegister,term=2", "status=dead,job=web"] {
        refused(&["logs", "--filter", filter, &hey()], &["repeat --filter"]);
    }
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
    for command in ["logs", "timeline", "audit", "state", "restarts"] {
        let wanted = ["--filter parent=horizontal_hye: not found", "did you mean `horizontal_hey`?"];
        refused(&[command, "--filter", "parent=horizontal_hye", &hey()], &wanted);
    }
    refused(&["timeline", "--filter", "job=nothing_like_it", &hey()], &["--filter job=nothing_like_it: not found"]);
    refused(&["find", ".Jobs[]", "--filter", "alloc=00000000", &hey()], &["--filter alloc=00000000: not found"]);
    // One that exists and has no rows is an answer.
    let ran = run_to(0, &["audit", "--filter", "parent=invoice_mailer", &hey()]);
    assert_eq!(said(&ran), [""; 0]);
    let ran = run_to(0, &["restarts", "--filter", "job=horizontal_hey", &hey()]);
    assert_eq!(said(&ran), [""; 0]);
}

#[test]
fn a_slip_in_a_version() {
    refused(&["audit", "--rules", "1.0.x", &hey()], &["--rules: \"1.0.x\" is no Nomad version", "1.6.2"]);
    refused(&["rules", "1.0.4", "latest"], &["\"latest\" is no Nomad version", "1.6.2"]);
}

#[test]
#[ignore = "runs in CI"]
fn an_index_out_of_range() {
    let ran = run_to(3, &["state", "--last-index", "-4000", &hey()]);
    one_message(&ran, &["from entry 1 to 3045"]);
    let ran = run_to(0, &["state", "--last-index", "4000", "--tables", "Jobs", "--jq", ".Jobs | length > 0", &hey()]);
    one_message(&ran, &["there is no entry 4000", "3045, is used"]);
    refused(&["diff", "1", "sixteen", &hey()], &["invalid index or time \"sixteen\"", "try 1609"]);
    refused(&["logs", "--since", "9", "--last-index", "5", &hey()], &["--since 9 is after --until 5", "swap them"]);
}

#[test]
fn the_wrong_directory() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join("client/allocs")).unwrap();
    let path = dir.path().to_str().unwrap();
    refused(
        &["audit", path],
        &[
            path,
            "no raft log in this directory",
            "give a Nomad data dir, its server/raft dir, a raft.db or a log in JSON",
        ],
    );
    refused(&["audit", "/no/such/place"], &["/no/such/place", "no such file or directory", "give a Nomad data dir"]);
}

#[test]
fn a_file_instead_of_a_directory() {
    let notes = fixture("README.md");
    refused(&["audit", &notes], &[&notes, "this is a text file", "give a Nomad data dir"]);
    refused(&["diff", "5", &hey()], &["is a file, not an index"]);
    refused(&["export", "-o", &notes, &hey()], &["this is a file", "name a folder"]);
}

#[test]
#[ignore = "runs in CI"]
fn two_paths_where_one_is_wanted() {
    refused(&["info", &hey(), &fixture("oracles/healthy")], &["info takes one PATH", "run it once for each"]);
    refused(&["timeline", &hey(), &fixture("oracles/healthy")], &["timeline takes one PATH", "run it once for each"]);
    refused(&["audit", "1609", &hey()], &["--until 1609"]);
    refused(&["state", "1609", &hey()], &["--until 1609"]);
    refused(&["logs", "parent=report", &hey()], &["--filter parent=report"]);
}

#[test]
fn advice_names_only_options_that_the_command_has() {
    for (command, operand) in [("ui", "web"), ("ui", "job=web"), ("info", "1609"), ("info", "job=web")] {
        let ran = run_to(2, &[command, operand, &hey()]);
        one_message(&ran, &[operand, "is not a file or directory"]);
        assert!(!ran.stderr.contains("--"), "{}", ran.stderr);
    }
}

#[test]
fn a_backup_is_asked_about_the_past() {
    let backup = fixture("reports/two-backups/tuesday.snap");
    for (command, option, moment) in
        [("doctor", "--until", "11:05"), ("history", "--since", "10m"), ("state", "--until", "5")]
    {
        one_message(&run_to(3, &[command, "-q", option, moment, &backup]), &["only one moment, at index 38"]);
    }
    // The backup still has evaluations of the purged job `billing`, which a filter finds.
    for command in [&["doctor", "billing"][..], &["spec", "billing"], &["state", "--filter", "job=billing-v1"]] {
        one_message(
            &run_to(2, &[command, &["-q", &backup]].concat()),
            &["billing", "a server's log may still have it"],
        );
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_unix_time_needs_an_at_sign() {
    one_message(
        &run_to(0, &["logs", "--until", "1610940919", "--format=csv", "--limit", "1", &hey()]),
        &["write @1610940919"],
    );
    one_message(&run_to(2, &["logs", "--since", "1610940919", &hey()]), &["write @1610940919"]);
    let last = |moment| run_to(0, &["logs", "--until", moment, "--jq", ".[-1].Index", &hey()]).stdout;
    assert_eq!(last("@1610940919"), last("2021-01-18T03:35:19Z"));
}

#[test]
fn a_file_that_cannot_be_read_gets_its_true_reason() {
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str, bytes: &[u8]| {
        fs::write(dir.path().join(name), bytes).unwrap();
        dir.path().join(name).to_str().unwrap().to_owned()
    };
    refused(&["doctor", &file("denied.snap", b"Permission denied")], &["management token", "snapshot-save"]);
    refused(&["doctor", &fixture("ledgers/schema-10-horizontal_hey.db.xz")], &["uncompressed", "`doctor`"]);
    // A frame with a window of 2 GiB, as `zstd --long=31` writes it, and one raw block.
    let zstd = file("raft.db.zst", b"\x28\xb5\x2f\xfd\x00\xa8\x19\x00\x00log");
    refused(&["doctor", &zstd], &["more than 1024 MiB of memory", "unpack it first"]);

    let mut zip = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    zip.start_file("raft.db", zip::write::SimpleFileOptions::default()).unwrap();
    std::io::Write::write_all(&mut zip, b"log").unwrap();
    let mut bytes = zip.finish().unwrap().into_inner();
    // Both headers of the member name its method, and 14 is LZMA.
    let central = bytes.windows(4).position(|window| window == b"PK\x01\x02").unwrap();
    bytes[8] = 14;
    bytes[central + 10] = 14;
    refused(&["doctor", &file("raft.zip", &bytes)], &["other than deflate", "unpack it first"]);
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
    let history = run_to(0, &["history", "--since", "68", "--until", "68", &fixture("night-1/server.tar.gz")]).stdout;
    let words = history.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains(" 68 variable nomad/jobs/payments created (namespace prod) ci"), "{history}");
}

#[test]
fn an_error_in_jq() {
    refused(
        &["logs", "--jq", ".[] | slect(.Index)", &hey()],
        &["--jq: column 7", "no filter `slect`", "did you mean `select`?"],
    );
    refused(&["logs", "--jq", ".[] | select(.Index ==", &hey()], &["--jq: column", "expected", "found the end"]);
    refused(&["find", ".Jbos[]", &hey()], &["`Jbos`", "did you mean `Jobs`?"]);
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
        return Command::new(program);
    }
    let mut command = Command::new("setpriv");
    command.args(["--bounding-set", "-dac_override,-dac_read_search", "--inh-caps", "-dac_override,-dac_read_search"]);
    command.arg(program);
    command
}

#[cfg(unix)]
#[test]
#[ignore = "needs setpriv if run as root"]
fn a_servers_directory_without_permission() {
    use std::os::unix::fs::PermissionsExt;
    let dir = tempfile::tempdir().unwrap();
    let raft = dir.path().join("server/raft");
    fs::create_dir_all(&raft).unwrap();
    fs::copy(fixture("oracles/healthy/raft.db"), raft.join("raft.db")).unwrap();
    let mode = |path: &std::path::Path, mode: u32| fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    // As Nomad leaves them: the data dir closed to others; or the file alone.
    for (closed, given) in [
        (dir.path().to_path_buf(), dir.path().to_path_buf()),
        (dir.path().join("server"), dir.path().to_path_buf()),
        (raft.clone(), dir.path().to_path_buf()),
        (raft.clone(), raft.clone()),
        (raft.join("raft.db"), raft.clone()),
        (raft.join("raft.db"), raft.join("raft.db")),
    ] {
        let mut command = without_power();
        let before = fs::metadata(&closed).unwrap().permissions().mode();
        mode(&closed, 0);
        let output = command.arg("audit").arg(&given).output();
        mode(&closed, before);
        let output = output.unwrap();
        let told = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(2), "{}: {told}", closed.display());
        assert_eq!(told.lines().count(), 1, "{}: {told}", closed.display());
        for word in ["permission denied", "run as a user who may read it, or give a copy"] {
            assert!(told.contains(word), "{} closed, {} given: {told}", closed.display(), given.display());
        }
    }
}

#[cfg(unix)]
#[test]
#[ignore = "needs setpriv if run as root"]
fn snapshots_without_permission() {
    use std::os::unix::fs::PermissionsExt;
    let dir = tempfile::tempdir().unwrap();
    let snapshots = dir.path().join("snapshots");
    fs::create_dir(&snapshots).unwrap();
    fs::copy(fixture("oracles/healthy/raft.db"), dir.path().join("raft.db")).unwrap();
    let mut command = without_power();
    fs::set_permissions(&snapshots, fs::Permissions::from_mode(0o000)).unwrap();
    let output = command.arg("audit").arg(dir.path()).output();
    fs::set_permissions(&snapshots, fs::Permissions::from_mode(0o700)).unwrap();
    let output = output.unwrap();
    let told = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(3), "{told}");
    assert!(told.contains("snapshots: permission denied; its snapshots are not read"), "{told}");
}

#[cfg(unix)]
#[test]
fn a_path_in_a_closed_directory_is_not_called_missing() {
    use std::os::unix::fs::PermissionsExt;
    if !without_power().arg("--version").output().is_ok_and(|output| output.status.success()) {
        eprintln!("skipped: root needs setpriv to give up its permissions");
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let closed = dir.path().join("closed");
    fs::create_dir(&closed).unwrap();
    fs::copy(fixture("oracles/healthy/raft.db"), dir.path().join("raft.db")).unwrap();
    fs::set_permissions(&closed, fs::Permissions::from_mode(0o000)).unwrap();
    let outputs = ["audit closed/raft", "doctor closed/raft", "audit closed/raft raft.db"]
        .map(|line| without_power().args(line.split(' ')).current_dir(dir.path()).output().unwrap());
    fs::set_permissions(&closed, fs::Permissions::from_mode(0o700)).unwrap();
    for output in outputs {
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && error.contains("closed/raft: permission denied"), "{error}");
    }
}
