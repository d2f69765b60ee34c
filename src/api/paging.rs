//! The order of lists, their filters and their pages. Tokens are Nomad's own, because its commands print them.

use std::cmp::Reverse;
use std::fmt;

use raftscope_engine::filter_expression::FilterExpression;

use super::ApiCall;
use super::reply::{ApiError, ApiReply, ApiResult};
use super::request::invalid;
use crate::fsm::id::Id;
use crate::fsm::row::Indexes;
use crate::fsm::table::{RowKey, global};
use crate::rows::Row;

/// A row's position in a list. All rows of a list use the same variant.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PageToken {
    Id(Id),
    Created(u64, Id),
    Name(RowKey),
    /// The latest change first. Several rows can share one.
    Modified(Reverse<u64>),
}

impl PageToken {
    /// Parses a token of the same variant as this one.
    fn parse_alike(&self, text: &str) -> Option<Self> {
        match (self, text.split_once('.')) {
            (PageToken::Id(_), _) => Some(PageToken::Id(Id::new(text))),
            (PageToken::Created(..), Some((index, id))) => Some(PageToken::Created(index.parse().ok()?, Id::new(id))),
            (PageToken::Name(key), _) if key.namespace.is_empty() => Some(PageToken::Name(global(text))),
            (PageToken::Name(_), Some((namespace, name))) => Some(PageToken::Name(RowKey::new(namespace, name))),
            (PageToken::Modified(_), _) => Some(PageToken::Modified(Reverse(text.parse().ok()?))),
            (_, None) => None,
        }
    }
}

impl fmt::Display for PageToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PageToken::Id(id) => id.fmt(f),
            PageToken::Created(index, id) => write!(f, "{index}.{id}"),
            PageToken::Modified(Reverse(index)) => index.fmt(f),
            PageToken::Name(key) if key.namespace.is_empty() => key.id.fmt(f),
            PageToken::Name(key) => write!(f, "{}.{}", key.namespace, key.id),
        }
    }
}

impl ApiCall<'_> {
    /// Allocations, evaluations and deployments are listed by age, or by ID if there is a prefix.
    pub(super) fn position(&self, id: &Id, indexes: Indexes) -> PageToken {
        match self.request.text("prefix") {
            Some(_) => PageToken::Id(id.clone()),
            None => PageToken::Created(indexes.create.0, id.clone()),
        }
    }

    /// Sorts the rows, and builds those of the requested page.
    pub(super) fn reply_page<T: Copy>(
        &self,
        rows: impl Iterator<Item = T>,
        position: impl Fn(T) -> PageToken,
        build: impl Fn(T) -> ApiResult<Row>,
    ) -> ApiResult {
        self.reply_stubs(rows, position, &build, &build)
    }

    /// Sorts the rows, and builds a `stub` for each row of the requested page. As on a server, a filter sees the
    /// `whole` row.
    pub(super) fn reply_stubs<T: Copy>(
        &self,
        rows: impl Iterator<Item = T>,
        position: impl Fn(T) -> PageToken,
        whole: impl Fn(T) -> ApiResult<Row>,
        stub: impl Fn(T) -> ApiResult<Row>,
    ) -> ApiResult {
        let (positions, rows): (Vec<_>, Vec<_>) = rows.map(|row| (position(row), row)).unzip();
        self.reply_numbered(positions, &|n| whole(rows[n]), &|n| stub(rows[n]))
    }

    /// Takes rows by their number, so that it is compiled once for all lists.
    fn reply_numbered(
        &self,
        positions: Vec<PageToken>,
        whole: &dyn Fn(usize) -> ApiResult<Row>,
        stub: &dyn Fn(usize) -> ApiResult<Row>,
    ) -> ApiResult {
        let reverse = self.request.flag("reverse")?;
        let order = |a: &PageToken, b: &PageToken| if reverse { b.cmp(a) } else { a.cmp(b) };
        let mut rows: Vec<_> = positions.into_iter().zip(0..).collect();
        if let (Some(text), Some((any, _))) = (self.request.text("next_token"), rows.first()) {
            let first =
                any.parse_alike(text).ok_or_else(|| invalid("next_token", text, "the previous page's token"))?;
            rows.retain(|(token, _)| order(token, &first).is_ge());
        }
        rows.sort_by(|a, b| order(&a.0, &b.0));
        let size = self.request.number("per_page")?.filter(|size| *size > 0);
        let size = size.and_then(|size| size.try_into().ok()).unwrap_or(usize::MAX);
        if let Some(text) = self.request.text("filter") {
            let invalid = |reason| ApiError::BadRequest(format!("invalid filter {text:?}: {reason}"));
            let filter = FilterExpression::parse(text).map_err(invalid)?;
            let mut matching = Vec::new();
            for (token, row) in rows {
                // With its secrets hidden, or a filter could guess them.
                let shown = self.shown_fields(&whole(row)?, &|field| filter.reads(field))?;
                if filter.matches(&shown).map_err(invalid)? {
                    matching.push((token, row));
                }
                if matching.len() > size {
                    break;
                }
            }
            rows = matching;
        }
        let page = self.reply_list(rows.iter().take(size).map(|(_, row)| stub(*row)))?;
        Ok(ApiReply { next_token: rows.get(size).map(|(token, _)| token.to_string()), ..page })
    }
}
