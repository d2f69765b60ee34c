//! A failure is followed to the job behind it, and to no other.

use std::collections::{BTreeMap, BTreeSet};

use jiff::ToSpan;
use serde_json::{Value, json};

use crate::doctor::{report, sentences};
use crate::support::commands::run;
use crate::support::story::{Alloc, JobSpec, Story, periodic, service};
use crate::support::transcript::snapshot;

/// What `doctor --all` says.
struct Answer(Value);

impl Answer {
    fn of(story: &Story) -> Self {
        let output = story.answer_to(&["doctor", "--all", "--json"]);
        assert!(!output.stdout.contains("hunter2"));
        Answer(output.json())
    }

    fn problems(&self) -> impl Iterator<Item = &Value> {
        self.0["problems"].as_array().unwrap().iter()
    }

    #[track_caller]
    fn problem(&self, job: &str) -> &Value {
        self.problems().find(|problem| problem["object"] == job).unwrap()
    }

    /// Returns the job on which the cause acted, or an empty text.
    #[track_caller]
    fn root_of(&self, job: &str) -> &str {
        self.problem(job)["cause"]["act"]["object"]["id"].as_str().unwrap_or_default()
    }

    fn headline(&self) -> &str {
        self.0["incidents"][0]["text"].as_str().unwrap()
    }

    /// Returns the objects of each incident, as in `a b | c`.
    fn incidents(&self) -> String {
        let mut objects = BTreeMap::<_, BTreeSet<_>>::new();
        for problem in self.problems() {
            objects.entry(problem["incident"].as_str()).or_default().insert(problem["object"].as_str().unwrap());
        }
        let incidents: BTreeSet<_> =
            objects.into_values().map(|names| names.into_iter().collect::<Vec<_>>().join(" ")).collect();
        incidents.into_iter().collect::<Vec<_>>().join(" | ")
    }
}

fn db() -> JobSpec {
    service("db").provides("pg")
}

fn user(name: &str, of: &str) -> JobSpec {
    service(name).provides(name).connects_to(&format!("{of}.service.consul"))
}

fn crash_in_turn(story: &mut Story, allocs: &[Alloc]) -> Answer {
    for alloc in allocs {
        story.wait(2.seconds()).crash(*alloc);
    }
    Answer::of(story.wait(8.seconds()))
}

#[test]
fn a_chain_leads_to_its_root_even_while_that_runs_between_two_crashes() {
    let mut story = Story::new();
    let [old, api, web] = [db(), user("api", "pg"), user("web", "api")].map(|job| story.start_job(&job));
    let new = story.deploy(old, &db().command("/bin/broken"));
    story.start(new).crash_and_restart(new);
    let answer = crash_in_turn(&mut story, &[api, web, new]);
    assert_eq!(answer.incidents(), "api db web");
    assert_eq!(answer.problem("web")["cause"]["basis"], "suspected");
    snapshot!(format!("{}\n\n{}", answer.headline(), story.printed("doctor web")));
}

#[test]
fn the_update_of_a_provider_that_works_is_a_suspect_for_some_minutes() {
    for (minutes, root) in [(1, "db"), (20, "")] {
        let mut story = Story::new();
        let [old, api] = [db(), user("api", "pg")].map(|job| story.start_job(&job));
        let new = story.deploy(old, &db().command("/bin/with-password"));
        let answer = crash_in_turn(story.start(new).wait(minutes.minutes()), &[api]);
        assert_eq!(answer.root_of("api"), root);
        assert_ne!(answer.problem("api")["cause"]["basis"], "proven");
    }
}

#[test]
fn a_job_that_failed_first_stays_apart() {
    let mut story = Story::new();
    let [db, api] = [db(), user("api", "pg")].map(|job| story.start_job(&job));
    story.crash(api).wait(5.seconds()).crash(db).wait(10.seconds()).start(api);
    let answer = crash_in_turn(&mut story, &[api]);
    assert_eq!((answer.root_of("api"), &*answer.incidents()), ("", "api | db"));
}

