//! `--live` against real servers: it must say what a backup of the same moment says, and what only the clients know.

mod cluster;
mod consul;
mod tls;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::{Value, json};

use crate::agent::{eventually, stdout_of, text};
use crate::sampling;
use cluster::{Cluster, JobFile, Reply};

/// The jobs that have a problem which a backup shows too.
const BROKEN: [&str; 10] = ["api", "pay", "ranker", "huge", "sweep", "import", "nightly", "mailer", "shipper", "typo"];

fn start_jobs(cluster: &Cluster) {
    let api = |port| {
        JobFile::service("api", "[ $PORT = 1 ] || { echo no database at $PORT for $KEY >&2; exit 1; }; exec sleep 9999")
            .in_task(&format!("env {{\nPORT = {port}\nKEY = \"hush-api-key\"\n}}"))
    };
    let pay = |path| cluster.with_check(JobFile::service("pay", "exec sleep 9999"), path);
    let typo = |command| JobFile::service("typo", "exec sleep 9999").with_command(command);
    let huge = |memory| JobFile::service("huge", "exec sleep 9999").with_memory(memory);
    let cart = cluster.with_check(JobFile::service("cart", "echo the pool is empty; exec sleep 9999"), "/cart");
    let web = cluster.with_check(JobFile::service("web", "exec sleep 9999"), "/ok");
    let deployed = [api(1), pay("/ok"), typo("/bin/sh"), huge(32), cart, web];
    for job in &deployed {
        cluster.submit(job);
    }

    let sweep = JobFile::batch("sweep", "sleep 6").at_top("parameterized {}");
    let template = "template {\ndata = \"{{ with nomadVar \\\"nomad/jobs/mailer\\\" }}{{ .a }}{{ end }}\"\ndestination = \"local/a\"\n}";
    for job in [
        sweep.clone(),
        JobFile::service("ranker", "true").at_top("constraint {\nattribute = \"${meta.gpu}\"\nvalue = \"yes\"\n}"),
        JobFile::batch("import", "echo no such bucket >&2; exit 3"),
        JobFile::batch("nightly", "exit 4").at_top("periodic {\ncron = \"0 0 29 2 *\"\n}"),
        JobFile::service("mailer", "exec sleep 9999").in_task(template),
        JobFile::system("shipper", "exit 5"),
    ] {
        cluster.submit(&job);
    }
    cluster.post("job/nightly/periodic/force", &json!({}));
    let child = text(&cluster.post("job/sweep/dispatch", &json!({})), "DispatchedJobID").to_owned();
    eventually(|| (cluster.get(&format!("job/{child}/allocations"))[0]["ClientStatus"] == "running").then_some(()))
        .unwrap();
    cluster.agent.send("DELETE", "job/sweep?namespace=shop&purge=true", &Value::Null).unwrap();
    cluster.submit(&sweep);

    for job in &deployed {
        cluster.await_deployment(job.name, "successful");
    }
    for job in &[api(2), pay("/moved"), typo("/bin/shh"), huge(900_000)] {
        cluster.submit(job);
    }
    cluster.break_cart();
    for job in &["api", "pay", "typo", "mailer"] {
        cluster.await_deployment(job, "failed");
    }
}

/// What is compared of a problem. The result of a check replaces what a backup can only suspect.
fn essence(problem: &Value) -> [Value; 3] {
    let check = text(problem, "check").replace("checks_failed", "check_failing");
    let cause = &problem["cause"];
    [json!([problem["object"], check]), json!([cause["index"], cause["basis"]]), problem["repair"]["command"].clone()]
}

