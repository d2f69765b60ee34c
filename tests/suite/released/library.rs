//! Released library items keep compiling.
//!
//! `library/` has a copy of each released example that used the library in a new way, so `examples/` is free to change.
//! If a copy stops compiling, correct the library and not the copy.

// The examples are compiled, but not run. They are older than our lints.
#![allow(dead_code, deprecated, clippy::disallowed_methods, clippy::pedantic)]

use raftscope::entry::json::BodyWriter;
use raftscope::evidence::{self, LogType};
use raftscope::fsm::rules::{Rules, Version};
use raftscope::redact::Redactor;
use raftscope::replay::rules::{Chosen, RulesFrom};
use raftscope::types::Index;

use crate::support::cases::fixture;

#[path = "library/00c6aac/examples/fuzz_seeds.rs"]
mod fuzz_seeds;
#[path = "library/db9b751/examples/fuzz_seeds.rs"]
mod fuzz_seeds_db9b751;
mod paths;
#[path = "library/00c6aac/examples/scan_log.rs"]
mod scan_log;
#[path = "library/db9b751/examples/scan_log.rs"]
mod scan_log_db9b751;

/// Replaces a C library that is no longer a dependency. Importing it is the only change to the copies of `fuzz_seeds.rs`.
mod liblzma {
    pub mod write {
        use lzma_rust2::{XzOptions, XzWriter};

        pub struct XzEncoder;

        impl XzEncoder {
            #[allow(clippy::new_ret_no_self)]
            pub fn new(out: Vec<u8>, level: u32) -> XzWriter<Vec<u8>> {
                XzWriter::new(out, XzOptions::with_preset(level)).unwrap()
            }
        }
    }
}

#[test]
fn old_functions_open_a_log_and_write_a_body() {
    assert_eq!(evidence::open(&fixture("horizontal_hey")).unwrap().log.bounds(), Some((Index(1), Index(3045))));
    let command = b"\x05\x81\xa5JobID\xa3web";
    let mut json = Vec::new();
    assert!(BodyWriter::new().record(LogType::Command, command, &mut Redactor::showing(), &mut json).unwrap());
    assert_eq!(json, br#"{"JobID":"web"}"#);
}

#[test]
fn chosen_rules_can_be_built_from_others() {
    let rules = Rules::for_version(Version::new(1, 0, 4));
    let chosen = Chosen { also_possible: vec![Version::new(1, 0, 3)], ..Chosen::new(rules.clone(), RulesFrom::Flag) };
    assert_eq!(chosen.rules_at(Index(1)), rules);
}
