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
# It exits as `raftscope audit` does, and with 2 if one of its own steps fails.
set -eu

if [ $# -lt 2 ]; then
    echo "usage: audit.sh EVIDENCE REPORTS [OPTION...]" >&2
    exit 2
fi
evidence=$1 reports=$2
shift 2
# A command that fails, such as cp on a full disk, usually exits with 1. Here, that code means a wrong count.
trap 'if [ $? = 1 ]; then exit 2; fi' EXIT
mkdir -p "$reports"
rm -f "$reports/audit.txt" "$reports/audit.json" "$reports/audit.sarif" "$reports/audit.xml"
# A cache can restore the ledger with a wider mode, or with another owner. If chmod fails, a private copy replaces it below.
if [ -f "$reports/ledger.db" ]; then chmod go= "$reports/ledger.db" || true; fi

# Each report starts from the ledger of the last run, so that all agree on what is new. After a killed run, a part of a
# ledger is in the -wal or -journal file beside it, which fits no other file.
copy_ledger() (
    umask 077
    for ending in "" -wal -shm -journal; do rm -f "$reports/ledger.new$ending"; done
    if [ ! -s "$reports/ledger.db" ]; then exit 0; fi
    for ending in "" -wal -journal; do
        if [ -f "$reports/ledger.db$ending" ]; then cp "$reports/ledger.db$ending" "$reports/ledger.new$ending"; fi
    done
)

audit() (
    umask 077
    "${RAFTSCOPE:-raftscope}" audit --progress never "$@" "$evidence"
)

for report in json:json sarif:sarif junit:xml; do
    copy_ledger
    audit --db "$reports/ledger.new" --quiet --exit-zero "$@" --format "${report%:*}" >"$reports/audit.${report#*:}"
done
code=0
if [ -e "$reports/ledger.db-wal" ] || [ -e "$reports/ledger.db-shm" ] || [ -e "$reports/ledger.db-journal" ]; then
    # Those files would damage a copy that took the ledger's name. raftscope takes them in, or moves them aside.
    rm -f "$reports/ledger.new"
    audit --db "$reports/ledger.db" "$@" >"$reports/audit.txt" || code=$?
else
    copy_ledger
    audit --db "$reports/ledger.new" "$@" >"$reports/audit.txt" || code=$?
    # A killed run leaves a ledger that is whole only with those files, so the old one stays. An empty log leaves none.
    if [ -e "$reports/ledger.new" ] && [ ! -e "$reports/ledger.new-wal" ] && [ ! -e "$reports/ledger.new-journal" ]; then
        mv "$reports/ledger.new" "$reports/ledger.db"
    fi
fi
cat "$reports/audit.txt"
trap - EXIT
exit "$code"
