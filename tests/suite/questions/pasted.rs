//! `why` leads from what a server printed to the entry: a panic, a hexadecimal index or an error.

use raftscope::types::Index;
use serde_json::{Value, json};

use crate::support::commands::{fixture, run_to};
use crate::support::transcript::snapshot;

const PANIC: &str = "panic: failed to apply request: []byte{";

fn report(name: &str) -> String {
    fixture(&format!("reports/{name}/raft.tar.gz"))
}

fn ledger_of(log: &str, folder: &tempfile::TempDir) -> String {
    let ledger = folder.path().join("ledger.db").display().to_string();
    run_to(0, &["audit", "--exit-zero", "--db", &ledger, log]);
    ledger
}

fn payload(log: &str, index: u64) -> Vec<u8> {
    raftscope::replay::open(log.as_ref()).unwrap().log.data(Index(index)).unwrap().unwrap()
}

fn as_go_prints(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:#x}")).collect::<Vec<_>>().join(", ")
}

fn index(what: &str, path: &str) -> Value {
    run_to(0, &["why", what, "--json", path]).json()["index"].clone()
}

fn indexes(what: &str, path: &str) -> Value {
    run_to(0, &["why", what, "--jq", "map(.index)", path]).json()
}

#[test]
#[ignore = "runs in CI"]
fn a_panic_leads_to_its_entry_and_is_not_repeated() {
    let (log, folder) = (report("panic-after-downgrade"), tempfile::tempdir().unwrap());
    let (ledger, data) = (ledger_of(&log, &folder), payload(&log, 100));
    let whole =
        format!("{PANIC}{}}}\n\ngoroutine 71 [running]:\nnomad.(*nomadFSM).Apply(0xc0008f31f0)", as_go_prints(&data));
    for path in [&log, &ledger] {
        assert_eq!(index(&whole, path), 100);
        assert_eq!(index(&format!("{PANIC}0x4b, 0x87, 0xa9, 0x4"), path), 100);
        let told = run_to(0, &["why", &whole, path]);
        snapshot!(told.stderr);
        let missed = run_to(1, &["why", &whole.replace("0x4b, 0x87", "0x4b, 0x88"), path]);
        let token = String::from_utf8_lossy(&data[15..51]);
        for text in [told.stdout, told.stderr, missed.stdout, missed.stderr] {
            assert!(!text.contains("0x") && !text.contains(&*token), "{text}");
        }
    }
    let middle = format!("...{}", as_go_prints(&data[100..]));
    assert_eq!(index(&middle, &log), 100);
    snapshot!(run_to(1, &["why", &middle, &ledger]).stderr);
}

#[test]
fn a_short_beginning_lists_all_entries_that_fit() {
    let (log, beginning) = (report("csi-stuck-claim"), format!("{PANIC}0x23, "));
    assert_eq!(indexes(&beginning, &log), json!([45, 49]));
    snapshot!(run_to(0, &["why", &beginning, &log]));
}

#[test]
#[ignore = "runs in CI"]
fn a_stack_trace_has_the_index_in_hexadecimal() {
    let (log, folder) = (report("reconnect-kills-1.10"), tempfile::tempdir().unwrap());
    let size = payload(&log, 41).len() - 1;
    let trace = |size: usize| {
        let call = format!("applyAllocClientUpdate(0xc0008f31f0, 0x9, {{0xc000a10001, {size:#x}, {size:#x}}}, 0x29)");
        format!("panic: runtime error: invalid memory address\nnomad.(*nomadFSM).{call}\n\tfsm.go:20 +0x1a")
    };
    for path in [&log, &ledger_of(&log, &folder)] {
        assert_eq!(index("0x29", path), 41);
        assert_eq!(index(&trace(size), path), 41);
        snapshot!(run_to(1, &["why", &trace(size + 1), path]).stderr);
    }
}

#[test]
#[ignore = "runs in CI"]
fn an_error_is_found_in_the_words_of_the_server() {
    let (log, folder) = (report("csi-stuck-claim"), tempfile::tempdir().unwrap());
    let logged = r#"[ERROR] nomad.fsm: CSIVolumeDeregister failed: error="volume in use: orders-data""#;
    for path in [&log, &ledger_of(&log, &folder)] {
        for text in ["volume in use: orders-data", logged] {
            assert_eq!(indexes(text, path), json!([96]));
        }
        for text in ["volume in use: wiki-data", "volume not found: orders-data"] {
            assert_eq!(run_to(1, &["why", text, path]).stdout, "");
        }
    }
}

#[test]
fn a_ledger_has_the_errors_of_servers_too() {
    let (log, folder) = (report("server-error-text"), tempfile::tempdir().unwrap());
    assert_eq!(indexes("default namespace can not be deleted", &ledger_of(&log, &folder)), json!([15, 18]));
}
