#!/usr/bin/env python3
"""Times `doctor --live` beside `nomad job status` and one `nomad alloc status`, through a proxy that adds latency.

    benches/live_latency.py path/to/nomad RAFTSCOPE...

The server is real, and listens only on loopback. Its nodes are simulated: they register through its RPC, and report
allocations and services. The proxy answers in their place when checks or statistics are asked for.
The script needs Linux and the Python package msgpack.
"""

import argparse
import asyncio
import contextlib
import importlib
import json
import os
import random
import socket
import statistics
import struct
import subprocess
import tempfile
import threading
import time
import urllib.request
import uuid
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

# The package has no type annotations.
msgpack = importlib.import_module("msgpack")

Json = dict[str, Any]
ROOT = Path(__file__).resolve().parent.parent
HOUR = 3600 * 10**9
# Each question has its operands, and the exit codes of a right answer. A new blocked job is only a warning at first.
QUESTIONS = {
    "a healthy job": (["healthy"], {0}),
    "a crashing job": (["crashing"], {1}),
    "a misspelt name": (["helathy"], {2}),
    "a blocked job": (["blocked"], {0, 1}),
    "the whole cluster": ([], {1}),
}
SETTINGS = """
log_level = "warn"
server {
  num_schedulers          = 1
  min_heartbeat_ttl       = "3h"
  raft_snapshot_threshold = 1000000
}
"""


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def wait_until(is_ready: Callable[[], object]) -> None:
    deadline = time.monotonic() + 600
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if is_ready():
                return
        time.sleep(1)
    raise TimeoutError("the server did not get ready")


@dataclass
class Server:
    pid: int
    http_port: int
    rpc_port: int
    unused_port: int
    token: str = ""

    def api(self, path: str, body: Json | None = None) -> Any:
        data = None if body is None else json.dumps(body).encode()
        url = f"http://127.0.0.1:{self.http_port}/v1/{path}"
        request = urllib.request.Request(url, data, {"X-Nomad-Token": self.token})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as answer:
            return json.loads(answer.read() or "null")

    def call(self, method: str, secret: str, **body: object) -> None:
        parts = [{"ServiceMethod": method, "Seq": 0}, body | {"Region": "global", "AuthToken": secret}]
        with socket.create_connection(("127.0.0.1", self.rpc_port)) as connection:
            connection.sendall(b"\x01" + b"".join(msgpack.packb(part, use_bin_type=False) for part in parts))
            if error := next(msgpack.Unpacker(connection.makefile("rb", 0), raw=True))[b"Error"]:
                raise RuntimeError(f"{method}: {error}")

    def cpu_seconds(self) -> float:
        user, system = Path(f"/proc/{self.pid}/stat").read_text().split()[13:15]
        return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def running_server(nomad: str) -> Iterator[Server]:
    http, rpc, serf, unused = free_ports(4)
    values = {"NAME": "bench", "HTTP_PORT": http, "RPC_PORT": rpc, "SERF_PORT": serf, "UNUSED_PORT": unused}
    settings = (ROOT / "tests/live/agent.hcl").read_text()
    for name, value in (values | {"IS_SERVER": "true", "IS_CLIENT": "false"}).items():
        settings = settings.replace(name, str(value))
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "1.hcl").write_text(settings)
        Path(folder, "2.hcl").write_text(SETTINGS)
        command = [nomad, "agent", "-config", folder, "-data-dir", f"{folder}/data"]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, env={"PATH": os.environ["PATH"]}) as process:
            try:
                server = Server(process.pid, http, rpc, unused)
                wait_until(lambda: server.api("status/leader"))
                server.token = server.api("acl/bootstrap", {})["SecretID"]
                wait_until(lambda: server.api("operator/keyring/keys"))
                yield server
            finally:
                process.kill()


def add_node(server: Server, number: int) -> Json:
    address = f"127.1.{number // 250}.{number % 250 + 1}"
    attributes = {"kernel.name": "linux", "nomad.version": "1.11.3", "nomad.service_discovery": "true"}
    network = {"Mode": "host", "Device": "lo"}
    node: Json = {
        "ID": str(uuid.uuid4()),
        "SecretID": str(uuid.uuid4()),
        "Name": f"worker-{number:04}",
        "Datacenter": "dc1",
        "NodePool": "default",
        "HTTPAddr": f"127.0.0.1:{server.unused_port}",
        "Attributes": attributes | {f"platform.detail.{key}": f"value-{key}" for key in range(50)},
        "Meta": {"rack": f"r{number % 10}"},
        "Drivers": {"docker": {"Detected": True, "Healthy": True}},
        "ReservedResources": {},
        "NodeResources": {
            "Cpu": {"CpuShares": 64000, "TotalCpuCores": 16},
            "Memory": {"MemoryMB": 4096},
            "Disk": {"DiskMB": 500000},
            "MinDynamicPort": 20000,
            "MaxDynamicPort": 32000,
            "Networks": [network | {"IP": address, "CIDR": f"{address}/32", "MBits": 1000}],
            "NodeNetworks": [network | {"Addresses": [{"Family": "ipv4", "Alias": "default", "Address": address}]}],
        },
    }
    server.call("Node.Register", "", Node=node)
    server.call("Node.UpdateStatus", node["SecretID"], NodeID=node["ID"], Status="ready")
    return node


