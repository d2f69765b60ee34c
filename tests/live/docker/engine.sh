#!/usr/bin/env bash
# Usage: engine.sh PACKAGES DIR REGISTRY IMAGE
#
# Runs a private Docker engine at DIR/docker.sock from the unpacked PACKAGES, and a registry at the address REGISTRY
# that serves busybox as IMAGE. Both live in namespaces of their own, whose only network interface is loopback.
#
# The script prints "ready" when the image can be pulled. A line on its standard input stops the registry, and it answers
# "stopped". The end of its input ends everything, so it also cleans up after a test that was killed.
set -euo pipefail
packages=$1 dir=$2 registry=$3 image=$4
cgroup=$(basename "$dir")

export PATH="$packages/usr/bin:$packages/usr/sbin:$packages/bin:/usr/sbin:/usr/bin:/sbin:/bin"
export DOCKER_HOST="unix://$dir/docker.sock" DOCKER_CONFIG="$dir/cli"
cd "$dir"

# Repeats a command until it succeeds. Fails if the daemon that was started last ends, or after two minutes.
wait_until() {
    local deadline=$((SECONDS + 120))
    until "$@" >/dev/null 2>&1; do
        if ! kill -0 "$!" || ((SECONDS > deadline)); then
            echo "error: '$*' does not succeed" >&2
            tail -n 20 ./*.log >&2
            return 1
        fi
        sleep 0.2
    done
}

start_registry() {
    cat >registry.yml <<END
version: 0.1
storage: {filesystem: {rootdirectory: "$dir/images"}}
http: {addr: "$registry"}
END
    docker-registry serve registry.yml >registry.log 2>&1 &
    registry_pid=$!
    wait_until curl --fail "http://$registry/v2/"
}

start_containerd() {
    cat >containerd.toml <<END
version = 2
root = "$dir/containerd"
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]
grpc.address = "$dir/containerd.sock"
END
    containerd --config containerd.toml >containerd.log 2>&1 &
    wait_until ctr --address "$dir/containerd.sock" version
}

start_engine() {
    # Docker 20 would write a key to /etc/docker. Later versions have no such key.
    case $(dockerd --version) in
        "Docker version 20."*) echo "{\"deprecated-key-path\": \"$dir/key.json\"}" ;;
        *) echo "{}" ;;
    esac >daemon.json
    # The vfs driver works on every file system, and the image is small enough to copy.
    dockerd --config-file daemon.json --host "$DOCKER_HOST" --containerd "$dir/containerd.sock" \
        --data-root "$dir/data" --storage-driver vfs --exec-opt native.cgroupdriver=cgroupfs --cgroup-parent "/$cgroup" \
        --bridge none --iptables=false --ip6tables=false --ip-forward=false --ip-masq=false >dockerd.log 2>&1 &
    wait_until docker version
}

publish_image() {
    install -D "$(command -v busybox)" image/bin/busybox
    tar -C image -c . | docker import - "$image"
    # If containers cannot run, Docker's own error says more than a job that never starts.
    docker run --rm --network host "$image" busybox true
    docker push --quiet "$image"
    docker rmi "$image"
}

serve() {
    # Docker keeps some sockets in /run whatever its options say. This mount also hides those of an installed engine.
    mount -t tmpfs none /run
    busybox ip link set lo up
    start_registry
    start_containerd
    start_engine
    publish_image >/dev/null
    echo ready

    read -r || return 0
    kill -KILL "$registry_pid"
    wait "$registry_pid" 2>/dev/null || true
    echo stopped
    cat >/dev/null
}

# Processes and mounts end with their namespaces, but cgroups do not. The two paths are those of cgroups v2 and v1.
remove_cgroups() {
    for path in "/sys/fs/cgroup/$cgroup" /sys/fs/cgroup/*/"$cgroup"; do
        if [ -d "$path" ]; then find "$path" -depth -type d -delete; fi
    done
}

# The script runs itself again as the first process of the new namespaces.
if [ $$ = 1 ]; then
    serve
else
    trap remove_cgroups EXIT
    unshare --net --pid --kill-child --mount-proc --propagation private "$0" "$@"
fi
