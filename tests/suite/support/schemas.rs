//! Checks JSON answers against their schemas.
//!
//! The validator takes long to compile, so these checks need `--features schema-checks`, which `.ci/run --full` passes.
//! A test that asserts nothing else must be ignored without that feature.

use serde_json::Value;

/// Checks a document against `docs/schema/NAME.schema.json`.
pub fn check_schema(name: &str, document: &Value) {
    check_against(&format!("docs/schema/{name}.schema.json"), document);
}

/// Checks a SARIF log against the schema that OASIS published.
pub fn check_sarif(document: &Value) {
    check_against("fixtures/sarif-2.1.0.schema.json", document);
}

#[cfg(not(feature = "schema-checks"))]
fn check_against(_file: &str, _document: &Value) {}

#[cfg(feature = "schema-checks")]
fn check_against(file: &str, document: &Value) {
    use std::sync::Arc;

    use super::memo::Memo;

    static VALIDATORS: Memo<Arc<jsonschema::Validator>> = Memo::new();
    let validator = VALIDATORS.get(file, || Arc::new(compile(file)));
    let errors: Vec<String> = validator.iter_errors(document).map(|e| format!("{}: {e}", e.instance_path())).collect();
    assert!(errors.is_empty(), "{file}: {errors:#?}");
}

#[cfg(feature = "schema-checks")]
fn compile(file: &str) -> jsonschema::Validator {
    let text = std::fs::read_to_string(format!("{}/{file}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    // SARIF's pattern for a language has an unescaped bracket, which only JavaScript accepts.
    let text = text.replace("[a-zA-Z]{2}]?$", "[a-zA-Z]{2}\\\\]?$");
    jsonschema::validator_for(&serde_json::from_str(&text).unwrap()).unwrap()
}

/// `.ci/run --full` includes the ignored tests, so this one also fails if it stops passing the feature.
#[test]
#[cfg_attr(not(feature = "schema-checks"), ignore = "needs --features schema-checks")]
fn an_answer_without_its_keys_is_refused() {
    let checked = std::panic::catch_unwind(|| check_schema("audit", &serde_json::json!({})));
    assert!(checked.is_err(), "no schema is checked; pass --features schema-checks");
}
