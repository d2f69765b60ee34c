//! The report as one HTML page. It fetches nothing, and shows everything without JavaScript too.
//!
//! Names on the page come from others. The template escapes them, and so does [`data`] for the script. The page's
//! Content-Security-Policy allows only its own style and script, by their hashes.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use sha2::{Digest, Sha256};

use crate::render::text::visible;
use crate::report::ReportPage;

mod appendix;
mod chart;
mod cluster;
mod counts;
mod data;
mod header;
mod text;

const STYLE: &str = include_str!("style.css");
const SCRIPT: &str = include_str!("page.js");

/// The first bytes of every page. Only files that begin like this may be overwritten.
pub const MARK: &str = "<!DOCTYPE html><html lang=\"en\"><head><meta charset=\"utf-8\">\
                        <meta name=\"generator\" content=\"raftscope";

pub fn page(page: &ReportPage) -> String {
    let title = format!("raftscope: {}", visible(&page.report.evidence.path));
    let generator = concat!("raftscope ", env!("CARGO_PKG_VERSION"));
    let policy = format!(
        "default-src 'none'; style-src '{}'; script-src '{}'; img-src data:; base-uri 'none'; form-action 'none'",
        hash(STYLE),
        hash(SCRIPT)
    );
    let markup = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="generator" content=(generator);
                meta http-equiv="Content-Security-Policy" content=(policy);
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                meta name="referrer" content="no-referrer";
                link rel="icon" href="data:,";
                title { (title) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                (chart::definitions(&page.log))
                header { (header::head(page)) }
                main { (body(page)) }
                (data::times(&page.log))
                script { (PreEscaped(SCRIPT)) }
            }
        }
    };
    markup.into_string()
}

/// The hash by which the policy knows a style or a script.
fn hash(text: &str) -> String {
    format!("sha256-{}", STANDARD.encode(Sha256::digest(text.as_bytes())))
}

fn body(page: &ReportPage) -> Markup {
    let explained: text::EntrySet = page.log.entries.iter().map(|entry| entry.index).collect();
    html! {
        (counts::faults(page, &explained))
        (cluster::section(&page.log))
        (counts::other_parents(page, &explained))
        (appendix::entries(page))
        (appendix::about(page))
    }
}
