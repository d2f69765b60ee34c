//! `report`, as an HTML page, in a browser and as Markdown.

#[cfg(unix)]
mod browser;
mod markdown;
pub mod page;
