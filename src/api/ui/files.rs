//! The page and the other files of Nomad's web UI, each fetched once and kept in memory.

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
    /// An agent answers with this for every path that is not a file.
    original_page: Bytes,
    /// With the time bar.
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

    /// `None` if the UI has no such file.
    pub(super) fn get(&self, path: &str) -> Result<Option<Bytes>, UiError> {
        if let Some(file) = self.fetched().get(path) {
            return Ok(Some(file.clone()));
        }
        let file = Some(Bytes::from(self.agent.get(path)?)).filter(|file| *file != self.original_page);
        self.fetched().extend(file.clone().map(|file| (path.to_owned(), file)));
        Ok(file)
    }

    fn fetched(&self) -> MutexGuard<'_, HashMap<String, Bytes>> {
        self.fetched.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// `None` unless the path can only name a file of the UI: the agent gets no other request.
pub(super) fn media_type(path: &str) -> Option<&'static str> {
    let name = path.strip_prefix("/ui/")?;
    let is_plain = !name.contains("..") && name.chars().all(|c| c.is_ascii_alphanumeric() || "/._-@~".contains(c));
    MEDIA_TYPES.iter().find(|(ending, _)| is_plain && name.ends_with(ending)).map(|(_, media_type)| *media_type)
}

fn linked_files(page: &str) -> impl Iterator<Item = &str> {
    page.split('"').filter(|text| text.starts_with("/ui/assets/") && media_type(text).is_some())
}

/// Our script must run before Nomad's. `None` for the placeholder page of a build without the UI.
fn with_time_bar(page: &str) -> Option<String> {
    linked_files(page).find(|path| path.ends_with(".js"))?;
    let body = page.find("<body")?;
    let (head, rest) = page.split_at(body);
    let (body_tag, content) = rest.split_at(rest.find('>')? + 1);
    Some([head, PAGE_STYLE, body_tag, TIME_BAR, content].concat())
}
