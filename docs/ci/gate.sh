#!/bin/sh
# Waits until a job that was just submitted works, or fails with the reason why it does not.
#
#     gate.sh JOB [SECONDS]
#
# JOB        `web`, or `prod/web` with its namespace
# SECONDS    how long to wait; 600 by default
#
# It asks Nomad's API every GATE_INTERVAL seconds (10 by default) until the deploy is over. Then it takes one backup for
# the verdict of `raftscope doctor`. If NOMAD_TOKEN cannot read the job, it takes backups at growing intervals instead.
# A backup holds every secret of the cluster, and is deleted as soon as it has been read.
#
# It exits with 0 if the job works, 1 if it does not, and 2 or 3 if there is no answer.

# The `$` in single quotes belongs to awk, or to a template of `nomad`.
# shellcheck disable=SC2016
set -eu

usage() {
    echo "usage: gate.sh JOB [SECONDS]" >&2
    exit 2
}
if [ $# -lt 1 ] || [ $# -gt 2 ] || [ -z "$1" ]; then usage; fi
job=$1 limit=${2:-600}
case $limit in *[!0-9]* | 0?*) usage ;; esac

# A task can crash soon after its start, so the job must stay as it is for this many seconds.
steady_seconds=30
started=$(date +%s)
deadline=$((started + limit))
namespace='' id='' last_note='' intervals=1
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
trap 'exit 2' HUP INT TERM

# Prints a line of progress, unless it repeats the last one.
note() {
    [ "$1" = "$last_note" ] || printf 'gate: %s\n' "$1" >&2
    last_note=$1
}

finish() {
    note "$2"
    exit "$1"
}

is_late() {
    [ "$(date +%s)" -ge "$deadline" ]
}

# pause COUNT: sleeps for that many intervals, or until the first one that ends after the deadline.
pause() {
    left=$1
    while [ "$left" -gt 0 ]; do
        sleep "${GATE_INTERVAL:-10}" || exit 2
        left=$((left - 1))
        if is_late; then left=0; fi
    done
}

# ask SECONDS ARGUMENT...: runs `nomad`. Sets `answer` to ok, denied, missing, unsupported or outage, and `error` to the
# message.
ask() {
    patience=$1 code=0
    shift
    # `nomad` waits forever for a server that has frozen. POSIX did not have `timeout` before 2024.
    if command -v timeout >/dev/null; then set -- timeout "$patience" nomad "$@"; else set -- nomad "$@"; fi
    NOMAD_CLI_NO_COLOR=1 "$@" </dev/null 2>"$folder/error" || code=$?
    error=$(sed -n '/./{p;q;}' "$folder/error")
    case $code:$error in
    0:*) answer=ok ;;
    124:*) answer=outage error="no answer within $patience seconds" ;;
    *'response code: 403'*) answer=denied ;;
    *'(job not found)'* | *'No job(s) with prefix'* | *'Prefix matched multiple'*) answer=missing ;;
    *'flag provided but not defined'* | *'Error formatting'* | *"can't evaluate field"*) answer=unsupported ;;
    *) answer=outage ;;
    esac
    [ "$answer" = ok ]
}

# Each pause between two backups is twice as long as the last, up to eight intervals.
pause_between_backups() {
    pause "$intervals"
    [ "$intervals" -ge 8 ] || intervals=$((intervals * 2))
}

# Reports that `ask` has failed, and gives up if no time is left for another attempt.
note_outage() {
    if is_late; then finish 2 "no answer from Nomad after $limit seconds: $error"; fi
    note "trying again: $error"
}

# Sets `namespace` and `id` from the file `jobs`, which has both of them for each job. Fails if no job has the name.
choose_job() {
    name=$job awk '
        { id = substr($0, length($1) + 2) }
        $1 "/" id == ENVIRON["name"] { full = $0 }
        id "" == ENVIRON["name"] { all = all $0 "\n"; if ($1 "" == ENVIRON["NOMAD_NAMESPACE"]) own = $0 }
        END { if (full != "") print full; else if (own != "") print own; else printf "%s", all }
    ' "$folder/jobs" >"$folder/chosen"
    if [ "$(wc -l <"$folder/chosen")" -gt 1 ]; then
        finish 2 "several namespaces have a job $job; write NAMESPACE/$job"
    fi
    read -r namespace id <"$folder/chosen"
}

