//! The main commands as a terminal of 80 columns and 24 rows shows them.

use crate::support::transcript::{snapshot, terminal_transcript};

macro_rules! screens {
    ($($name:ident: $line:expr,)*) => {
        $(
            #[test]
            #[ignore = "runs in CI; needs script from util-linux"]
            fn $name() {
                snapshot!(terminal_transcript(80, 24, &[$line]));
            }
        )*
    };
}

screens! {
    front_page: "night-1/server.tar.gz",
    front_page_with_a_fault: "compacted/purge/raft.tar.xz",
    audit: "audit horizontal_hey",
    audit_of_a_job: "audit etl reports/status-behind-a-negative-count/raft.tar.xz",
    doctor: "doctor night-1/server.tar.gz",
    doctor_of_a_job: "doctor cart post-mortem/acl.tar.xz",
    history: "history --since 200 --until 290 night-1/server.tar.gz",
    history_of_a_job: "history web oracles/real-2.0.5/s1",
    why_of_an_entry: "why 1609 horizontal_hey",
    why_of_an_allocation: "why 34b015a4 oracles/real-2.0.5/s1",
    logs: "logs --since 14 --until 32 reports/status-behind-a-negative-count/raft.tar.xz",
    logs_of_a_parent: "logs --filter parent=horizontal_hey --since 1500 --until 1620 horizontal_hey",
    timeline: "timeline --since 40 reports/status-behind-a-negative-count/raft.tar.xz",
    restarts: "restarts oracles/real-2.0.5/s1",
    state: "state --format table --tables JobSummaries,Jobs,Allocs --filter parent=etl reports/status-behind-a-negative-count/raft.tar.xz",
}
