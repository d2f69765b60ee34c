//! Tests the output of `report`: the HTML page, its behavior in a browser, and the Markdown form.

mod basis;
#[cfg(unix)]
mod browser;
pub mod markdown;
pub mod page;
mod selection;
mod subjects;
mod unexamined;
