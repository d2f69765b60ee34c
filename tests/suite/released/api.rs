//! `.ci/api` reports every kind of break, and no compatible change.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A module's items before and after a change.
type Change = (&'static str, &'static str);

const BREAKS: &[Change] = &[
    ("pub fn f() {}", "pub(crate) fn f() {}"),
    ("pub fn f() {}", "#[doc(hidden)] pub fn f() {}"),
    ("pub fn f(_: u8) {}", "pub fn f(_: u16) {}"),
    ("pub fn f<T>(_: T) {}", "pub fn f<T: Send>(_: T) {}"),
    ("pub const fn f() {}", "pub fn f() {}"),
    ("pub const C: u8 = 1;", "pub const C: u16 = 1;"),
    ("pub type T = std::io::Error;", "pub type T = std::fmt::Error;"),
    ("pub struct S; pub use S as Alias;", "pub struct S;"),
    ("pub mod m { pub struct S; } pub use m::*;", "pub mod m { pub struct S; }"),
    ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, pub b: u8 }"),
    ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, b: u8 }"),
    ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, #[doc(hidden)] pub b: u8 }"),
    ("pub struct S { pub a: u8 }", "#[non_exhaustive] pub struct S { pub a: u8 }"),
    ("pub struct S { pub a: u8, b: u8 }", "pub struct S { pub a: i8, b: u8 }"),
    ("pub struct S(pub u8);", "pub struct S(pub u8, pub u8);"),
    ("pub struct S;", "pub struct S {}"),
    ("pub struct S(u8);", "pub struct S(std::rc::Rc<u8>);"),
    ("#[derive(Clone)] pub struct S;", "pub struct S;"),
    ("pub struct S; impl S { pub fn f(&self) {} }", "pub struct S; impl S { pub fn f(&mut self) {} }"),
    ("pub struct S; impl From<S> for u8 { fn from(_: S) -> u8 { 0 } }", "pub struct S;"),
    ("pub enum E { A }", "pub enum E { A, B }"),
    ("pub enum E { A }", "pub enum E { A, #[doc(hidden)] B }"),
    ("pub enum E { A }", "#[non_exhaustive] pub enum E { A }"),
    ("pub enum E { A, B }", "pub enum E { B, A }"),
    ("pub enum E { A { a: u8 } }", "pub enum E { A { a: u8, b: u8 } }"),
    ("#[non_exhaustive] pub enum E { A, B }", "#[non_exhaustive] pub enum E { A }"),
    ("pub trait T {}", "pub trait T { fn f(&self); }"),
    ("pub trait T {}", "pub trait T { #[doc(hidden)] fn f(&self); }"),
    ("pub trait T {}", "pub trait T: Send {}"),
    ("pub trait T {}", "pub trait T { fn f() {} }"),
    ("pub trait T { fn f(&self) {} }", "pub trait T { fn f(&self); }"),
    ("pub trait T {} impl T for u8 {}", "pub trait T {}"),
    ("mod m { pub struct S(pub u8); } pub fn f(_: m::S) {}", "mod m { pub struct S(u8); } pub fn f(_: m::S) {}"),
];

const COMPATIBLE: &[Change] = &[
    (
        "mod a { pub struct M; } pub use a::M; pub fn f(_: M) {}",
        "mod b { pub struct M; } pub use b::*; pub fn f(_: M) {}",
    ),
    ("pub mod m { pub struct M; pub fn f(_: M) {} }", "pub mod m { pub struct M; pub fn f(_: M) {} } pub use m::M;"),
    ("pub fn f<T: Send>(a: T) {}", "pub const fn f<T>(b: T) where T: Send {} pub fn g() {}"),
    ("pub struct M { a: u8 }", "#[derive(Clone)] pub struct M { b: u16, pub c: u8 }"),
    ("pub struct M { #[doc(hidden)] pub a: () }", "pub struct M { pub b: u8, #[doc(hidden)] pub a: () }"),
    ("#[non_exhaustive] pub enum E { A }", "#[non_exhaustive] pub enum E { A, B(u8) }"),
    ("pub trait T { fn f(&self); }", "pub trait T { fn f(&self) {} fn g(&self) {} }"),
    ("pub struct M; trait Own {} impl Own for M {} impl M { fn f() {} }", "pub struct M;"),
    (
        "pub struct M; impl M { pub fn f() -> M { M } }",
        "pub struct M; mod m { impl super::M { pub fn f() -> Self { Self } } }",
    ),
];

/// Writes rustdoc's JSON of a crate with one side of each change.
fn document(dir: &Path, side: fn(&Change) -> &'static str) -> PathBuf {
    let modules = |name: &'static str, changes: &'static [Change]| {
        changes.iter().enumerate().map(move |(i, change)| format!("pub mod {name}_{i} {{ {} }}\n", side(change)))
    };
    let source: String = modules("breaks", BREAKS).chain(modules("compatible", COMPATIBLE)).collect();
    fs::write(dir.join("sample.rs"), source).unwrap();
    let flags = "-Z unstable-options --output-format json --document-private-items --document-hidden-items";
    let mut rustdoc = Command::new("rustdoc");
    rustdoc.args(flags.split(' ')).args(["--edition=2024", "--cap-lints=allow", "-o"]).arg(dir);
    assert!(rustdoc.arg(dir.join("sample.rs")).env("RUSTC_BOOTSTRAP", "1").status().unwrap().success());
    dir.join("sample.json")
}

#[track_caller]
fn guard(code: i32, json: &Path, options: &[&str]) -> String {
    let mut command = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.ci/api"));
    let output = command.arg("--listing").arg(json.with_extension("txt")).args(options).arg(json).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{text}");
    text
}

#[test]
#[ignore = "runs in CI; needs python3 and rustdoc"]
fn breaks_fail_and_compatible_changes_pass() {
    let dir = tempfile::tempdir().unwrap();
    let json = document(dir.path(), |change| change.0);
    guard(0, &json, &["--record"]);
    guard(0, &json, &[]);
    document(dir.path(), |change| change.1);
    let report = guard(1, &json, &["--record"]);
    assert_eq!(report, guard(1, &json, &[]));
    let reported: BTreeSet<_> =
        report.lines().filter_map(|line| line.strip_prefix("sample::")?.split("::").next()).collect();
    // The last one changes a type that has no public path.
    let expected: Vec<_> = (0..BREAKS.len() - 1).map(|i| format!("breaks_{i}")).chain(["_".into()]).collect();
    assert_eq!(reported, expected.iter().map(String::as_str).collect(), "{report}");
}

#[test]
#[ignore = "runs in CI; needs python3 and rustdoc"]
fn what_it_cannot_read_is_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let json = document(dir.path(), |change| change.0);
    assert!(guard(2, &json, &[]).contains("sample.txt"));
    guard(0, &json, &["--record"]);
    let text = fs::read_to_string(&json).unwrap();
    for (known, unknown) in [
        ("\"format_version\":", "\"format_version\":9"),
        ("\"primitive\":", "\"scalar\":"),
        ("\"attrs\":", "\"attributes\":"),
    ] {
        fs::write(&json, text.replace(known, unknown)).unwrap();
        assert!(guard(2, &json, &[]).contains("cannot read rustdoc's JSON"), "{unknown}");
    }
}
