//! Sorts and filters the lists of the API, and splits them into pages.
//!
//! A page token names the first row of the next page. Tokens have the same form as Nomad's, because its commands print
//! them.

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
    /// The row's CreateIndex and its ID.
    Created(u64, Id),
    Name(RowKey),
    /// The row's ModifyIndex, with the latest first. Several rows can have the same index.
    Modified(Reverse<u64>),
}

impl PageToken {
    /// Parses a token of the same variant as this one.
    fn parse_same_variant(&self, text: &str) -> Option<Self> {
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

/// A row of a list that has not been built yet.
struct ListedRow {
    token: PageToken,
    /// The row's position in the unsorted list.
    number: usize,
}

impl ApiCall<'_> {
    /// Returns the token of an allocation, evaluation or deployment. They are listed by age, or by ID if there is a
    /// prefix.
    pub(super) fn page_token(&self, id: &Id, indexes: Indexes) -> PageToken {
        match self.request.text("prefix") {
            Some(_) => PageToken::Id(id.clone()),
            None => PageToken::Created(indexes.create.0, id.clone()),
        }
    }

    /// Sorts the rows, and builds those of the requested page.
    pub(super) fn reply_page<T: Copy>(
        &self,
        rows: impl Iterator<Item = T>,
        page_token: impl Fn(T) -> PageToken,
        build: impl Fn(T) -> ApiResult<Row>,
    ) -> ApiResult {
        self.reply_stubs(rows, page_token, &build, &build)
    }

    /// Sorts the rows, and builds a `stub` for each row of the requested page. As on a server, a filter sees the
    /// `whole` row.
    pub(super) fn reply_stubs<T: Copy>(
        &self,
        rows: impl Iterator<Item = T>,
        page_token: impl Fn(T) -> PageToken,
        whole: impl Fn(T) -> ApiResult<Row>,
        stub: impl Fn(T) -> ApiResult<Row>,
    ) -> ApiResult {
        let (tokens, rows): (Vec<_>, Vec<_>) = rows.map(|row| (page_token(row), row)).unzip();
        self.reply_numbered(tokens, &|number| whole(rows[number]), &|number| stub(rows[number]))
    }

    /// Does the work of `reply_stubs`. It refers to rows by their number, so that it is compiled only once for all
    /// lists.
    fn reply_numbered(
        &self,
        tokens: Vec<PageToken>,
        whole: &dyn Fn(usize) -> ApiResult<Row>,
        stub: &dyn Fn(usize) -> ApiResult<Row>,
    ) -> ApiResult {
        let mut rows = self.sorted_from_next_token(tokens)?;
        let page_size = match self.request.number("per_page")? {
            None | Some(0) => usize::MAX,
            Some(size) => size.try_into().unwrap_or(usize::MAX),
        };
        if let Some(filter) = self.request.text("filter") {
            rows = self.apply_filter(filter, rows, page_size, whole)?;
        }
        let page = self.reply_list(rows.iter().take(page_size).map(|row| stub(row.number)))?;
        Ok(ApiReply { next_token: rows.get(page_size).map(|row| row.token.to_string()), ..page })
    }

    /// Sorts the rows in the requested direction, and drops those that belong to earlier pages.
    fn sorted_from_next_token(&self, tokens: Vec<PageToken>) -> ApiResult<Vec<ListedRow>> {
        let reverse = self.request.flag("reverse")?;
        let order = |a: &PageToken, b: &PageToken| if reverse { b.cmp(a) } else { a.cmp(b) };
        let mut rows: Vec<_> =
            tokens.into_iter().enumerate().map(|(number, token)| ListedRow { token, number }).collect();
        if let Some(text) = self.request.text("next_token")
            && let Some(sample) = rows.first()
        {
            let first = sample
                .token
                .parse_same_variant(text)
                .ok_or_else(|| invalid("next_token", text, "the previous page's token"))?;
            rows.retain(|row| order(&row.token, &first).is_ge());
        }
        rows.sort_by(|a, b| order(&a.token, &b.token));
        Ok(rows)
    }

    /// Returns the rows that match a filter. It stops at the first row of the next page, which provides the next token.
    fn apply_filter(
        &self,
        text: &str,
        rows: Vec<ListedRow>,
        page_size: usize,
        whole: &dyn Fn(usize) -> ApiResult<Row>,
    ) -> ApiResult<Vec<ListedRow>> {
        let invalid = |reason| ApiError::BadRequest(format!("invalid filter {text:?}: {reason}"));
        let filter = FilterExpression::parse(text).map_err(invalid)?;
        let mut matching = Vec::new();
        for row in rows {
            // The filter sees the row with its secrets hidden, because it could otherwise be used to guess them.
            let shown = self.shown_fields(&whole(row.number)?, &|field| filter.reads(field))?;
            if filter.matches(&shown).map_err(invalid)? {
                matching.push(row);
            }
            if matching.len() > page_size {
                break;
            }
        }
        Ok(matching)
    }
}
