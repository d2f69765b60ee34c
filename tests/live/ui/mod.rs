//! Nomad's web UI shows the same through `raftscope ui` as it does on the real server.

mod answers;
mod diagnosis;
mod page;
mod time_bar;

use std::collections::HashSet;
use std::time::Duration;

use serde_json::{Value, json};

use crate::agent::{Agent, eventually, text};
use crate::at::{act, nomad_folder, submit, wait_for};
use crate::browser::Browser;
use crate::http;
use crate::served_ui::{ServedUi, ui_command};

/// The server keeps its whole log.
const SETTINGS: &str = "server {\nraft_snapshot_threshold = 10000\n}";

const CAPABILITY: &str = "capability {\naccess_mode = \"single-node-writer\"\nattachment_mode = \"file-system\"\n}";

/// A path after `/ui/`, and words that show that the page has its data. Capitals stand for IDs.
const PAGES: &[(&str, &str)] = &[
    ("jobs?namespace=*", "web-huge"),
    ("jobs/web@default", "3 Running"),
    ("jobs/nightly@default", "nightly/periodic-"),
    ("jobs/web@default/app", "submitted using the Nomad CLI"),
    ("jobs/web@default/deployments", "Version #1"),
    ("allocations/ALLOC", "release-1"),
    ("allocations/ALLOC/server", "Task started by client"),
    ("clients", "live"),
    ("clients/NODE", "Node registered"),
    ("topology", "4 Allocs"),
    ("evaluations", "job-scaling"),
];
const OLD_STORAGE_PAGES: &[(&str, &str)] = &[("csi/volumes", "data"), ("csi/plugins", "disks")];
const STORAGE_PAGES: &[(&str, &str)] = &[("storage", "scratch"), ("storage/plugins", "disks")];

fn start_ui(version: &str, arguments: &[&str]) -> ServedUi {
    ServedUi::start(&mut ui_command(nomad_folder(version), arguments))
}

fn populate(agent: &Agent) {
    agent.write("pool.hcl", "node_pool \"storage\" {}");
    let csi = "id = \"data\"\nname = \"data\"\ntype = \"csi\"\nplugin_id = \"disks\"\nexternal_id = \"vol-1\"";
    agent.write("csi.hcl", format!("{csi}\n{CAPABILITY}"));
    agent.write("host.hcl", format!("name = \"scratch\"\ntype = \"host\"\nplugin_id = \"mkdir\"\n{CAPABILITY}"));
    act(agent, "namespace apply shop");
    act(agent, "node pool apply pool.hcl");
    for name in &["crash", "web", "huge", "nightly", "cart", "plugin"] {
        submit(agent, name, "");
    }
    act(agent, "volume register csi.hcl");
    if agent.version != "1.7.7" {
        act(agent, "volume create host.hcl");
    }
    wait_for(agent, "job/web/deployments", 1, "/Status", "successful");
    act(agent, "job scale -detach web 3");
    wait_for(agent, "job/web/deployments", 2, "/Status", "successful");
    wait_for(agent, "allocations", 2, "/ClientStatus", "failed");
    // Nomad's `jobs/statuses`, which feeds the list of jobs, omits all but one of the jobs that share a ModifyIndex.
    // One update of the client can end two batch jobs, so the launch waits until `crash` has ended.
    wait_for(agent, "jobs?prefix=crash", 1, "/Status", "dead");
    act(agent, "job periodic force -detach nightly");
    wait_for(agent, "allocations", 1, "/ClientStatus", "complete");
    wait_for(agent, "allocations?namespace=*", 4, "/ClientStatus", "running");
    // Their deadlines would end them while the pages are compared.
    for job in ["web-huge", "plugin"] {
        act(agent, &format!("deployment pause {}", text(&agent.get(&format!("job/{job}/deployment")), "ID")));
    }
    let jobs = agent.jobs();
    let indexes: HashSet<_> = jobs.iter().map(|job| job["ModifyIndex"].as_u64()).collect();
    assert_eq!(indexes.len(), jobs.len(), "the real server will omit jobs that share a ModifyIndex: {jobs:#?}");
}