fn compare_with_backup(cluster: &Cluster) {
    let (backup, live, narrow) = eventually(|| {
        let backup = || cluster.doctor_of_backup().problems().iter().map(essence).collect::<Vec<_>>();
        let before = backup();
        let [live, narrow] =
            [&cluster.recommended, &cluster.narrow].map(|token| cluster.read_live(token, "doctor --json --task-logs"));
        let has_all = BROKEN.iter().all(|job| before.iter().any(|[problem, ..]| problem[0] == *job));
        (has_all && before == backup()).then_some((before, live, narrow))
    })
    .expect("the cluster does not settle with all its problems");
    let own =
        |reply: &Reply| reply.problems().iter().filter(|one| one["object"] != "cart").map(essence).collect::<Vec<_>>();
    let found = own(&live);
    assert!(found.len() == backup.len() && backup.iter().all(|whole| found.contains(whole)), "{found:#?} {backup:#?}");
    assert!(backup.iter().filter(|[.., repair]| !repair.is_null()).count() >= 3, "{backup:#?}");

    assert!(!live.stdout.contains("missing_right"), "the recommended policy lacks a right: {}", live.stdout);
    for job in BROKEN {
        let named = own(&cluster.read_live(&cluster.recommended, &format!("doctor --json {job}")));
        let expected: Vec<_> = backup.iter().filter(|[problem, ..]| problem[0] == job).collect();
        assert!(
            named.len() == expected.len() && expected.iter().all(|whole| named.contains(whole)),
            "{named:#?} {expected:#?}"
        );
    }

    assert!(own(&narrow).iter().any(|[problem, ..]| problem[0] == "shipper"), "{}", narrow.stdout);
    assert!(own(&narrow).len() >= BROKEN.len() - 2, "{}", narrow.stdout);
    for [problem, cause, repair] in own(&narrow) {
        let agrees = |whole: &[Value; 3]| {
            whole[0] == problem
                && (cause[0].is_null() || cause == whole[1] || (cause[1] != "proven" && cause[0] == whole[1][0]))
                && (repair.is_null() || repair == whole[2])
        };
        assert!(backup.iter().any(agrees), "{problem} {cause} {repair} is not in {backup:#?}");
    }

    let of = |job: &str| live.problems().into_iter().find(|problem| problem["object"] == job).unwrap();
    assert_eq!([&of("cart")["check"], &of("cart")["severity"]], ["check_failing", "error"]);
    for (job, words) in [
        ("api", "no database at 2 for [Env#1]"),
        ("import", "no such bucket"),
        ("cart", "out of order"),
        ("cart", "the pool is empty"),
    ] {
        assert!(of(job)["output"].to_string().contains(words), "{}", of(job));
    }
    assert_eq!(cluster.read_live(&cluster.recommended, "doctor web").code, 0);
    assert!(cluster.read_live(&cluster.recommended, "audit").stdout.contains("shop/sweep: Running is -1, should be 0"));
    assert!(cluster.read_live(cluster.agent.root_secret(), "doctor api").stdout.contains("Bootstrap Token updated"));
    let refused = cluster.read_live("11111111-2222-3333-4444-555555555555", "doctor");
    assert!(refused.code == 2 && refused.stderr.contains("NOMAD_TOKEN"), "{}", refused.stderr);
}

fn plan_what_spec_prints(cluster: &Cluster) {
    for (job, option) in [("web", ""), ("web", " -json"), ("nightly", ""), ("mailer", " -json")] {
        let spec = cluster.read_live(&cluster.narrow, &format!("spec {job}{option}")).stdout;
        cluster.agent.write("planned", spec);
        let mut plan = cluster.agent.nomad(cluster.agent.root_secret(), &format!("job plan{option} planned"));
        let printed = String::from_utf8(plan.output().unwrap().stdout).unwrap();
        // A job that differs has `+/-` before it.
        assert!(printed.starts_with(&format!("Job: \"{job}\"")), "{job}{option}: {printed}");
    }
}

fn revert_a_crashing_version(cluster: &Cluster) {
    cluster.post("job/api/revert", &json!({"JobID": "api", "JobVersion": 0}));
    let printed = eventually(|| {
        let printed = cluster.read_live(&cluster.recommended, "doctor --task-logs api").stdout;
        printed.contains("Version 1 printed this before it was rolled back:").then_some(printed)
    });
    assert!(printed.expect("the reverted version is not quoted").contains("| no database at 2 for [Env#1]"));
}

