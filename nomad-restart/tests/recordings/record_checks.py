#!/usr/bin/env -S python3 -B
"""Usage: record_checks.py TARGET

Records how the results of a check follow what a task answers, and which events the task gets. TARGET is the folder with
nomad-1.11.3 and consul-1.7.3. See README.md.
"""

import json
import os
import signal
import subprocess
import sys
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from record import (
    HERE,
    SECOND,
    api,
    fields,
    keep,
    record_isolated,
    sleeping_job,
    start_cluster,
    until,
)

INTERVAL = 5
STEP_SECONDS = 32
STORIES = {
    "nomad": ["start", "restart", "hang", "recover", "crash"],
    "consul": ["start", "restart", "hang", "recover", "crash"],
    "check-restart": ["start", "hang"],
}
TASK = fields("State Failed StartedAt", Events=fields("Type DisplayMessage RestartReason Time"))

# The task notes each probe that it gets, and answers with 500 while the file `hang` exists.
SERVER = """
import http.server, json, os, sys, time
os.chdir(sys.argv[1])
open("pid", "w").write(str(os.getpid()))
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        passes = not os.path.exists("hang")
        print(json.dumps({"time": time.time(), "probe": passes}), file=open("probes", "a"))
        self.send_response(200 if passes else 500)
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", int(os.environ["NOMAD_PORT_http"])), Handler).serve_forever()
"""


def checked_job(story: str) -> dict[str, Any]:
    job = sleeping_job("web", "service")
    check = {"Name": "alive", "Type": "http", "Path": "/", "Interval": INTERVAL * SECOND, "Timeout": SECOND}
    if story == "consul":
        check["FailuresBeforeCritical"] = 3
    if story == "check-restart":
        check["CheckRestart"] = {"Limit": 1}
    group = job["TaskGroups"][0]
    group["RestartPolicy"] = {"Attempts": 9, "Delay": 3 * SECOND}
    group["Networks"] = [{"DynamicPorts": [{"Label": "http"}]}]
    task = group["Tasks"][0]
    task["Config"] = {"command": sys.executable, "args": ["-c", SERVER, os.getcwd()]}
    provider = "consul" if story == "consul" else "nomad"
    task["Services"] = [{"Name": "web", "PortLabel": "http", "Provider": provider, "Checks": [check]}]
    # This replaces the implicit constraint, because the clients do not look for Consul.
    task["Constraints"] = [{"LTarget": "${attr.consul.version}", "Operand": "is_not_set"}]
    return job


def start_consul(consul: str) -> None:
    settings = {"bind_addr": "127.0.0.1", "disable_update_check": True, "ports": {"dns": -1, "grpc": -1}}
    Path("consul.json").write_text(json.dumps(settings))
    subprocess.Popen([consul, "agent", "-dev", "-config-file", "consul.json"], stdout=subprocess.DEVNULL)


def result(story: str, alloc: str) -> Any:
    if story == "consul":
        with urllib.request.urlopen("http://127.0.0.1:8500/v1/health/checks/web") as answer:
            checks = json.loads(answer.read())
    else:
        checks = (api(f"client/allocation/{alloc}/checks") or {}).values()
    return keep(next(iter(checks), None), fields("Status Timestamp Output"))


def act(step: str, alloc: str) -> None:
    match step:
        case "restart":
            api(f"client/allocation/{alloc}/restart", {})
        case "hang":
            Path("hang").touch()
        case "recover":
            Path("hang").unlink()
        case "crash":
            os.kill(int(Path("pid").read_text()), signal.SIGKILL)


def record(target: str, story: str) -> None:
    if story == "consul":
        start_consul(f"{target}/consul-1.7.3/bin/consul")
    # Several clients would remove each other's services from their one Consul agent.
    start_cluster(f"{target}/nomad-1.11.3/bin/nomad", count=1)
    api("jobs", {"Job": checked_job(story)})
    until("the task runs", lambda: any(a["ClientStatus"] == "running" for a in api("job/web/allocations")))
    alloc = api("job/web/allocations")[0]["ID"]
    lines: list[dict[str, Any]] = []
    last = None
    for step in STORIES[story]:
        began = time.time()
        lines.append({"time": began, "step": step})
        act(step, alloc)
        while time.time() < began + STEP_SECONDS:
            if (latest := result(story, alloc)) != last:
                lines.append({"time": time.time(), "result": latest})
                last = latest
            time.sleep(0.2)
        lines.append({"time": time.time(), "task": keep(api("job/web/allocations")[0]["TaskStates"]["main"], TASK)})
    lines += map(json.loads, Path("probes").read_text().splitlines())
    lines.sort(key=lambda line: line["time"])
    text = "".join(json.dumps(line, separators=(",", ":")) + "\n" for line in lines)
    (HERE / "checks" / f"{story}.ndjson").write_text(text)


def main() -> None:
    match sys.argv[1:]:
        case ["--isolated", target, story]:
            record(target, story)
        case [target] if Path(target).is_dir():
            with ThreadPoolExecutor(len(STORIES)) as pool:
                runs = [pool.submit(record_isolated, os.path.abspath(target), story) for story in STORIES]
            sys.exit(0 if all(run.result() for run in runs) else 1)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
