//! The table of checks in `docs/doctor.md`, made from the checks.

use std::path::Path;

use super::checks::{CheckId, CheckInfo};
use super::problems::problem::Problem;

#[test]
fn the_table_of_checks_is_made_from_the_checks() {
    const START: &str = "| check | finds |\n| --- | --- |\n";
    let audit = CheckInfo::new(Problem::WRONG_COUNT, "a wrong count in a job summary, as `audit` does");
    let mut rows = Vec::from_iter(CheckId::ALL.iter().map(|check| check.info()).chain([&audit]));
    rows.sort_by_key(|info| info.name);
    let made = String::from_iter(rows.iter().map(|CheckInfo { name, finds, .. }| format!("| `{name}` | {finds} |\n")));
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
