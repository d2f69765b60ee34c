#!/bin/sh
# Waits until a job that was just submitted works, or fails with the reason why it does not.
#
#     gate.sh JOB [SECONDS]
#
# JOB        `web`, or `prod/web` with its namespace
# SECONDS    how long to wait; 600 by default
#
# It takes a backup every GATE_INTERVAL seconds (10 by default), so NOMAD_TOKEN must be allowed to. The backups hold every
# secret of the cluster, and are deleted.
#
# It exits with 0 if the job works, 1 if it does not, and 2 or 3 if there is no answer.
set -eu

if [ $# -lt 1 ] || [ $# -gt 2 ]; then
    echo "usage: gate.sh JOB [SECONDS]" >&2
    exit 2
fi
job=$1 deadline=$(($(date +%s) + ${2:-600}))
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
trap 'exit 2' HUP INT TERM

doctor() {
    (cd "$folder" && raftscope doctor --no-pager --progress never "$@" -- "$job" backup.snap)
}

# Prints the diagnosis and exits.
verdict() {
    doctor || true
    exit "$1"
}

was_working=false
while true; do
    rm -f "$folder/backup.snap"
    nomad operator snapshot save "$folder/backup.snap" >/dev/null || exit 2
    code=0
    condition=$(doctor --quiet --raw-output --jq .condition) || code=$?
    [ "$code" -le 1 ] || exit "$code"
    case $condition in
    # Twice in a row, because a task can crash soon after its start.
    healthy | finished) if $was_working; then verdict 0; else was_working=true; fi ;;
    deploying | starting | warning) was_working=false ;;
    *) verdict 1 ;;
    esac
    if ! $was_working && [ "$(date +%s)" -ge "$deadline" ]; then
        echo "$job does not work after ${2:-600} seconds" >&2
        verdict 1
    fi
    sleep "${GATE_INTERVAL:-10}"
done