# The API

# Each line of facts has its kind and then fields, all separated by tabs. Names are quoted.
job_facts='{{.ID}}
job	{{.Version}}	{{.JobModifyIndex}}	{{.Status}}	{{.Stop}}	{{or .IsPeriodic .IsParameterized}}	{{.Type}}
{{range $group := .TaskGroups}}{{range .Tasks}}{{if .Lifecycle}}{{if eq .Lifecycle.Hook "poststop" -}}
poststop	{{js $group.Name}}	{{js .Name}}
{{end}}{{end}}{{end}}{{end}}'
eval_facts='{{range .}}{{if .WaitUntil.IsZero}}eval	{{.Status}}	{{.CreateIndex}}
{{end}}{{end}}'
deployment_facts='{{range .}}deployment	{{.JobVersion}}	{{.Status}}	{{.StatusDescription}}
{{end}}'
alloc_facts='{{range $alloc := . -}}
alloc	{{.JobVersion}}	{{.DesiredStatus}}	{{.ClientStatus}}	{{js .Name}}	{{.NodeID}}	{{.NextAllocation}}	{{.FollowupEvalID}}
{{range $name, $task := .TaskStates}}task	{{js $alloc.TaskGroup}}	{{js $name}}	{{.State}}	{{.Restarts}}
{{range .Events}}event	{{.Type}}	{{.Time}}	{{index .Details "exit_code"}}
{{end}}{{end}}{{end}}'

# Reads the facts, and prints the phase of the deploy, a summary that changes whenever a task restarts, and a clause.
#
#     failed   the deploy has failed, whatever the job does now
#     busy     Nomad is still at work
#     stale    Nomad has nothing left to do, but the current version runs nowhere
#     quiet    Nomad has nothing left to do
#     ended    the job is stopped, or has nothing to run
phase_of_facts='
    function conclude(phase, clause) {
        print phase, version ":" placed + 0 ":" restarts + 0, clause
        exit
    }
    $1 == "job" {
        version = $2; submitted = $3; is_dead = $4 == "dead"; is_stopped = $5 == "true"; is_parent = $6 == "true"
        is_on_every_node = $7 ~ /^sys/
    }
    $1 == "poststop" { is_poststop[$2, $3] = 1 }
    $1 == "eval" && $3 >= submitted { evals[$2]++ }
    $1 == "deployment" && $2 >= first_version {
        if ($3 == "failed" || ($3 == "cancelled" && $2 == first_version))
            failure = "the deployment of version " $2 " " ($3 == "failed" ? "failed" : "was cancelled") " (" $4 ")"
        else if ($2 == version && $3 != "successful" && $3 != "cancelled")
            deployment = "the deployment of version " $2 " (" $4 ")"
    }
    $1 == "alloc" {
        is_current = $2 == version; is_live = $4 == "pending" || $4 == "running"
        is_wanted = is_current && $3 == "run" && $7 == ""
        slot = is_on_every_node ? $5 SUBSEP $6 : $5
        placed += is_current
        if (!is_current && is_live) { if ($3 == "run") outdated++; else stopping++ }
        if (is_wanted && $4 == "running") running++
        if (is_wanted && $4 == "pending") starting++
        if (is_wanted && $4 == "failed") { is_down[slot] = 1; if ($8 != "") rescheduling++ }
    }
    $1 == "task" && is_current {
        restarts += $5; run_began = 0; is_requested = 0; crashed_after = 0
        if (is_wanted && is_live && $4 == "pending" && !(($2, $3) in is_poststop)) { is_down[slot] = 1; starting++ }
    }
    $1 == "event" && is_current {
        time = $3 / 1e9
        if ($2 == "Started") { run_began = time; is_requested = 0 }
        if ($2 == "Restart Signaled" || $2 == "Killing") is_requested = 1
        has_crashed = $2 == "Terminated" && $4 != "0" && !is_requested
        if (has_crashed || $2 ~ /^(Driver Failure|Setup Failure|Failed )/) {
            failures[slot]++
            if (time >= started) has_failed_lately[slot] = 1
        }
        # A task that crashed has recovered when it has run three times as long as before, as for `doctor`.
        # The gate waits for that only after a short run, because the wait must fit its usual time limit.
        if (has_crashed) crashed_after = run_began ? time - run_began : 0
        if ($2 == "Started" && is_wanted && is_live && now < time + 3 * crashed_after && crashed_after < 200) recovering++
    }
    END {
        if (is_stopped) conclude("ended")
        if (failure != "") conclude("failed", failure)
        for (slot in has_failed_lately)
            if (failures[slot] >= 3 && slot in is_down) conclude("failed", "a task of version " version " keeps failing")
        if (evals["blocked"]) conclude("busy", "a node on which Nomad can place it")
        if (deployment != "") conclude("busy", deployment)
        if (evals["pending"]) conclude("busy", outdated ? "its rolling update" : "the scheduler")
        if (rescheduling) conclude("busy", "the replacement of a failed allocation")
        if (starting) conclude("busy", "its tasks to start")
        if (stopping) conclude("busy", "allocations of an older version to stop")
        if (recovering) conclude("busy", "a task to run steadily after its crash")
        if (is_dead && !is_parent) conclude("ended")
        if (outdated && !running) conclude("stale", "version " version " runs nowhere, and Nomad does not replace the older one")
        conclude("quiet", outdated ? "Nomad leaves " outdated " of its allocations at an older version" : "")
    }'

