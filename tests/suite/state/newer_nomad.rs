//! Nomad 2.1 deprecates two fields of an allocation. There is no recording of it, so these inputs are made up.

use crate::support::commands::{fixture, run_to};

const LOG: &str = "reports/ledger-forgets-unknown-entry/raft.tar.xz";

#[test]
fn a_plan_without_the_resources_of_tasks_gets_no_sum() {
    let patch = "17: del(.AllocsUpdated[].TaskResources)";
    let state = run_to(0, &["state", "--json", "--until", "17", "--patch", patch, &fixture(LOG)]).json();
    let alloc = &state["Allocs"][0];
    assert!(alloc["Resources"].is_null() && alloc["AllocatedResources"].is_object(), "{alloc}");
}

#[test]
fn a_stored_allocation_without_resources_gets_no_sum() {
    let mut state = run_to(0, &["state", "--json", "--until", "17", &fixture(LOG)]).json();
    for field in ["Resources", "TaskResources", "SharedResources"] {
        assert!(state["Allocs"][0].as_object_mut().unwrap().remove(field).unwrap().is_object());
    }
    let print = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&print, state.to_string()).unwrap();
    let state = run_to(0, &["state", "--json", print.path().to_str().unwrap()]).json();
    let alloc = &state["Allocs"][0];
    assert!(alloc["Resources"].is_null() && alloc["AllocatedResources"].is_object(), "{alloc}");
}
