#!/usr/bin/env python3
"""Usage: record.py NOMAD [STORY...]

Plays each story on a throwaway cluster, and writes Nomad's answers to STORY.ndjson. See README.md.
"""

import json
import os
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
SECOND = 1_000_000_000
HOUR = 3600 * SECOND
CLUSTERS_AT_ONCE = 7
# This outlasts the reschedule delay, and the 10 seconds after which a new system allocation is called healthy.
QUIET_SECONDS = 14

COMMON_STORIES = {
    "restart": ["restart"],
    "stop": ["stop", "collect", "evaluate"],
    "fail": ["fail", "collect", "evaluate"],
    "ineligible": ["ineligible", "stop", "collect", "eligible"],
    "drain": ["drain", "collect", "eligible"],
    "preempt": ["preempt", "collect", "release"],
    "lost": ["freeze", "collect", "thaw"],
    "disconnect-stop": ["freeze", "thaw", "collect", "stop"],
    "disconnect-fail": ["freeze", "thaw", "fail"],
    "canary": ["canary", "promote"],
    "failed-canary": ["canary", "fail-deployment", "stop-old", "collect", "evaluate"],
    "failed-update-stop": ["update", "fail-deployment", "stop-old", "revert"],
    "failed-update-evaluate": ["update", "fail-deployment", "evaluate", "collect", "evaluate"],
}
STORIES = {f"{kind}-{name}": steps for name, steps in COMMON_STORIES.items() for kind in ("service", "system")}
STORIES["service-scale"] = ["scale-down", "scale-up"]
STORIES["system-failed-update-spreads"] = ["update", "fail-deployment", "stop-new", "evaluate", "evaluate", "evaluate"]

# Each table lists the fields to keep. None keeps a whole value, and "*" stands for every key of a map.
Fields = dict[str, "Fields | None"]


def fields(names: str, **nested: Fields) -> Fields:
    return {**dict.fromkeys(names.split()), **nested}


ALLOC = fields(
    "ID Name JobID TaskGroup NodeID NodeName JobVersion ClientStatus DesiredStatus DesiredDescription "
    "NextAllocation FollowupEvalID PreemptedByAllocation CreateIndex CreateTime ModifyTime",
    RescheduleTracker={"Events": fields("RescheduleTime")},
    DeploymentStatus=fields("Canary Healthy"),
    DesiredTransition=fields("Migrate"),
    TaskStates={"*": fields("State Failed StartedAt")},
)
NODE = fields("ID Name Status SchedulingEligibility Drain LastDrain")
EVALUATION = fields(
    "ID NodeID Status CreateIndex", FailedTGAllocs={"*": fields("ConstraintFiltered DimensionExhausted")}
)
DEPLOYMENT = fields("ID Status JobVersion JobCreateIndex ModifyIndex")


def keep(value: Any, wanted: Fields | None) -> Any:
    if value is None or wanted is None:
        return value
    if isinstance(value, list):
        return [keep(item, wanted) for item in value]
    if "*" in wanted:
        return {key: keep(item, wanted["*"]) for key, item in value.items()}
    return {key: keep(item, wanted[key]) for key, item in value.items() if key in wanted}


