//! Plays back the answers that a real Nomad and a real Consul gave, and lets a test replace some of them.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, LazyLock, Mutex};

use serde_json::Value;

use crate::support::commands::fixture;
use crate::support::run::{Output, run_with_variables};

/// For each token, the answer to each request.
static RECORDING: LazyLock<Value> = LazyLock::new(|| unpacked(&recorded("answers.json.xz")));
static CSI_RECORDING: LazyLock<Value> = LazyLock::new(|| unpacked(&fixture("servers/live-csi/answers.json.xz")));

pub fn unpacked(path: &str) -> Value {
    let packed = std::fs::read(path).unwrap();
    let mut text = String::new();
    lzma_rust2::XzReader::new(&packed[..], true).read_to_string(&mut text).unwrap();
    serde_json::from_str(&text).unwrap()
}

pub fn recorded(name: &str) -> String {
    fixture(&format!("servers/live-answers/{name}"))
}

/// The tokens with which the recordings were made.
#[derive(Clone, Copy)]
pub enum Token {
    /// It has the recommended policy.
    Recommended,
    /// It has the policy `read` in the namespace `shop`.
    Shop,
    /// It has the recommended policy, in the cluster with CSI plugins.
    OfCsiCluster,
}

impl Token {
    fn cluster(self) -> &'static Value {
        if matches!(self, Token::OfCsiCluster) { &CSI_RECORDING } else { &RECORDING }
    }

    fn recording(self) -> &'static Value {
        &self.cluster()[if matches!(self, Token::Shop) { "shop" } else { "recommended" }]
    }

    pub fn secret(self) -> &'static str {
        self.recording()["secret"].as_str().unwrap()
    }
}

#[derive(Clone)]
pub struct Answer {
    pub status: u16,
    pub headers: Vec<String>,
    pub body: String,
    pub delivery: Delivery,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Delivery {
    Whole,
    /// The connection is closed after half of the body.
    Half,
    /// The body follows `[`, and is repeated for ever.
    Endless,
    Never,
    /// The connection is closed without an answer.
    Dropped,
}

impl Answer {
    pub fn set(&mut self, status: u16, body: &str) {
        self.status = status;
        self.body = body.to_owned();
    }

    pub fn edit(&mut self, change: impl FnOnce(&mut Value)) {
        let mut body = serde_json::from_str(&self.body).unwrap();
        change(&mut body);
        self.body = body.to_string();
    }
}

/// Gets the path of a request with its query and without `/v1/`, and may change the recorded answer.
type Change = dyn Fn(&str, &mut Answer) + Send + Sync;

pub struct PlayedCluster {
    pub address: String,
    token: Token,
    /// The method and the path of each request.
    requests: Arc<Mutex<Vec<String>>>,
}

impl PlayedCluster {
    pub fn new(token: Token) -> Self {
        PlayedCluster::changed(token, |_, _| {})
    }

    pub fn changed(token: Token, change: impl Fn(&str, &mut Answer) + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let requests = Arc::<Mutex<Vec<String>>>::default();
        let change = Arc::new(change);
        let seen = requests.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let seen = seen.clone();
                let change = change.clone();
                std::thread::spawn(move || serve(stream, token, &seen, &*change));
            }
        });
        PlayedCluster { address, token, requests }
    }

    pub fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }

    /// Counts the GET requests whose paths have this beginning.
    pub fn count(&self, start: &str) -> usize {
        self.requests().iter().filter(|request| request.starts_with(&format!("GET /v1/{start}"))).count()
    }

    /// Runs raftscope with `--live`, and fails if it prints the token. `variables` override the usual ones.
    pub fn run_with(&self, variables: &[(&str, &str)], line: &str) -> Output {
        let usual =
            [("NOMAD_ADDR", &*self.address), ("CONSUL_HTTP_ADDR", &self.address), ("NOMAD_TOKEN", self.token.secret())];
        let program = Path::new(env!("CARGO_BIN_EXE_raftscope"));
        let output = run_with_variables(program, &[&usual, variables].concat(), line.split(' ').chain(["--live"]));
        assert!(!format!("{}{}", output.stdout, output.stderr).contains(self.token.secret()), "{line} shows the token");
        output
    }

    pub fn run_line(&self, code: i32, line: &str) -> Output {
        self.run_with(&[], line).expect_code(code)
    }
}

/// Returns `None` when the client has gone.
fn serve(mut stream: TcpStream, token: Token, seen: &Mutex<Vec<String>>, change: &Change) -> Option<()> {
    let mut lines = BufReader::new(stream.try_clone().ok()?).lines().map_while(Result::ok);
    loop {
        let head: Vec<_> = lines.by_ref().take_while(|line| !line.is_empty()).collect();
        let (request, _) = head.first()?.rsplit_once(' ')?;
        seen.lock().unwrap().push(request.to_owned());
        let path = request.split_once("/v1/")?.1;
        let mut answer = recorded_answer(token, path);
        change(path, &mut answer);
        let Answer { status, headers, body, delivery } = answer;
        let length =
            if delivery == Delivery::Endless { String::new() } else { format!("Content-Length: {}\r\n", body.len()) };
        let head = format!("HTTP/1.1 {status} X\r\n{}\r\n{length}\r\n", headers.join("\r\n"));
        match delivery {
            Delivery::Whole => stream.write_all((head + &body).as_bytes()).ok()?,
            Delivery::Half => return stream.write_all((head + &body[..body.len() / 2]).as_bytes()).ok(),
            Delivery::Dropped => return None,
            Delivery::Never => return lines.next().map(drop),
            Delivery::Endless => {
                stream.write_all((head + "[").as_bytes()).ok()?;
                while stream.write_all(body.as_bytes()).is_ok() {}
                return None;
            }
        }
    }
}

/// Leaves out the parameters that do not choose a recorded answer. Consul's has all checks, whatever the filter.
pub fn plain(path: &str) -> String {
    path.split("?filter=").next().unwrap().replace("&stale=true", "").replace("?stale=true", "")
}

pub fn recorded_answer(token: Token, path: &str) -> Answer {
    let answers = token.recording()["answers"].as_object().unwrap();
    let wanted = plain(path);
    let endpoint = wanted.split(['?', '&']).next().unwrap();
    let answer =
        answers.iter().find(|(known, _)| known.starts_with(endpoint) && plain(known) == wanted).map(|(_, own)| own);
    let headers = vec![format!("Date: {}", token.cluster()["date"].as_str().unwrap())];
    let (status, body) = match answer {
        Some(answer) => (answer["status"].as_u64().unwrap() as u16, answer["body"].as_str().unwrap().to_owned()),
        None => (501, format!("{path} was not recorded")),
    };
    Answer { status, headers, body, delivery: Delivery::Whole }
}