fn with_ids(agent: &Agent, path: &str) -> String {
    let first = |list| text(&agent.get(list)[0], "ID").to_owned();
    path.replace("ALLOC", &first("job/web/allocations")).replace("NODE", &first("nodes"))
}

/// The last entry that changed what the pages show. Raft also writes an empty entry every minute.
fn last_change(agent: &Agent) -> u64 {
    let index = |list| http::request(agent.ports.http, agent.root_secret(), "GET", list, &Value::Null).ok()?.index;
    let lists = ["jobs", "allocations", "evaluations", "deployments", "nodes"];
    lists.map(|list| eventually(|| index(list)).unwrap()).into_iter().max().unwrap()
}

/// A replay of the server's log while nothing changes, and the index of its last change.
fn replay_at_rest(agent: &Agent, browser: &mut Browser) -> (ServedUi, u64) {
    let at_rest = || {
        let index = last_change(agent);
        std::thread::sleep(Duration::from_secs(3));
        let copy = agent.copy_raft(&format!("copy-{index}"));
        (last_change(agent) == index).then_some((copy, index))
    };
    let (copy, index) = eventually(at_rest).expect("the cluster does not come to rest");
    // Secrets are shown, so that they are compared too.
    let ui = start_ui(&agent.version, &["--unsafe-show-secrets", &copy]);
    browser.visit(&ui.url);
    (ui, index)
}

/// The real server and its replay, each in a browser.
struct Pair<'a> {
    agent: &'a Agent,
    index: u64,
    ui: ServedUi,
    real: Browser,
    replayed: Browser,
}

impl<'a> Pair<'a> {
    fn new(agent: &'a Agent) -> Self {
        let mut real = page::browser();
        let mut replayed = page::browser();
        let sign_in = format!("localStorage.nomadTokenSecret = {}", json!(agent.root_secret()));
        real.call("Page.addScriptToEvaluateOnNewDocument", json!({"source": sign_in}));
        let (ui, index) = replay_at_rest(agent, &mut replayed);
        Pair { agent, index, ui, real, replayed }
    }

    /// A server also changes by itself. `compare` then returns `None`, and runs again on a newer replay.
    fn at_rest<T>(&mut self, compare: impl Fn(&mut Self) -> Option<T>) -> T {
        for _ in 0..5 {
            match compare(self) {
                Some(outcome) => return outcome,
                None => (self.ui, self.index) = replay_at_rest(self.agent, &mut self.replayed),
            }
        }
        panic!("the cluster does not stay at rest");
    }

    fn visit(&mut self, path: &str) {
        let path = with_ids(self.agent, path);
        // The blocking queries of its last page can hold all connections.
        self.real.visit("about:blank");
        self.real.visit(&format!("http://127.0.0.1:{}/ui/{path}", self.agent.ports.http));
        self.replayed.visit(&format!("http://{}/ui/{path}", self.ui.host()));
    }

    /// The text that both pages come to show. `None` if the server has moved on.
    fn same_text(&mut self, path: &str, words: &str) -> Option<String> {
        self.visit(path);
        let mut texts = Default::default();
        let outcome = eventually(|| {
            let earlier = std::mem::replace(&mut texts, [&mut self.real, &mut self.replayed].map(page::text));
            let is_same = texts == earlier && texts[0] == texts[1] && texts[0].contains(words);
            (is_same || last_change(self.agent) != self.index).then_some(is_same)
        });
        let [real, replayed] = texts;
        assert!(outcome.is_some(), "{path} should have {words:?}\nreal:\n{real}\nreplayed:\n{replayed}");
        page::assert_no_trouble(&mut self.replayed, &self.ui);
        self.replayed.picture(&format!("{}-{}", self.agent.version, path.replace(['/', '?', '*'], "-")));
        outcome?.then_some(real)
    }

