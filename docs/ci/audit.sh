#!/bin/sh
# Audits Nomad's raft data in a pipeline: four reports, one exit code.
#
#     audit.sh EVIDENCE REPORTS [OPTION...]
#
# EVIDENCE   what `raftscope audit` reads: a data dir, a raft.db, a wal/ dir, a .snap archive, ...
# REPORTS    a folder for audit.txt, audit.json, audit.sarif, audit.xml and ledger.db. Keep ledger.db from run to run: it
#            remembers what the log has lost, and which faults are known. Only its owner can read it.
# OPTION     any option of `raftscope audit`, such as --fail-on new
#
# RAFTSCOPE=program runs another program than `raftscope`.
#
# It exits as `raftscope audit` does.
set -eu

if [ $# -lt 2 ]; then
    echo "usage: audit.sh EVIDENCE REPORTS [OPTION...]" >&2
    exit 2
fi
evidence=$1 reports=$2
shift 2
mkdir -p "$reports"
# A cache can restore the ledger with a wider mode, or with another owner. If chmod fails, a private copy replaces it below.
if [ -f "$reports/ledger.db" ]; then chmod go= "$reports/ledger.db" || true; fi

# Each report starts from the ledger of the last run, so that all agree on what is new.
audit() (
    umask 077
    rm -f "$reports/ledger.new"
    if [ -f "$reports/ledger.db" ]; then cp "$reports/ledger.db" "$reports/ledger.new"; fi
    "${RAFTSCOPE:-raftscope}" audit --progress never --db "$reports/ledger.new" "$@" "$evidence"
)

audit --quiet --exit-zero "$@" --format json >"$reports/audit.json"
audit --quiet --exit-zero "$@" --format sarif >"$reports/audit.sarif"
audit --quiet --exit-zero "$@" --format junit >"$reports/audit.xml"
code=0
audit "$@" >"$reports/audit.txt" || code=$?
mv "$reports/ledger.new" "$reports/ledger.db"
cat "$reports/audit.txt"
exit "$code"