def api(path: str, body: object = None, method: str | None = None) -> Any:
    """Sends a POST if there is a body, and otherwise a GET."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"http://127.0.0.1:4646/v1/{path}", data, method=method)
    with urllib.request.urlopen(request, timeout=60) as answer:
        return json.loads(answer.read() or "null")


def until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 180
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"never happened: {what}")
        time.sleep(1)


def start_agent(nomad: str, name: str, role: dict[str, Any]) -> subprocess.Popen[bytes]:
    Path(f"{name}.json").write_text(json.dumps({"name": name, "data_dir": str(Path(name).resolve()), **role}))
    command = [nomad, "agent", "-config", f"{name}.json", "-config", "agent.hcl"]
    return subprocess.Popen(command, stdout=subprocess.DEVNULL)


def server_has_key() -> bool:
    try:
        return bool(api("operator/keyring/keys"))
    except OSError:
        return False


def start_cluster(nomad: str, count: int = 3) -> dict[str, subprocess.Popen[bytes]]:
    """Starts a server and its clients in the current directory, and returns the clients by name."""
    settings = (HERE.parent / "suite/live/agent.hcl").read_text()
    Path("agent.hcl").write_text(settings.replace("CONSUL_ADDRESS", "127.0.0.1:8500"))
    server = {"enabled": True, "bootstrap_expect": 1, "heartbeat_grace": "15s", "min_heartbeat_ttl": "2s"}
    start_agent(nomad, "server", {"server": server})
    until("the server is ready", server_has_key)
    client = {"enabled": True, "servers": ["127.0.0.1:4647"]}
    numbers = range(1, count + 1)
    clients = {f"b{n}": start_agent(nomad, f"b{n}", {"client": client, "ports": {"http": 4650 + n}}) for n in numbers}
    until("the clients are ready", lambda: [node["Status"] for node in api("nodes")] == ["ready"] * count)
    return clients


def sleeping_job(name: str, kind: str, cpu: int = 100) -> dict[str, Any]:
    task = {
        "Name": "main",
        "Driver": "raw_exec",
        "Config": {"command": "sleep", "args": ["3600"]},
        "LogConfig": {"Disabled": True},
        "Resources": {"CPU": cpu, "MemoryMB": 32},
    }
    group = {"Name": "app", "Tasks": [task], "RestartPolicy": {"Attempts": 0, "Mode": "fail"}}
    return {"ID": name, "Type": kind, "TaskGroups": [group]}


def story_job(story: str) -> dict[str, Any]:
    job = sleeping_job("web", story.split("-")[0])
    group = job["TaskGroups"][0]
    group["Update"] = {"MaxParallel": 1, "MinHealthyTime": SECOND}
    if job["Type"] == "service":
        group["Count"] = 3
        group["Spreads"] = [{"Attribute": "${node.unique.id}", "Weight": 100}]
        group["ReschedulePolicy"] = {"Unlimited": True, "Delay": 5 * SECOND, "DelayFunction": "constant"}
        group["Migrate"] = {"MinHealthyTime": SECOND}
    if "disconnect" in story:
        group["Disconnect"] = {"LostAfter": HOUR}
    return job


def read() -> dict[str, Any]:
    return {
        "allocs": keep(api("job/web/allocations"), ALLOC),
        "nodes": keep(api("nodes"), NODE),
        "evaluations": keep(api("job/web/evaluations"), EVALUATION),
        "deployment": keep(api("job/web/deployment"), DEPLOYMENT),
    }


def read_settled() -> dict[str, Any]:
    reading = read()
    changed = time.monotonic()
    while time.monotonic() - changed < QUIET_SECONDS:
        until("the tasks start", lambda: all(a["ClientStatus"] != "pending" for a in api("job/web/allocations")))
        time.sleep(1)
        latest = read()
        if latest != reading:
            reading, changed = latest, time.monotonic()
    return reading


def deploy(job: dict[str, Any]) -> Any:
    """Deploys the job, and returns the story's subject."""
    api("jobs", {"Job": job})
    until("the deployment", lambda: (api("job/web/deployment") or {}).get("Status") == "successful")
    allocs = api("job/web/allocations")
    assert sorted(alloc["NodeName"] for alloc in allocs) == ["b1", "b2", "b3"]
    return min(allocs, key=lambda alloc: (alloc["Name"], alloc["NodeName"]))


