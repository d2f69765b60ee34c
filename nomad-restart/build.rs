//! The tests wait far more than they compute, so `cargo test` runs all of them at once, however few cores there are.

fn main() {
    // Cargo sets this for the tests of this package only. `--test-threads` overrides it.
    println!("cargo::rustc-env=RUST_TEST_THREADS=64");
    println!("cargo::rerun-if-changed=build.rs");
}