# Starts the file of facts. `nomad` also accepts a prefix of an ID, so this compares the ID that it returns.
inspect() {
    ask 60 job inspect -namespace "$namespace" -t "$job_facts" -- "$id" >"$folder/job" || return 1
    if [ "$(sed 1q "$folder/job")" != "$id" ]; then
        answer=missing
        return 1
    fi
    sed 1d "$folder/job" >"$folder/facts"
}

# Sets `namespace` and `id`. After a failure, `answer` says why.
find_job() {
    case $job in */*)
        namespace=${job%%/*} id=${job#*/}
        if inspect; then return 0; elif [ "$answer" = outage ]; then return 1; fi
        ;;
    esac
    namespace=${NOMAD_NAMESPACE:-*} id=$job
    if [ "$namespace" != '*' ]; then
        if inspect; then return 0; elif [ "$answer" = outage ]; then return 1; fi
    fi
    if ask 60 job inspect -namespace '*' -t '{{range .}}{{println .Namespace .ID}}{{end}}' >"$folder/jobs"; then
        choose_job || answer=missing
        [ "$answer" = ok ] && inspect
    else
        namespace=default
        [ "$answer" = denied ] && inspect
    fi
}

# Sets `phase`, `summary` and `clause`. After a failure, `answer` says why.
look() {
    inspect || return 1
    IFS='	' read -r _ version _ _ _ is_parent _ <"$folder/facts"
    : "${first_version:=$version}"
    if [ "$is_parent" = false ]; then
        {
            ask 60 eval list -namespace "$namespace" -job "$id" -t "$eval_facts" &&
                ask 60 job deployments -namespace "$namespace" -t "$deployment_facts" -- "$id" &&
                ask 60 job allocs -namespace "$namespace" -t "$alloc_facts" -- "$id"
        } >>"$folder/facts" || return 1
    fi
    awk -F '\t' -v first_version="$first_version" -v started="$started" -v now="$(date +%s)" "$phase_of_facts" \
        "$folder/facts" >"$folder/phase" || exit 2
    read -r phase summary clause <"$folder/phase"
}

# Backups

doctor() {
    (cd "$folder" && raftscope doctor --no-pager --progress never "$@" backup.snap)
}

# Finds the job in the backup, because `doctor` would also accept a prefix of its name.
find_job_in_backup() {
    raftscope state --quiet --raw-output --tables Jobs --jq '.Jobs[] | "\(.Namespace) \(.ID)"' "$folder/backup.snap" \
        >"$folder/jobs" || exit
    if ! choose_job; then
        # For a mistyped name, `doctor` suggests another.
        doctor --quiet -- "$job" >/dev/null || true
        finish 2 "the cluster has no job $job"
    fi
}

