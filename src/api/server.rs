//! HTTP on a Unix socket that only its owner can reach.

use std::convert::Infallible;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::rc::Rc;
use std::{env, io};

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tempfile::TempDir;
use tokio::task::{self, LocalSet};

use super::ReadApi;
use super::request::ApiRequest;
use crate::entry::json_text;

const SOCKET_NAME: &str = "api.sock";

/// Only searches have a body that matters.
const BODY_LIMIT: usize = 1 << 20;

/// A listening socket in a private folder, which is removed when this is dropped.
pub struct ApiSocket {
    listener: UnixListener,
    folder: TempDir,
}

impl ApiSocket {
    /// Falls back to `/tmp`, because the path of a socket is limited to about 100 bytes and must fit into a URL.
    pub fn bind() -> io::Result<Self> {
        let is_plain = |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || "/._-+".contains(c));
        let preferred = std::path::absolute(env::temp_dir()).ok().filter(|dir| dir.to_str().is_some_and(is_plain));
        preferred.and_then(|dir| Self::bind_in(&dir).ok()).map_or_else(|| Self::bind_in(Path::new("/tmp")), Ok)
    }

    fn bind_in(parent: &Path) -> io::Result<Self> {
        let private = Permissions::from_mode(0o700);
        let folder = tempfile::Builder::new().prefix("raftscope-").permissions(private).tempdir_in(parent)?;
        let listener = UnixListener::bind(folder.path().join(SOCKET_NAME))?;
        listener.set_nonblocking(true)?;
        Ok(ApiSocket { listener, folder })
    }

    /// The value for `NOMAD_ADDR`.
    pub fn address(&self) -> String {
        format!("unix://{}", self.folder.path().join(SOCKET_NAME).display())
    }

    /// Answers requests on this thread while `work` runs on another.
    pub fn serve_during<T: Send + 'static>(
        self,
        api: Rc<ReadApi>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
        LocalSet::new().block_on(&runtime, async {
            task::spawn_local(accept(tokio::net::UnixListener::from_std(self.listener)?, api));
            Ok(task::spawn_blocking(work).await?)
        })
    }
}

async fn accept(listener: tokio::net::UnixListener, api: Rc<ReadApi>) {
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            // Probably out of file descriptors: let open connections finish.
            task::yield_now().await;
            continue;
        };
        // A process in another PID namespace shows as 0.
        let pid = stream.peer_cred().ok().and_then(|peer| peer.pid()).filter(|pid| *pid > 0);
        let api = api.clone();
        let service = service_fn(move |request| respond(api.clone(), request, pid));
        task::spawn_local(http1::Builder::new().half_close(true).serve_connection(TokioIo::new(stream), service));
    }
}

async fn respond(
    api: Rc<ReadApi>,
    request: Request<Incoming>,
    pid: Option<i32>,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let (head, body) = request.into_parts();
    let body = Limited::new(body, BODY_LIMIT).collect().await.map(|body| body.to_bytes()).unwrap_or_default();
    let request = ApiRequest::new(head.method, &head.uri, body, pid);
    let mut response = Response::new(Full::default());
    let headers = response.headers_mut();
    headers.insert("x-nomad-index", api.replay.reached.index.0.into());
    headers.insert("x-nomad-lastcontact", HeaderValue::from_static("0"));
    headers.insert("x-nomad-knownleader", HeaderValue::from_static("true"));
    *response.body_mut() = match api.answer(&request) {
        Ok(reply) => {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
            if let Some(index) = reply.index {
                headers.insert("x-nomad-index", index.0.into());
            }
            if let Some(Ok(token)) = reply.next_token.map(HeaderValue::try_from) {
                headers.insert("x-nomad-nexttoken", token);
            }
            if request.is_pretty() { indented(&reply.json).into() } else { reply.json.into() }
        }
        Err(error) => {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
            *response.status_mut() = error.status();
            error.to_string().into()
        }
    };
    Ok(response)
}

fn indented(json: &[u8]) -> Vec<u8> {
    let mut text = Vec::new();
    json_text::indent(json, &mut text, 0);
    text.push(b'\n');
    text
}
