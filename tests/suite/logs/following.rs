//! The counts in `logs --follow` stay true when the server loses or overwrites entries.

use std::path::Path;

use super::incomplete::{FIRST_NEGATIVE, PURGE, REGISTRATION, add_snapshot, entries, rows, server_with};
use crate::follow::program::Following;

/// Follows the children of `etl`, and calls `change` after the first read. Returns the rows up to the limit.
fn follow(path: &Path, since: u64, limit: usize, change: impl FnOnce()) -> Vec<String> {
    let since = format!("--since={since}");
    let limit = format!("--limit={limit}");
    let command = ["logs", "--follow", "--rules=1.11.3", "--filter=parent=etl", &since, &limit];
    let following = Following::in_format("table", &command, path);
    change();
    rows(&following.finish())
}

#[test]
fn the_mark_of_an_overwritten_entry_passes_to_its_replacement() {
    let (folder, mut server) = server_with(1..=24);
    let mut replacement = entries([24]);
    replacement[0].term += 1;
    assert_eq!(follow(folder.path(), 24, 2, || server.append(&replacement)), [FIRST_NEGATIVE; 2]);
}

#[test]
fn entries_after_a_new_hole_still_have_their_jobs() {
    let (folder, mut server) = server_with(1..=17);
    let listed = follow(folder.path(), 19, 1, || server.append(&entries(19..=28)));
    assert_eq!(listed, ["19 AllocClientUpdate etl/dispatch-1798805509-fa033a50"]);
}

#[test]
fn counts_are_reconstructed_between_a_new_hole_and_the_next_snapshot() {
    let (folder, mut server) = server_with(1..=17);
    let listed = follow(folder.path(), 21, 1, || {
        add_snapshot(&mut server, 24);
        server.append(&entries(19..=28));
    });
    assert_eq!(listed, [PURGE, REGISTRATION, FIRST_NEGATIVE]);
}

#[test]
fn counts_are_not_taken_from_a_replay_without_a_state() {
    // Such a replay has not seen the first child, so it would give 0 for Dead, where Nomad has 1.
    let (folder, mut server) = server_with(14..=20);
    let listed = follow(folder.path(), 28, 1, || server.append(&entries(21..=28)));
    assert_eq!(listed, ["28 JobRegister etl/dispatch-1798805645-5f544627 \"\""]);
}