# Takes a backup, and sets `condition` and `standing`. After a failure, `answer` says why.
examine() {
    rm -f "$folder"/backup.*
    ask 900 operator snapshot save "$folder/backup.snap" >/dev/null || return 1
    [ -n "$id" ] || find_job_in_backup
    code=0
    words=$(doctor --quiet --raw-output --jq '"\(.condition) \(.standing)"' -- "job:$namespace/$id") || code=$?
    [ "$code" -le 1 ] || exit "$code"
    condition=${words% *} standing=${words#* }
    doctor -- "job:$namespace/$id" >"$folder/diagnosis" 2>/dev/null || true
    rm "$folder/backup.snap"
}

wait_after_failed_backup() {
    if [ "$answer" = denied ]; then finish 2 "NOMAD_TOKEN has no permission to take a backup: $error"; fi
    note_outage
    pause_between_backups
}

pass() {
    cat "$folder/diagnosis"
    if [ "$standing" = untried ]; then
        finish 0 "$job passes without proof: its current version has not run yet, or the backup has no finished run of it"
    fi
    finish 0 "$job passes${1:+, but $1}"
}

fail() {
    cat "$folder/diagnosis"
    finish 1 "$job fails${1:+: $1}"
}

# Fails the gate for a reason that the API has shown. The backup only adds the diagnosis.
fail_with_diagnosis() {
    for attempts_left in 2 1 0; do
        if examine; then fail "$1"; fi
        if [ "$answer" = denied ] || [ "$attempts_left" = 0 ]; then break; fi
        pause 1
    done
    note "no diagnosis without a backup: $error"
    finish 1 "$job fails: $1"
}

# Fails the gate if the last backup shows a job that will not work by itself.
fail_if_hopeless() {
    case $condition:$standing in
    *:rolled_back) fail "Nomad rolled its deploy back" ;;
    error:* | idle:* | null:*) fail ;;
    esac
}

# Ends the gate with the verdict on a job for which Nomad has nothing left to do.
judge() {
    fail_if_hopeless
    case $condition:$standing:$is_parent in
    healthy:* | finished:* | untried:*) pass "$clause" ;;
    # A warning can outlast its reason by minutes, and the API has just shown that nothing restarts.
    warning:healthy:false | warning:finished:false) pass "\`doctor\` has a warning${clause:+, and $clause}" ;;
    *) fail ;;
    esac
}

# The two ways to wait

# Returns only if the API does not show the job.
wait_on_api() {
    until find_job; do
        [ "$answer" = outage ] || return 0
        note_outage
        pause 1
    done
    quiet_summary=''
    while true; do
        if ! look; then
            [ "$answer" = outage ] || return 0
            note_outage
            pause 1
            continue
        fi
        case $phase in
        failed) fail_with_diagnosis "$clause" ;;
        busy)
            if is_late; then fail_with_diagnosis "after $limit seconds, it still waits for $clause"; fi
            note "$job waits for $clause"
            quiet_summary=''
            pause 1
            continue
            ;;
        quiet | stale)
            if [ "$summary" != "$quiet_summary" ]; then
                if [ -n "$quiet_summary" ] && is_late; then
                    fail_with_diagnosis "after $limit seconds, it does not run steadily"
                fi
                quiet_summary=$summary quiet_since=$(date +%s)
            fi
            if [ "$(date +%s)" -lt $((quiet_since + steady_seconds)) ]; then
                note "watching $job for $steady_seconds seconds"
                pause 1
                continue
            fi
            ;;
        esac
        if [ "$phase" = stale ]; then fail_with_diagnosis "$clause"; fi
        if examine; then judge; fi
        wait_after_failed_backup
    done
}

wait_on_backups() {
    has_worked=false
    while true; do
        until examine; do wait_after_failed_backup; done
        fail_if_hopeless
        case $condition in
        finished) pass ;;
        healthy | untried)
            if $has_worked; then pass; fi
            has_worked=true
            note "watching $job for $steady_seconds seconds"
            sleep "$steady_seconds"
            ;;
        *)
            if is_late; then fail "it does not work after $limit seconds"; fi
            has_worked=false
            note "the condition of $job is $condition"
            pause_between_backups
            ;;
        esac
    done
}

for program in nomad raftscope; do
    command -v "$program" >/dev/null || finish 2 "$program is not in PATH"
done
wait_on_api
case $answer in
denied) note "NOMAD_TOKEN has no permission to read $job, so the gate waits on backups" ;;
missing) note "the API shows no job $job to NOMAD_TOKEN, so the gate looks in a backup" ;;
*) note "this version of \`nomad\` cannot show the deploy, so the gate waits on backups: $error" ;;
esac
id=''
wait_on_backups