#[test]
fn the_root_of_a_cycle_is_the_job_that_failed_first() {
    let mut story = Story::new();
    let allocs = [user("a", "c"), user("b", "a"), user("c", "b")].map(|job| story.start_job(&job));
    let answer = crash_in_turn(&mut story, &allocs);
    assert_eq!(["a", "b", "c"].map(|job| answer.root_of(job)), ["", "a", "a"]);
    assert_eq!(answer.incidents(), "a b c");
}

#[test]
fn a_job_keeps_its_own_suspect_and_mentions_the_provider() {
    let mut story = Story::new();
    let [db, old] = [db(), user("api", "pg")].map(|job| story.start_job(&job));
    let new = story.crash(db).deploy(old, &user("api", "pg").command("/bin/broken"));
    let answer = crash_in_turn(story.start(new), &[new]);
    assert_eq!((answer.root_of("api"), &*answer.incidents()), ("api", "api | db"));
    let problem = answer.problem("api");
    assert!(problem["cause"]["alternative"].is_null(), "{problem}");
    snapshot!(sentences(problem));
}

#[test]
fn a_node_is_not_blamed_for_a_job_whose_provider_was_stopped_after_the_first_exit() {
    for (needed, is_node_blamed) in [("pg", false), ("other", true)] {
        let mut story = Story::new();
        let provider = story.run_on(&db(), "birch");
        let [cache, mail, api] =
            [service("cache"), service("mail"), user("api", needed)].map(|job| story.run_on(&job, "ash"));
        story.crash(cache).wait(2.seconds()).stop_job(provider).shut_down(provider);
        let answer = Answer::of(story.wait(2.seconds()).crash(mail).crash(api).wait(15.seconds()));
        assert_eq!(answer.problems().any(|problem| problem["check"] == "tasks_ended"), is_node_blamed, "{needed}");
    }
}

#[test]
fn only_the_providers_in_the_named_datacenter_count() {
    for (host, root) in [("pg.service.consul", ""), ("pg.service.west.consul", "db"), ("pg.service.dc1.consul", "")] {
        let mut story = Story::new();
        story.change_node("ash", json!({"Attributes": {"consul.datacenter": "west"}}));
        story.run_on(&service("spare").provides("pg"), "birch");
        let allocs = [db(), service("api").connects_to(host)].map(|job| story.start_job(&job));
        assert_eq!(crash_in_turn(&mut story, &allocs).root_of("api"), root, "{host}");
    }
}

#[test]
fn one_working_allocation_keeps_a_service_up() {
    let mut story = Story::new();
    let first = story.submit(&db().count(2)).place("db", "ash");
    let second = story.place_number("db", 1, "birch");
    let api = story.start(first).start(second).start_job(&user("api", "pg"));
    assert_eq!(crash_in_turn(&mut story, &[first, api]).root_of("api"), "");
}

#[test]
fn a_periodic_job_has_providers_too() {
    let mut story = Story::new();
    let db = story.start_job(&db());
    story.submit(&periodic("backup", "0 * * * *").connects_to("pg.service.consul")).stop_job(db).shut_down(db);
    let run = story.wait(59.minutes()).launch("backup");
    let alloc = story.place(&run, "ash");
    assert_eq!(Answer::of(story.start(alloc).fail(alloc)).root_of("backup"), "db");
}

#[test]
fn only_a_good_run_after_the_rollout_clears_the_update_of_a_provider() {
    for (has_started, root) in [(false, "db"), (true, "")] {
        let mut story = Story::new();
        let old = story.start_job(&db());
        story.submit(&periodic("backup", "* * * * *").connects_to("pg.service.consul"));
        let new = story.deploy(old, &db().command("/bin/with-password"));
        let start_run = |story: &mut Story| {
            let run = story.wait(1.minute()).launch("backup");
            let alloc = story.place(&run, "ash");
            story.start(alloc);
            alloc
        };
        if has_started {
            story.start(new);
        }
        let good = start_run(&mut story);
        story.succeed(good);
        if !has_started {
            story.start(new);
        }
        let bad = start_run(&mut story);
        assert_eq!(Answer::of(story.fail(bad)).root_of("backup"), root);
    }
}

