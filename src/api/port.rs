//! Serves the API on a loopback port, to clients that have its token.

use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::rc::Rc;

use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::task;

use super::ReadApi;
use super::access::{self, AccessToken};
use super::callers::Caller;
use super::reply::ApiError;
use super::server::{self, HttpResponse};

/// A listening port on 127.0.0.1, and the token that its clients need.
pub struct ApiPort {
    listener: TcpListener,
    pub(super) number: u16,
    pub(super) token: AccessToken,
}

impl ApiPort {
    /// Listens on the port `number`. If that is 0, the system chooses a free port.
    pub fn bind(number: u16) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, number))?;
        listener.set_nonblocking(true)?;
        Ok(ApiPort { number: listener.local_addr()?.port(), listener, token: AccessToken::random()? })
    }

    /// Returns the value for `NOMAD_ADDR`.
    pub fn address(&self) -> String {
        format!("http://127.0.0.1:{}", self.number)
    }

    /// Returns the value for `NOMAD_TOKEN`.
    pub fn token(&self) -> &str {
        self.token.as_str()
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
        let token = self.token.clone();
        let respond = move |request: Request<Incoming>, caller| {
            let api = api.clone();
            let has_token = token.is_in(request.headers());
            async move {
                if !has_token {
                    let text = "the token is missing or wrong; send $NOMAD_TOKEN in the X-Nomad-Token header";
                    return server::refusal(&ApiError::Forbidden(text));
                }
                server::respond(api, request, caller).await
            }
        };
        server::run(async {
            task::spawn_local(self.accept(respond)?);
            Ok(task::spawn_blocking(work).await?)
        })
    }

    /// Returns a future that accepts connections forever. It refuses requests from the pages of other sites, and passes
    /// the rest to `respond`, which must check their token.
    pub(super) fn accept<R, F>(self, respond: R) -> io::Result<impl Future<Output = ()>>
    where
        R: Fn(Request<Incoming>, Caller) -> F + Clone + 'static,
        F: Future<Output = HttpResponse> + 'static,
    {
        let listener = tokio::net::TcpListener::from_std(self.listener)?;
        let number = self.number;
        Ok(async move {
            for caller in (0..).map(Caller::Connection) {
                let Ok((stream, _)) = listener.accept().await else {
                    server::pause_accepting().await;
                    continue;
                };
                let respond = respond.clone();
                let service = service_fn(move |request: Request<Incoming>| {
                    let response = access::check_site(request.headers(), number).map(|()| respond(request, caller));
                    server::infallible(async {
                        match response {
                            Ok(response) => response.await,
                            Err(error) => server::refusal(&error),
                        }
                    })
                });
                // The timer closes connections that send nothing.
                let mut http = http1::Builder::new();
                task::spawn_local(http.timer(TokioTimer::new()).serve_connection(TokioIo::new(stream), service));
            }
        })
    }
}
