//! Builds the rows of the tables ACLPolicies and ACLTokens (docs/nomad/state-rows.md 6.3, 6.4).

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use blake2::{Blake2b256, Digest};

use super::bodies::{Bodies, RowError, field, object};
use super::row::Row;
use crate::fsm::table::TableRow;

pub fn policy(row: &TableRow, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut policy = object(bodies, "ACLPolicy", row.origin)?;
    policy.set("RulesJSON", Row::Null);
    let mut hash = Blake2b256::new();
    for key in &["Name", "Description", "Rules"] {
        hash.update(policy.text(key));
    }
    for key in &["Namespace", "JobID", "Group", "Task"] {
        hash.update(policy["JobACL"].text(key));
    }
    set_missing_hash(&mut policy, hash);
    Ok(policy)
}

pub fn token(row: &TableRow, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut token = object(bodies, "ACLToken", row.origin)?;
    // An update of a token keeps these fields from the token's first write.
    for key in ["SecretID", "CreateTime"] {
        token.set(key, field(bodies, "ACLToken", key, row.first)?);
    }
    let mut hash = Blake2b256::new();
    for key in &["Name", "Type"] {
        hash.update(token.text(key));
    }
    for name in token.list("Policies").iter().filter_map(Row::as_text) {
        hash.update(name);
    }
    hash.update(if token["Global"] == Row::Bool(true) { "global" } else { "local" });
    for role in token.list("Roles") {
        hash.update(role.text("ID"));
    }
    set_missing_hash(&mut token, hash);
    Ok(token)
}

/// Sets the field `Hash` of a row, unless the row already has a hash.
pub(super) fn set_missing_hash(row: &mut Row, hash: Blake2b256) {
    if row.text("Hash").is_empty() {
        row.set("Hash", STANDARD.encode(hash.finalize()));
    }
}