#[test]
fn a_node_is_not_blamed_for_the_users_of_a_failed_provider() {
    let mut story = Story::new();
    let allocs = [db(), user("a", "pg"), user("b", "pg"), user("c", "pg")].map(|job| story.start_job(&job));
    assert_eq!(crash_in_turn(&mut story, &allocs).incidents(), "a b c db");
}

#[test]
fn a_bad_deploy_stays_apart_from_a_later_loss_of_its_node() {
    let mut story = Story::new();
    let [old, cache] = [service("api"), service("cache")].map(|job| story.start_job(&job));
    let api = story.deploy(old, &service("api").command("/bin/broken"));
    for _ in 0..5 {
        story.start(api).crash(api).wait(15.seconds());
    }
    story.go_down("ash").mark_lost(api).mark_lost(cache).wait(1.minute());
    let answer = Answer::of(&story);
    assert_eq!(answer.incidents(), "api | ash cache");
    for incident in answer.0["incidents"].as_array().unwrap() {
        assert!(incident["cause"]["index"].as_u64().unwrap() <= incident["since"]["index"].as_u64().unwrap());
    }
}

#[test]
fn dns_names_upstreams_and_other_namespaces_lead_to_a_stopped_job() {
    let answer = Answer(report("reports/consul-dependencies/raft.tar.xz", &["--all"]));
    assert_eq!(answer.incidents(), "books budget forum notes wiki");
    snapshot!(answer.headline());
    let cause = &answer.0["incidents"][0]["cause"];
    assert_eq!((&cause["text"], &cause["basis"]), (&answer.problem("budget")["cause"]["text"], &json!("suspected")));
    for (job, basis) in [("wiki", "proven"), ("budget", "proven"), ("notes", "suspected"), ("forum", "suspected")] {
        assert_eq!((answer.root_of(job), &answer.problem(job)["cause"]["basis"]), ("store", &json!(basis)), "{job}");
    }
}

#[test]
#[ignore = "slow"]
fn unrelated_programs_that_exit_with_1_keep_their_suspects() {
    let answer = Answer(report("reports/exit-1-is-not-one-fault/raft.tar.xz", &[]));
    for (job, entry) in [("orders-db", 420), ("billing", 451), ("checkout", 516), ("notifier", 568)] {
        let own = answer.problem(job);
        assert_eq!(own["cause"]["index"], entry, "{job}");
        assert!(
            answer.problems().all(|other| other["incident"] != own["incident"] || other["cause"]["index"] == entry)
        );
    }
}

const TWO_CLIENTS: &str = "ledgers/recorder-58ecb226/raft.tar.xz";

#[test]
#[ignore = "runs in CI"]
fn a_dead_node_takes_its_early_dependant_but_not_a_job_that_a_key_restarted() {
    let answer = Answer(report(TWO_CLIENTS, &[]));
    let forge = answer.problem("forge");
    assert_eq!((&forge["cause"]["index"], &forge["cause"]["basis"]), (&json!(127), &json!("suspected")));
    assert!(answer.incidents().contains("| dash | dns | forge nas postgres |"), "{}", answer.incidents());
    snapshot!(sentences(answer.problem("dash")));
}

