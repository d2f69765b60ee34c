//! Answers the API's requests for the services that are registered with Nomad itself, rather than with Consul.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::paging::PageToken;
use super::reply::{ApiError, ApiResult};
use super::{ApiCall, jobs};
use crate::fsm::id::Id;
use crate::fsm::table::{RowKey, TableName};
use crate::rows::Row;

type TagsByService<'r> = BTreeMap<&'r str, BTreeSet<&'r str>>;

/// Lists the services and their tags by namespace. Like Nomad, it accepts the parameter `prefix` but ignores it.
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

pub(super) fn of_job(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let job = jobs::find(call, id)?;
    let mut rows = registrations(call)?;
    rows.retain(|row| *row.text("JobID") == *job.key.id);
    call.reply_list(rows.into_iter().map(Ok))
}

pub(super) fn of_alloc(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let alloc = call.state.alloc(&Id::new(id)).ok_or(ApiError::NotFound("alloc"))?;
    let keys: BTreeSet<_> = call.state.services_of(&alloc.id).collect();
    call.reply_list(keys.into_iter().map(|key| call.stored(TableName::ServiceRegistrations, key, "service")))
}

fn registrations(call: &ApiCall<'_>) -> ApiResult<Vec<Row>> {
    let table = TableName::ServiceRegistrations;
    let rows = call.state.rows(table).filter(|(key, _)| call.request.matches_namespace(key));
    rows.map(|(key, _)| call.stored(table, key, "service")).collect()
}