def make_job(name: str, count: int, memory: int = 256) -> Json:
    check = {"Name": "alive", "Type": "tcp", "Interval": 10**10, "Timeout": 10**9}
    task = {
        "Name": "app",
        "Driver": "docker",
        "Config": {"image": f"registry.invalid/{name}:1"},
        "Env": {f"SETTING_{key}": f"{name}-value-{key}" for key in range(30)},
        "Resources": {"CPU": 200, "MemoryMB": memory},
    }
    group = {
        "Name": "main",
        "Count": count,
        "Tasks": [task],
        "Networks": [{"DynamicPorts": [{"Label": "http"}]}],
        "Services": [{"Name": name, "Provider": "nomad", "PortLabel": "http", "Checks": [check]}],
        "Update": {"ProgressDeadline": 3 * HOUR},
        "ReschedulePolicy": {"Delay": 3 * HOUR, "DelayFunction": "constant", "Unlimited": True},
    }
    return {"ID": name, "Datacenters": ["*"], "TaskGroups": [group]}


def report(server: Server, node: Json, allocs: list[Json], has_crashed: bool) -> None:
    now = struct.pack(">bqih", 1, int(time.time()) + 62135596800, 0, -1)
    events: list[Json] = [{"Type": "Received"}, {"Type": "Task Setup"}, {"Type": "Started"}]
    task: Json = {"State": "running", "StartedAt": now}
    if has_crashed:
        crash = {"Type": "Terminated", "ExitCode": 1, "Details": {"exit_code": "1"}}
        events += [crash, {"Type": "Restarting"}, {"Type": "Started"}, crash]
        events += [{"Type": "Not Restarting", "FailsTask": True}]
        task |= {"State": "dead", "Failed": True, "Restarts": 1, "FinishedAt": now}
    update = {
        "NodeID": node["ID"],
        "ClientStatus": "failed" if has_crashed else "running",
        "TaskStates": {"app": task | {"Events": [event | {"Time": time.time_ns()} for event in events]}},
        "DeploymentStatus": {"Healthy": not has_crashed, "Timestamp": now},
    }
    server.call("Node.UpdateAlloc", node["SecretID"], Alloc=[update | {"ID": alloc["ID"]} for alloc in allocs])
    if not has_crashed:
        place = {"Namespace": "default", "NodeID": node["ID"], "Datacenter": "dc1", "Address": "127.0.0.1", "Port": 1}
        services = [
            place
            | {"ID": f"_nomad-task-{one['ID']}", "AllocID": one["ID"]}
            | dict.fromkeys(["JobID", "ServiceName"], one["JobID"])
            for one in allocs
        ]
        server.call("ServiceRegistration.Upsert", node["SecretID"], Services=services)


def run_jobs(server: Server, nodes: dict[str, Json], jobs: list[Json], has_crashed: bool = False) -> None:
    for job in jobs:
        server.api("jobs", {"Job": job})
    wait_until(lambda: all(one.get("WaitUntil") for one in server.api("evaluations?status=pending")))
    by_node = defaultdict(list)
    for alloc in server.api("allocations"):
        if alloc["ClientStatus"] == "pending":
            by_node[alloc["NodeID"]].append(alloc)
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda node: report(server, nodes[node], by_node[node], has_crashed), by_node))