/// A client does this by itself once its disk is nearly full.
fn delete_the_logs_of_a_task(cluster: &Cluster) {
    let alloc = text(&cluster.get("job/import/allocations")[0], "ID").to_owned();
    cluster.get(&format!("client/allocation/{alloc}/gc"));
    let reply = cluster.read_live(&cluster.recommended, "doctor --json --task-logs import");
    assert!(reply.stderr.contains("is unknown, because the client no longer has it"), "{}", reply.stderr);
    let next = text(&reply.problems()[0], "next").to_owned();
    let printed = String::from_utf8(stdout_of(&mut cluster.agent.shell(&next))).unwrap();
    assert!(printed.contains("Exit Code: 3"), "{next}\n{printed}");
}

fn freeze_a_client(cluster: &Cluster) {
    let (client, _) = cluster.agent.add_client("remote", "node_pool = \"remote\"");
    cluster.submit(
        &cluster.with_check(JobFile::service("far", "exec sleep 9999"), "/ok").at_top("node_pool = \"remote\""),
    );
    cluster.await_deployment("far", "successful");
    client.signal("STOP");
    let reply = cluster.read_live(&cluster.recommended, "doctor --task-logs far");
    assert!(reply.code == 3 && reply.stdout.contains("the client on node remote does not answer"), "{}", reply.stdout);
}

fn reads(version: &str) {
    let cluster = Cluster::start(version);
    start_jobs(&cluster);
    compare_with_backup(&cluster);
    plan_what_spec_prints(&cluster);
    revert_a_crashing_version(&cluster);
    delete_the_logs_of_a_task(&cluster);
    freeze_a_client(&cluster);
    let requests = cluster.requests();
    assert!(
        requests.len() > 100 && requests.iter().all(|line| line.starts_with("GET /v1/") && !line.contains("/v1/var/"))
    );
    tls::requires_both_certificates(version);
}

#[test]
#[ignore = "needs Nomad 1.7.7"]
fn nomad_1_7_7() {
    reads("1.7.7");
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn nomad_1_11_3() {
    reads("1.11.3");
}

/// `RAFTSCOPE_RUNS` sets how often each command runs.
#[test]
#[ignore = "needs Nomad 1.11.3"]
fn a_busy_cluster_gives_no_false_finding() {
    let runs = std::env::var("RAFTSCOPE_RUNS").map_or(sampling::size(10, 25), |runs| runs.parse().unwrap());
    let cluster = Cluster::start("1.11.3");
    let is_done = AtomicBool::new(false);
    let web = |version: usize| {
        cluster.with_check(JobFile::service("web", &format!("exec sleep {}", 9000 + version)), "/ok").patient()
    };
    cluster.submit(&JobFile::batch("resize", "sleep 0.5").at_top("parameterized {}"));
    cluster.submit(&web(0));
    let replies = std::thread::scope(|scope| {
        scope.spawn(|| {
            for round in (1..).take_while(|_| !is_done.load(Ordering::SeqCst)).take(20 * runs) {
                cluster.post("job/resize/dispatch", &json!({}));
                if cluster.get("job/web/deployment")["Status"] == "successful" {
                    cluster.submit(&web(round));
                }
                std::thread::sleep(Duration::from_millis(700));
            }
        });
        let run = |line| {
            std::thread::sleep(Duration::from_millis(150));
            cluster.read_live(&cluster.recommended, line)
        };
        let replies: Vec<_> = (0..runs).flat_map(|_| ["audit", "doctor"]).map(run).collect();
        is_done.store(true, Ordering::SeqCst);
        replies
    });
    for reply in replies {
        assert_eq!(reply.code, 0, "{}{}", reply.stdout, reply.stderr);
    }
}
