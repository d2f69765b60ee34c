//! Fetches the page and the other files of Nomad's web UI from an agent, and keeps them in memory.
//!
//! The page gets raftscope's *time bar*, with which the user chooses the moment to show.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use hyper::body::Bytes;

use super::agent::{NomadProgram, UiAgent, UiError};

/// The endings of files, and their media types.
const MEDIA_TYPES: &[(&str, &str)] = &[
    (".js", "text/javascript; charset=utf-8"),
    (".css", "text/css; charset=utf-8"),
    (".svg", "image/svg+xml"),
    (".png", "image/png"),
    (".jpg", "image/jpeg"),
    (".gif", "image/gif"),
    (".ico", "image/x-icon"),
    (".woff", "font/woff"),
    (".woff2", "font/woff2"),
    (".ttf", "font/ttf"),
];

/// A browser reads the rules for view transitions before it draws anything, so these styles go before the body.
const PAGE_STYLE: &str = concat!("<style>", include_str!("page/page.css"), "</style>");

const TIME_BAR: &str = concat!(
    "<div id=\"raftscope\"><template><style>",
    include_str!("page/bar.css"),
    include_str!("page/incidents.css"),
    "</style>",
    include_str!("page/bar.html"),
    "</template></div><script src=\"/raftscope/page.js\"></script>"
);

pub struct UiFiles {
    agent: UiAgent,
    /// The page as the agent serves it. The agent answers with it for every path that is not a file.
    original_page: Bytes,
    /// The page with the time bar added.
    pub(super) page: Bytes,
    fetched: Mutex<HashMap<String, Bytes>>,
}

impl UiFiles {
    /// Starts an agent, and fetches what the first page needs.
    pub fn start(program: NomadProgram) -> Result<Self, UiError> {
        let agent = UiAgent::start(program.clone())?;
        let original = String::from_utf8_lossy(&agent.get("/ui/")?).into_owned();
        let page = with_time_bar(&original).ok_or(UiError::NoUi(program.0))?;
        let files =
            UiFiles { agent, original_page: original.clone().into(), page: page.into(), fetched: Mutex::default() };
        for path in linked_files(&original) {
            files.get(path)?;
        }
        Ok(files)
    }

    /// Returns a file of the UI, or `None` if there is no such file. Each file is fetched only once.
    pub(super) fn get(&self, path: &str) -> Result<Option<Bytes>, UiError> {
        if let Some(file) = self.fetched().get(path) {
            return Ok(Some(file.clone()));
        }
        let file = Bytes::from(self.agent.get(path)?);
        if file == self.original_page {
            return Ok(None);
        }
        self.fetched().insert(path.to_owned(), file.clone());
        Ok(Some(file))
    }

    fn fetched(&self) -> MutexGuard<'_, HashMap<String, Bytes>> {
        self.fetched.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the media type of a path that can only name a file of the UI, and `None` for any other path. That keeps all
/// other requests away from the agent.
pub(super) fn media_type(path: &str) -> Option<&'static str> {
    let name = path.strip_prefix("/ui/")?;
    let is_plain = !name.contains("..") && name.chars().all(|c| c.is_ascii_alphanumeric() || "/._-@~".contains(c));
    if !is_plain {
        return None;
    }
    MEDIA_TYPES.iter().find(|(ending, _)| name.ends_with(ending)).map(|(_, media_type)| *media_type)
}

fn linked_files(page: &str) -> impl Iterator<Item = &str> {
    page.split('"').filter(|text| text.starts_with("/ui/assets/") && media_type(text).is_some())
}

/// Inserts the time bar at the start of the page's body, because our script must run before Nomad's. Returns `None` for
/// the placeholder page of a build without the UI, which has no script.
fn with_time_bar(page: &str) -> Option<String> {
    if !linked_files(page).any(|path| path.ends_with(".js")) {
        return None;
    }
    let body = page.find("<body")?;
    let (head, rest) = page.split_at(body);
    let (body_tag, content) = rest.split_at(rest.find('>')? + 1);
    Some([head, PAGE_STYLE, body_tag, TIME_BAR, content].concat())
}
