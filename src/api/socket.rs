//! Serves the API on a Unix socket that only its owner can reach.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::rc::Rc;
use std::{env, io};

use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tempfile::TempDir;
use tokio::task;

use super::callers::Caller;
use super::{ReadApi, server};

const SOCKET_NAME: &str = "api.sock";

/// A listening socket in a private folder, which is removed when this is dropped.
pub struct ApiSocket {
    listener: UnixListener,
    folder: TempDir,
}

impl ApiSocket {
    /// Creates the socket in the user's temporary folder. It falls back to `/tmp`, because the path of a socket is
    /// limited to about 100 bytes and must be usable in a URL.
    pub fn bind() -> io::Result<Self> {
        let is_url_safe = |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || "/._-+".contains(c));
        if let Ok(folder) = std::path::absolute(env::temp_dir())
            && folder.to_str().is_some_and(is_url_safe)
            && let Ok(socket) = Self::bind_in(&folder)
        {
            return Ok(socket);
        }
        Self::bind_in(Path::new("/tmp"))
    }

    fn bind_in(parent: &Path) -> io::Result<Self> {
        let private = Permissions::from_mode(0o700);
        let folder = tempfile::Builder::new().prefix("raftscope-").permissions(private).tempdir_in(parent)?;
        let listener = UnixListener::bind(folder.path().join(SOCKET_NAME))?;
        listener.set_nonblocking(true)?;
        Ok(ApiSocket { listener, folder })
    }

    /// Returns the value for `NOMAD_ADDR`.
    pub fn address(&self) -> String {
        format!("unix://{}", self.folder.path().join(SOCKET_NAME).display())
    }

    /// Answers requests on this thread while `work` runs on another.
    pub fn serve_during<T: Send + 'static>(
        self,
        api: Rc<ReadApi>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        server::with_result(work, |work| self.serve(api, work))
    }

    fn serve(self, api: Rc<ReadApi>, work: server::Work) -> io::Result<()> {
        server::run(async {
            task::spawn_local(accept(tokio::net::UnixListener::from_std(self.listener)?, api));
            Ok(task::spawn_blocking(work).await?)
        })
    }
}

async fn accept(listener: tokio::net::UnixListener, api: Rc<ReadApi>) {
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            server::pause_accepting().await;
            continue;
        };
        // A process in another PID namespace has the ID 0.
        let caller = match stream.peer_cred().ok().and_then(|peer| peer.pid()) {
            Some(pid) if pid > 0 => Caller::Process(pid),
            _ => Caller::Unknown,
        };
        let api = api.clone();
        let service = service_fn(move |request| server::infallible(server::respond(api.clone(), request, caller)));
        task::spawn_local(http1::Builder::new().half_close(true).serve_connection(TokioIo::new(stream), service));
    }
}
