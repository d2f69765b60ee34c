//! The sections of a page, and the navigation that lists them.
//!
//! Browsers unfold a `<details>` element if a link or a search leads into it, so a folded section has its ID inside.

use maud::{Markup, html};

/// A section with more rows than this is folded.
const SHORT: usize = 12;

/// A section that has something to say. A function that would return an empty one returns `None`.
pub struct PageSection {
    id: &'static str,
    title: &'static str,
    link_text: &'static str,
    /// Says what the section has, if it is folded.
    preview: Option<String>,
    body: Markup,
}

impl PageSection {
    pub fn new(id: &'static str, title: &'static str, body: Markup) -> Self {
        PageSection { id, title, link_text: title, preview: None, body }
    }

    /// Gives the section a shorter name in the navigation.
    pub fn linked_as(self, link_text: &'static str) -> Self {
        PageSection { link_text, ..self }
    }

    pub fn folded(self, preview: impl Into<String>) -> Self {
        PageSection { preview: Some(preview.into()), ..self }
    }

    pub fn folded_if_long(self, rows: usize, preview: impl Into<String>) -> Self {
        if rows > SHORT { self.folded(preview) } else { self }
    }

    pub fn unfolded(self) -> Self {
        PageSection { preview: None, ..self }
    }
}

pub fn navigation(sections: &[PageSection]) -> Markup {
    html! {
        @if sections.len() > 1 {
            nav { @for section in sections { a href={ "#" (section.id) } { (section.link_text) } " " } }
        }
    }
}

pub fn all(sections: &[PageSection]) -> Markup {
    html! {
        @for PageSection { id, title, preview, body, .. } in sections {
            @match preview {
                Some(preview) => section.folded { details {
                    summary { h2 { (title) } " " span.quiet { (preview) } }
                    div id=(id) { (body) }
                } },
                None => section id=(id) { h2 { (title) } (body) },
            }
        }
    }
}