#[test]
fn a_restart_clears_a_provider_unless_its_template_reads_that_provider() {
    let [key, pg] = [r#"{{ key "pg" }}"#, r#"{{ service "pg" }}"#];
    for (restarting, passive, root) in [(key, "", "api"), (key, pg, "api"), (pg, key, "db")] {
        let templates = [(restarting, "restart"), (passive, "noop")]
            .map(|(text, mode)| json!({"EmbeddedTmpl": text, "DestPath": mode, "ChangeMode": mode}));
        let mut story = Story::new();
        let [db, api] =
            [db(), user("api", "pg").task(json!({"Templates": templates}))].map(|job| story.start_job(&job));
        story.stop_job(db).shut_down(db).wait(20.seconds()).restart_for_template(api);
        let answer = crash_in_turn(&mut story, &[api]);
        assert_eq!(answer.root_of("api"), root, "{templates:?}");
        assert!(answer.problem("api")["cause"]["alternative"].is_null());
    }
}

#[test]
fn a_provider_that_works_is_no_second_suspect_beside_a_deploy() {
    let mut story = Story::new();
    let [old_db, old_api] = [db(), user("api", "pg")].map(|job| story.start_job(&job));
    let db = story.deploy(old_db, &db().command("/bin/harmless"));
    let api = story.start(db).wait(1.minute()).deploy(old_api, &user("api", "pg").command("/bin/broken"));
    let answer = crash_in_turn(story.start(api), &[api]);
    assert_eq!(answer.root_of("api"), "api");
    assert!(answer.problem("api")["cause"]["alternative"].is_null());
}

/// Returns what `doctor` says of the last state, without the log.
fn from_state(story: &Story) -> Answer {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("state.json");
    std::fs::write(&file, story.answer_to(&["state", "--json", "--unsafe-show-secrets"]).stdout).unwrap();
    Answer(run(&["doctor", "--json", file.to_str().unwrap()]).json())
}

#[test]
fn a_state_suspects_the_update_of_a_provider_no_longer_than_a_log() {
    for (minutes, root) in [(1, "db"), (20, "")] {
        let mut story = Story::new();
        let [old, api] = [db(), user("api", "pg")].map(|job| story.start_job(&job));
        let new = story.deploy(old, &db().command("/bin/with-password"));
        story.start(new).wait(minutes.minutes());
        for _ in 0..4 {
            story.crash_and_restart(api);
        }
        assert_eq!(from_state(story.crash(api)).root_of("api"), root);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_node_is_a_suspect_for_dependants_that_failed_up_to_a_minute_before_its_missed_heartbeat() {
    for (seconds, is_replaced, is_suspect) in [(5, false, true), (5, true, true), (70, false, false)] {
        let mut story = Story::new();
        let db = story.start_job(&db());
        let allocs = [user("api", "pg"), user("web", "api"), service("other")].map(|job| story.run_on(&job, "birch"));
        for alloc in allocs {
            story.wait(2.seconds()).fail(alloc);
        }
        story.wait(seconds.seconds()).go_down("ash").mark_lost(db);
        if is_replaced {
            let new = story.replace(db, "birch");
            story.start(new);
        }
        story.wait(20.seconds());
        for answer in [Answer::of(&story), from_state(&story)] {
            for (job, joins) in [("api", is_suspect), ("web", is_suspect), ("other", false)] {
                let problem = answer.problem(job);
                assert_eq!(problem["incident"] == answer.problem("ash")["incident"], joins, "{problem}");
                assert_eq!(problem["cause"]["act"]["object"]["name"] == "ash", joins, "{problem}");
                assert_ne!(problem["cause"]["basis"], "proven");
            }
        }
    }
}

#[test]
fn a_deploy_stays_the_only_suspect_when_the_node_of_a_provider_dies_afterwards() {
    let mut story = Story::new();
    let db = story.run_on(&db(), "birch");
    let old = story.start_job(&user("api", "pg"));
    let api = story.deploy(old, &user("api", "pg").command("/bin/broken"));
    story.start(api).fail(api).wait(5.seconds()).go_down("birch").mark_lost(db).wait(20.seconds());
    let answer = Answer::of(&story);
    assert_eq!((answer.root_of("api"), &*answer.incidents()), ("api", "api | birch db"));
    assert!(answer.problem("api")["cause"]["alternative"].is_null());
}