def populate(server: Server, size: int) -> dict[str, Json]:
    """Runs about 13 allocations on each node, and returns the nodes."""
    nodes = {node["ID"]: node for node in (add_node(server, number) for number in range(size))}
    counts = random.Random(1).choices([1, 2, 3, 3, 5, 8, 16, 32], k=size * 3 // 2)
    jobs = [make_job(f"svc-{number:04}", count) for number, count in enumerate(counts)]
    run_jobs(server, nodes, [make_job("healthy", 5), *jobs])
    wait_until(lambda: all(one["Status"] == "successful" for one in server.api("deployments")))
    run_jobs(server, nodes, [make_job("crashing", 5), make_job("blocked", 2, memory=8000)], has_crashed=True)
    return nodes


def read_token(server: Server) -> str:
    rules = (ROOT / "deploy/nomad/raftscope-read.policy.hcl").read_text()
    server.api("acl/policy/read", {"Name": "read", "Rules": rules})
    return str(server.api("acl/token", {"Type": "client", "Policies": ["read"]})["SecretID"])


class Proxy:
    """Delays each request. A new connection costs nothing extra."""

    def __init__(self, server: Server, latency: float) -> None:
        self.server, self.latency = server, latency
        self.requests: list[str] = []
        loop = asyncio.new_event_loop()
        self.listener = loop.run_until_complete(asyncio.start_server(self.serve, "127.0.0.1", 0))
        self.address = f"http://127.0.0.1:{self.listener.sockets[0].getsockname()[1]}"
        threading.Thread(target=loop.run_forever, daemon=True).start()

    async def own_answer(self, request: str) -> bytes | None:
        await asyncio.sleep(self.latency)
        if "/v1/client/" not in request:
            return None
        checks = {"1": {"Check": "alive", "Service": "app", "Mode": "healthiness", "Status": "success"}}
        body = json.dumps(checks if "/checks" in request else {})
        return f"HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()

    async def serve(self, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        answers, server = await asyncio.open_connection("127.0.0.1", self.server.http_port)

        async def copy_answers() -> None:
            while data := await answers.read(1 << 16):
                client.write(data)

        copying = asyncio.create_task(copy_answers())
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            while head := await requests.readuntil(b"\r\n\r\n"):
                self.requests.append(head.decode().splitlines()[0])
                if answer := await self.own_answer(self.requests[-1]):
                    client.write(answer)
                else:
                    server.write(head)
        copying.cancel()
        server.close()
        client.close()


@dataclass
class Bench:
    proxy: Proxy
    token: str
    runs: int

    def measure(self, name: str, commands: list[list[str]], codes: set[int], baseline: float | None) -> float:
        """Prints a row, and returns the median of the wall times."""
        variables = {"NOMAD_ADDR": self.proxy.address, "NOMAD_TOKEN": self.token}
        times, cpu_before = [], self.proxy.server.cpu_seconds()
        for _ in range(self.runs):
            self.proxy.requests.clear()
            start = time.monotonic()
            for command in commands:
                result = subprocess.run(command, env=variables, capture_output=True, text=True, check=False)
                if result.returncode not in codes:
                    raise RuntimeError(f"{command} exited with {result.returncode}: {result.stdout}{result.stderr}")
            times.append(time.monotonic() - start)
        wall, cpu = statistics.median(times), (self.proxy.server.cpu_seconds() - cpu_before) / self.runs
        checks = sum("/checks" in request for request in self.proxy.requests)
        cells = [
            name,
            len(self.proxy.requests),
            checks,
            f"{wall:.2f} s",
            f"{wall / (baseline or wall):.2f}",
            f"{cpu:.2f} s",
        ]
        print("|", " | ".join(map(str, cells)), "|", flush=True)
        return wall

    def compare(self, nomad: str, program: str) -> None:
        print(f"\n{program}\n\n| question | requests | checks | wall time | ratio | CPU time of the server |")
        print("| --- " * 6 + "|")
        alloc = self.proxy.server.api("job/healthy/allocations")[0]["ID"][:8]
        commands = [[nomad, "job", "status", "healthy"], [nomad, "alloc", "status", alloc]]
        baseline = self.measure("`nomad job status` and `nomad alloc status`", commands, {0}, None)
        for name, (operands, codes) in QUESTIONS.items():
            self.measure(name, [[program, "doctor", "--live", *operands]], codes, baseline)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("nomad", type=os.path.abspath)
    parser.add_argument("raftscope", type=os.path.abspath, nargs="+")
    parser.add_argument("--nodes", type=int, default=300)
    parser.add_argument("--latency", type=int, default=75, metavar="MS")
    parser.add_argument("--runs", type=int, default=3)
    options = parser.parse_args()
    with running_server(options.nomad) as server:
        populate(server, options.nodes)
        print(f"{options.nodes} nodes, {len(server.api('jobs'))} jobs, {len(server.api('allocations'))} allocations")
        bench = Bench(Proxy(server, options.latency / 1000), read_token(server), options.runs)
        for program in options.raftscope:
            bench.compare(options.nomad, program)


if __name__ == "__main__":
    main()