def act(step: str, job: dict[str, Any], subject: dict[str, Any], client: subprocess.Popen[bytes]) -> None:
    is_system = job["Type"] == "system"
    node = f"node/{subject['NodeID']}"
    match step:
        case "restart":
            api(f"client/allocation/{subject['ID']}/restart", {})
        case "stop":
            api(f"allocation/{subject['ID']}/stop", {})
        case "fail":
            api(f"client/allocation/{subject['ID']}/signal", {"Signal": "SIGKILL"})
        case "collect":
            api("system/gc", method="PUT")
        case "evaluate":
            api("job/web/evaluate", {"JobID": "web"})
        case "drain":
            api(f"{node}/drain", {"DrainSpec": {"Deadline": HOUR}})
            until("the drain ends", lambda: not api(node)["Drain"])
        case "ineligible" | "eligible":
            for path in [node] if is_system else [f"node/{other['ID']}" for other in api("nodes")]:
                api(f"{path}/eligibility", {"Eligibility": step})
        case "preempt":
            big = sleeping_job("big", "system", cpu=19950) | {"Priority": 90}
            if is_system:
                big["Constraints"] = [{"LTarget": "${node.unique.id}", "Operand": "=", "RTarget": subject["NodeID"]}]
            api("jobs", {"Job": big})
        case "release":
            api("job/big", method="DELETE")
        case "freeze":
            client.send_signal(signal.SIGSTOP)
            until("the server misses the node", lambda: api(node)["Status"] != "ready")
        case "thaw":
            client.send_signal(signal.SIGCONT)
            until("the node returns", lambda: [other["Status"] for other in api("nodes")] == ["ready"] * 3)
        case "scale-down" | "scale-up":
            api("job/web/scale", {"Target": {"Group": "app"}, "Count": 2 if step == "scale-down" else 3})
        case "canary":
            group = job["TaskGroups"][0]
            # A system job gives its canaries as a percentage of its nodes.
            group["Update"]["Canary"] = 30 if is_system else 1
            group["Tasks"][0]["Env"] = {"VERSION": "1"}
            api("jobs", {"Job": job})
        case "update":
            group = job["TaskGroups"][0]
            # The deployment waits for its first allocation until the story fails it.
            group["Update"] |= {"MinHealthyTime": HOUR, "HealthyDeadline": 2 * HOUR, "ProgressDeadline": 3 * HOUR}
            group["Tasks"][0]["Env"] = {"VERSION": "1"}
            api("jobs", {"Job": job})
        case "fail-deployment":
            api(f"deployment/fail/{api('job/web/deployment')['ID']}", {})
        case "stop-old" | "stop-new":
            version = 0 if step == "stop-old" else 1
            live = [alloc for alloc in api("job/web/allocations") if alloc["DesiredStatus"] == "run"]
            last = max((alloc for alloc in live if alloc["JobVersion"] == version), key=lambda alloc: alloc["Name"])
            api(f"allocation/{last['ID']}/stop", {})
        case "revert":
            api("job/web/revert", {"JobID": "web", "JobVersion": 0})
        case "promote":
            deployment = api("job/web/deployment")["ID"]
            api(f"deployment/promote/{deployment}", {"DeploymentID": deployment, "All": True})
        case _:
            raise ValueError(f"unknown step {step}")


def record(nomad: str, story: str) -> None:
    clients = start_cluster(nomad)
    job = story_job(story)
    subject = deploy(job)
    lines = [{"step": "deploy", "subject": subject["ID"], **read_settled()}]
    for step in STORIES[story]:
        act(step, job, subject, clients[subject["NodeName"]])
        lines.append({"step": step, "subject": subject["ID"], **read_settled()})
    (HERE / f"{story}.ndjson").write_text("".join(json.dumps(line, separators=(",", ":")) + "\n" for line in lines))


def record_isolated(program: str, story: str) -> bool:
    """Runs the present script again, in namespaces that have only loopback and no cgroups, and that end with it."""
    unshare = ["unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child"]
    setup = ["sh", "-c", 'ip link set lo up && umount --recursive /sys/fs/cgroup && "$@"', "sh"]
    script = [sys.executable, "-B", os.path.abspath(sys.argv[0]), "--isolated", program, story]
    with tempfile.TemporaryDirectory() as directory:
        environment = {"PATH": os.environ["PATH"], "TMPDIR": directory}
        code = subprocess.call(unshare + setup + script, cwd=directory, env=environment)
    print(story, "failed" if code else "recorded", flush=True)
    return code == 0


def main() -> None:
    match sys.argv[1:]:
        case ["--isolated", nomad, story]:
            record(nomad, story)
        case [nomad, *stories] if Path(nomad).is_file() and set(stories) <= set(STORIES):
            with ThreadPoolExecutor(CLUSTERS_AT_ONCE) as pool:
                runs = [pool.submit(record_isolated, os.path.abspath(nomad), story) for story in stories or STORIES]
            sys.exit(0 if all(run.result() for run in runs) else 1)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
