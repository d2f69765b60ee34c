//! The table of checks in `docs/doctor.md`, made from the checks.

use std::path::Path;

use super::Problem;
use super::checks::CHECKS;

pub(super) struct ManualRow {
    pub finds: &'static str,
    pub severity: ManualSeverity,
}

pub(super) enum ManualSeverity {
    Error,
    Warning,
    /// An error otherwise.
    WarningIf(&'static str),
}

#[test]
fn the_table_of_checks_is_made_from_the_checks() {
    const START: &str = "| check | finds | severity |\n| --- | --- | --- |\n";
    let audit = ManualRow { finds: "a wrong count in a job summary, as `audit` does", severity: ManualSeverity::Error };
    let mut rows = Vec::from_iter(CHECKS.iter().map(|check| (check.name(), check.manual())));
    rows.push((Problem::WRONG_COUNT, audit));
    rows.sort_by_key(|(name, _)| *name);
    let made = String::from_iter(rows.iter().map(|(name, ManualRow { finds, severity })| {
        let severity = match severity {
            ManualSeverity::Error => "error".to_owned(),
            ManualSeverity::Warning => "warning".to_owned(),
            ManualSeverity::WarningIf(condition) => format!("warning if {condition}"),
        };
        format!("| `{name}` | {finds} | {severity} |\n")
    }));
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/doctor.md");
    let text = std::fs::read_to_string(&page).unwrap();
    let (head, rest) = text.split_once(START).unwrap();
    let (table, tail) = rest.split_at(rest.find("\n\n").unwrap() + 1);
    if std::env::var_os("BLESS").is_some() {
        std::fs::write(&page, format!("{head}{START}{made}{tail}")).unwrap();
    } else {
        assert_eq!(table, made, "run this test with BLESS=1");
    }
}
