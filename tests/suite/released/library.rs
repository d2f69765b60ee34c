//! Released library items keep compiling.
//!
//! `scan_log.rs` of db9b751, and `synth.rs` of both 00c6aac and db9b751, are still those in `examples/`, which
//! `cargo test` builds.

// The examples are compiled, but not run.
#![allow(dead_code, deprecated)]

use std::path::Path;

use raftscope::entry::json::BodyWriter;
use raftscope::evidence::{self, LogType};
use raftscope::fsm::rules::{Rules, Version};
use raftscope::redact::Redactor;
use raftscope::replay::rules::{Chosen, RulesFrom};
use raftscope::types::Index;
use sha2::{Digest, Sha256};

use crate::support::cases::fixture;

#[path = "library/00c6aac/examples/fuzz_seeds.rs"]
mod fuzz_seeds;
#[path = "library/db9b751/examples/fuzz_seeds.rs"]
mod fuzz_seeds_db9b751;
mod paths;
#[path = "library/00c6aac/examples/scan_log.rs"]
mod scan_log;

/// The only addition to a released example: `fuzz_seeds.rs` used a C library that is no longer a dependency.
const LIBLZMA_IMPORT: &str = "\nuse super::liblzma;\n";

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
fn the_compiled_examples_are_the_released_ones() {
    for (file, released) in [
        ("tests/suite/released/library/00c6aac/examples/fuzz_seeds.rs", "f3cde6b0bec93098"),
        ("tests/suite/released/library/00c6aac/examples/scan_log.rs", "1043451137aaa054"),
        ("tests/suite/released/library/db9b751/examples/fuzz_seeds.rs", "d8d8e82399038b5d"),
        ("examples/scan_log.rs", "af671a9cff417f2c"),
        ("examples/synth.rs", "de569aa378f88217"),
    ] {
        let text = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).unwrap();
        let hash = Sha256::digest(text.trim_end_matches(LIBLZMA_IMPORT));
        let hex: String = hash.iter().take(8).map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, released, "{file} has changed; keep the released text as a module of this test");
    }
}

#[test]
fn old_functions_open_a_log_and_write_a_body() {
    assert_eq!(evidence::open(&fixture("horizontal_hey")).unwrap().log.bounds(), Some((Index(1), Index(3045))));
    let (command, mut json) = (b"\x05\x81\xa5JobID\xa3web", Vec::new());
    assert!(BodyWriter::new().record(LogType::Command, command, &mut Redactor::showing(), &mut json).unwrap());
    assert_eq!(json, br#"{"JobID":"web"}"#);
}

#[test]
fn chosen_rules_can_be_built_from_others() {
    let rules = Rules::for_version(Version::new(1, 0, 4));
    let chosen = Chosen { also_possible: vec![Version::new(1, 0, 3)], ..Chosen::new(rules.clone(), RulesFrom::Flag) };
    assert_eq!(chosen.rules_at(Index(1)), rules);
}
