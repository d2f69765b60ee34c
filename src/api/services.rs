//! Services that are registered with Nomad itself.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::ApiCall;
use super::paging::PageToken;
use super::reply::ApiResult;
use crate::fsm::table::{RowKey, TableName};
use crate::rows::Row;

type TagsByService<'r> = BTreeMap<&'r str, BTreeSet<&'r str>>;

/// Nomad accepts a prefix here, but lists all services.
pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    let rows = registrations(call)?;
    let mut namespaces: BTreeMap<&str, TagsByService<'_>> = BTreeMap::new();
    for row in &rows {
        let tags = namespaces.entry(row.text("Namespace")).or_default().entry(row.text("ServiceName")).or_default();
        tags.extend(row.list("Tags").iter().filter_map(Row::as_text));
    }
    call.reply_list(namespaces.iter().map(|(namespace, services)| {
        let services: Vec<_> = services.iter().map(|(name, tags)| json!({"ServiceName": name, "Tags": tags})).collect();
        Ok(json!({"Namespace": namespace, "Services": services}).into())
    }))
}

pub(super) fn read(call: &ApiCall<'_>, name: &str) -> ApiResult {
    call.reply_page(
        registrations(call)?.iter().filter(|row| row.text("ServiceName") == name),
        |row| PageToken::Name(RowKey::new(row.text("Namespace"), row.text("ID"))),
        |row| Ok(row.clone()),
    )
}

fn registrations(call: &ApiCall<'_>) -> ApiResult<Vec<Row>> {
    let table = TableName::ServiceRegistrations;
    let rows = call.state.rows(table).filter(|(key, _)| call.request.matches_namespace(key));
    rows.map(|(key, _)| call.stored(table, key, "service")).collect()
}
