//! The audit tells a garbage collection from a purge, and uses the clues in a backup.

use super::production::{report, text};
use crate::support::commands::fixture;

#[test]
fn a_collection_is_traced_to_the_stop_and_its_sender() {
    let log = fixture("reports/parent-collected/raft.tar.xz");
    let audit = text(1, &["audit", "--prove", "convert", &log]);
    for words in ["At entry 54, garbage collection", "Entry 52 was sent with the ACL token \"deploy-bot\"", "Confirmed"]
    {
        assert!(audit.contains(words), "{audit}");
    }
    let doctor = text(1, &["doctor", "convert", &log]);
    assert!(!audit.contains("purged") && !doctor.contains("purged"), "{audit}\n{doctor}");
}

#[test]
fn a_backup_gives_each_job_its_own_likely_reason() {
    let backup = fixture("reports/parent-collected/detached-child.snap");
    for (job, clue) in [("cron", "1 child is older than the job, which entry 46"), ("tock", "at entry 76")] {
        let cause = &report(1, &[job, &backup])["faults"][0]["causes"][0];
        let explanation = cause["explanation"].as_str().unwrap();
        assert!(explanation.contains(clue) && explanation.matches("likely reason").count() == 1, "{explanation}");
        assert_eq!(cause["rule"], "base");
    }
}

#[test]
fn a_cause_without_a_clue_stays_unknown() {
    // Garbage collection has removed the child of `sweep` that lost its ParentID.
    let audit = text(1, &["audit", &fixture("reports/parent-collected/backup.snap")]);
    let (convert, sweep) = audit.split_once("sweep").unwrap();
    assert!(convert.contains("3 children are older than the job, which entry 58"), "{audit}");
    assert!(!sweep.contains("the same") && !sweep.contains("likely"), "{audit}");
}
