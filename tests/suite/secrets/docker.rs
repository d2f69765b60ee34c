//! Docker's errors lose what they quote of a task's configuration, even where the job is not known.

use raftscope::entry::redact::Redactor;

use crate::support::commands::fixture;

/// Docker 20.10 and Nomad 1.11.3 wrote these errors; only the host's directories were renamed. Every value from a
/// job contains `zq`.
#[test]
fn no_copy_of_a_command_or_a_setting_stays() {
    let file = std::fs::read(fixture("oracles/secrets/docker-errors.json")).unwrap();
    let errors: Vec<String> = serde_json::from_slice(&file).unwrap();
    let hidden: Vec<_> = errors.iter().map(|error| Redactor::hiding().without_credentials(error)).collect();
    for (error, hidden) in errors.iter().zip(&hidden) {
        assert!(error.contains("zq") && !hidden.contains("zq"), "{hidden}");
    }
    assert!(hidden[0].contains(r#"exec: "[Command#1]/serve": stat [Command#1]/serve: no such file or directory"#));
}