    /// The log has only the address and the ID of a server, and that the only voter is the leader.
    fn compare_servers(&mut self) {
        self.visit("servers");
        let row = |browser: &mut Browser| {
            let cells = "[...document.querySelectorAll('tbody td')].map((cell) => cell.innerText.trim().toLowerCase())";
            eventually(|| Some(browser.eval(cells)).filter(|cells| cells[2] == "true")).expect("no leader is listed")
        };
        let real = row(&mut self.real);
        let id = &self.agent.get("agent/members")["Members"][0]["Tags"]["id"];
        assert_eq!(row(&mut self.replayed), json!([id, "unknown", real[2], real[3], "", "unknown", "unknown"]));
        page::await_bar_text(&mut self.replayed, "but not their names");
        page::assert_no_trouble(&mut self.replayed, &self.ui);
    }
}

fn shows_the_same(version: &str) {
    let agent = Agent::start_with(version, SETTINGS);
    populate(&agent);
    let mut pair = Pair::new(&agent);
    let mut first_page = None;
    let storage_pages = if version == "1.7.7" { OLD_STORAGE_PAGES } else { STORAGE_PAGES };
    for (path, words) in PAGES[..1].iter().chain(agent.share_of(&PAGES[1..], 0)).chain(storage_pages) {
        let text = pair.at_rest(|pair| pair.same_text(path, words));
        first_page.get_or_insert((pair.index, text));
    }
    pair.compare_servers();
    pair.at_rest(|pair| answers::compare(&agent, &pair.ui, pair.index));

    // The first page must look the same once its moment is in the past.
    let Pair { mut replayed, real, .. } = pair;
    drop(real);
    act(&agent, "job stop -detach -purge web-huge");
    act(&agent, "job scale -detach web 2");
    let (index, wanted) = first_page.unwrap();
    let ui = start_ui(version, &["--until", &index.to_string(), &agent.copy_raft("later")]);
    replayed.visit(&format!("{}&namespace=*", ui.url));
    page::await_text(&mut replayed, &wanted);
    time_bar::stays_on_its_own_address(&mut replayed, &ui, &with_ids(&agent, "allocations/ALLOC"));
    time_bar::steps_through_acts(&mut replayed, &ui, index);
    drop(agent);
    time_bar::steps_through_the_investigation(&mut replayed, version);
    the_agent_is_closed_and_ends(ui);
}

fn the_agent_is_closed_and_ends(ui: ServedUi) {
    let folder = |command_line: &String| Some(command_line.split_once("-data-dir ")?.1.trim().replace("/data", ""));
    let folder = ui.children().values().find_map(folder).expect("no agent runs");
    let settings: Value =
        serde_json::from_str(&std::fs::read_to_string(format!("{folder}/run.json")).unwrap()).unwrap();
    let ask = |scheme| {
        let url = format!("{scheme}://127.0.0.1:{}/v1/agent/health", settings["ports"]["http"]);
        let mut curl = std::process::Command::new("curl");
        curl.args(["-s", "--noproxy", "*", "--insecure", "-o", "/dev/null", "-w", "%{http_code}", &url]);
        String::from_utf8(curl.output().unwrap().stdout).unwrap()
    };
    assert!(["000", "400"].contains(&&*ask("http")), "the agent answers without TLS");
    assert_eq!(ask("https"), "000", "the agent answers without a certificate");
    ui.kill_and_await_children();
    assert!(!std::path::Path::new(&folder).exists());
}

#[test]
#[ignore = "needs Nomad 1.7.7, Chromium and curl"]
fn nomad_1_7_7() {
    shows_the_same("1.7.7");
}

#[test]
#[ignore = "needs Nomad 1.11.3, Chromium and curl"]
fn nomad_1_11_3() {
    shows_the_same("1.11.3");
}
