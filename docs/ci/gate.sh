#!/bin/sh
# Superseded by `raftscope doctor --live --wait`, which needs no backup. See docs/ci.md.
# This script can pass a failed deploy after a garbage collection, because it misses the crashes and the deployments
# that Nomad has removed. It also misses a client that stops answering before Nomad calls its allocations lost.
#
# Waits until a job that was just submitted works, or fails with the reason why it does not.
#
#     gate.sh JOB [SECONDS]
#
# JOB        `web`, or `prod/web` with its namespace
# SECONDS    how long to wait; 600 by default
#
# Only what has happened since the deploy counts against it. While the job can still recover, the gate waits.
#
# It asks Nomad's API every GATE_INTERVAL seconds (10 by default) until the deploy is over. Then it takes one backup for
# the verdict of `raftscope doctor`. If NOMAD_TOKEN cannot read the job, it takes backups at growing intervals instead.
# A backup holds every secret of the cluster, and is deleted as soon as it has been read.
#
# It exits with 0 if the job works, 1 if it does not, and 2 or 3 if there is no answer.

# The `$` in single quotes belongs to awk, to jq, or to a template of `nomad`.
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
deadline=$(($(date +%s) + limit))
namespace='' id='' last_note='' intervals=1 source=api quiet_summary=''
deploy_version='' deploy_index='' deploy_time=''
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

# The facts about the job

# Each line of facts has its kind and then fields, all separated by tabs. Names are quoted, and times are nanoseconds.
# A line `checked` says that a deployment needs more than running tasks: a health check, or a person's word.
job_facts='{{.ID}}
job	{{.Version}}	{{.JobModifyIndex}}	{{.Status}}	{{.Stop}}	{{or .IsPeriodic .IsParameterized}}	{{.Type}}	{{.SubmitTime}}
{{range $group := .TaskGroups}}{{with .Update}}{{if eq (js .HealthCheck) "manual"}}checked
{{end}}{{end}}{{range .Services}}{{if .Checks}}checked
{{end}}{{end}}{{range .Tasks}}{{range .Services}}{{if .Checks}}checked
{{end}}{{end}}{{if .Lifecycle}}{{if eq .Lifecycle.Hook "poststop" -}}
poststop	{{js $group.Name}}	{{js .Name}}
{{end}}{{end}}{{end}}{{end}}'
eval_facts='{{range .}}{{if .WaitUntil.IsZero}}eval	{{.Status}}	{{.CreateIndex}}	{{.TriggeredBy}}	{{.CreateTime}}
{{end}}{{end}}'
deployment_facts='{{range .}}deployment	{{.JobVersion}}	{{.Status}}	{{.StatusDescription}}	{{.ModifyIndex}}
{{end}}'
alloc_facts='{{range $alloc := . -}}
alloc	{{.JobVersion}}	{{.DesiredStatus}}	{{.ClientStatus}}	{{js .Name}}	{{.NodeID}}	{{.NextAllocation}}	{{.FollowupEvalID}}
{{range $name, $task := .TaskStates}}task	{{js $alloc.TaskGroup}}	{{js $name}}	{{.State}}	{{.Restarts}}
{{range .Events}}event	{{.Type}}	{{.Time}}	{{index .Details "exit_code"}}	{{js .RestartReason}}
{{end}}{{end}}{{end}}'

# This filter prints the same facts from a backup. It skips the rows of a purged job that had the same name.
backup_facts='
    (.Jobs[] | select(.Namespace == $namespace and .ID == $id)) as $job
    | def own: .[]? | select(.Namespace == $namespace and .JobID == $id and .CreateIndex >= $job.CreateIndex);
    ($job | ["job", .Version, .JobModifyIndex, .Status, .Stop,
        .Periodic != null or (.ParameterizedJob != null and (.Dispatched | not)), .Type, .SubmitTime]),
    ($job.TaskGroups[] | select(.Update.HealthCheck == "manual" or [., .Tasks[] | .Services[]?.Checks[]?] != [])
        | ["checked"]),
    ($job.TaskGroups[] | .Name as $group | .Tasks[] | select(.Lifecycle.Hook == "poststop") | ["poststop", $group, .Name]),
    (.Evals | own | select(.WaitUntil < "1970") | ["eval", .Status, .CreateIndex, .TriggeredBy, .CreateTime]),
    (.Deployments | own | ["deployment", .JobVersion, .Status, .StatusDescription, .ModifyIndex]),
    (.Allocs | own | .TaskGroup as $group
        | ["alloc", .Job.Version, .DesiredStatus, .ClientStatus, .Name, .NodeID, .NextAllocation, .FollowupEvalID],
        (.TaskStates // {} | to_entries[] | ["task", $group, .key, .value.State, .value.Restarts],
            (.value.Events[]? | ["event", .Type, .Time, .Details.exit_code, .RestartReason])))
    | map(if . == null then "" else tostring | tojson | .[1:-1] end) | join("\t")'

# Reads the facts, and prints the version, the index and the time of the deploy, which is the newest submission.
# The submission of an unchanged file makes no new version, so only its evaluation shows it.
deploy_of_facts='
    $1 == "job" { version = $2; entry = $3; time = $8 }
    $1 == "eval" && $4 ~ /^job-(register|scaling)$/ && $3 >= entry { entry = $3; time = $5 }
    END { print version, entry, time }'

# Reads the facts, and prints the phase of the deploy, a summary that changes whenever a task restarts, and a clause.
#
#     failed   the deploy has failed, whatever the job does now
#     busy     Nomad is still at work, or a task has yet to show that it has recovered
#     stale    Nomad has nothing left to do, but the current version has not replaced the older one, or failed earlier
#     quiet    Nomad has nothing left to do
#     ended    the job is stopped, or has nothing to run
phase_of_facts='
    function conclude(phase, clause) {
        print phase, version ":" placed + 0 ":" restarts + 0, clause
        exit
    }
    function max(a, b) { return a > b ? a : b }
    BEGIN { deployed = deploy_time / 1e9 }
    $1 == "job" {
        version = $2; submitted = $3; is_dead = $4 == "dead"; is_stopped = $5 == "true"; is_parent = $6 == "true"
        is_on_every_node = $7 ~ /^sys/
    }
    $1 == "checked" { is_checked = 1 }
    $1 == "poststop" { is_poststop[$2, $3] = 1 }
    $1 == "eval" && $3 >= submitted { evals[$2]++ }
    $1 == "deployment" && $2 >= deploy_version {
        if ($3 == "failed" || ($3 == "cancelled" && $2 == deploy_version)) {
            ending = "the deployment of version " $2 " " ($3 == "failed" ? "failed" : "was cancelled") " (" $4 ")"
            if ($5 >= deploy_index) failure = ending; else earlier_failure = ending
        } else if ($2 == version && $3 != "cancelled") {
            if ($5 >= deploy_index) has_new_deployment = 1
            if ($3 != "successful") deployment = "the deployment of version " $2 " (" $4 ")"
        }
    }
    $1 == "alloc" {
        is_current = $2 == version; is_deployed = $2 >= deploy_version; is_live = $4 == "pending" || $4 == "running"
        # An allocation that has outlived a disconnect still names the replacement that Nomad has stopped.
        is_wanted = is_current && $3 == "run" && ($7 == "" || is_live)
        slot = is_on_every_node ? $5 SUBSEP $6 : $5
        placed += is_current
        if (!is_current && is_live) { if ($3 == "run") outdated++; else stopping++ }
        if (is_wanted && $4 == "running") running++
        if (is_wanted && $4 == "pending") starting++
        if (is_wanted && $4 == "failed" && $8 != "") rescheduling++
    }
    $1 == "task" && is_deployed {
        # A task keeps this key when Nomad replaces its allocation.
        task = slot SUBSEP $3
        restarts += $5; is_in_run = 0; is_running = is_wanted && is_live && $4 == "running"
        if (is_wanted && is_live && $4 == "pending" && !(($2, $3) in is_poststop)) starting++
    }
    $1 == "event" && is_deployed {
        time = $3 / 1e9
        if ($2 == "Started") { is_in_run = 1; run_began = time; if (is_running) running_since[task] = time }
        has_crashed = ($2 == "Terminated" && $4 != "0") || ($2 == "Restart Signaled" && $5 ~ /^healthcheck/)
        if (has_crashed && is_in_run) {
            crashes[task] += time >= deployed
            if (time >= deployed) failed_run[task] = max(failed_run[task], time - max(run_began, deployed))
            else if (!(task in earlier_crash) || time > earlier_crash[task]) {
                earlier_crash[task] = time; earlier_run[task] = time - run_began
            }
        }
        # An exit that follows a request to stop or to restart is not a crash.
        if ($2 == "Terminated" || $2 == "Restart Signaled" || $2 == "Killing") is_in_run = 0
    }
    END {
        for (task in running_since) {
            # A task that crashed has recovered when it has run three times as long as before.
            # After a single crash that ended a long run, that wait would not fit the usual time limit.
            is_rare = crashes[task] == 1 && failed_run[task] >= 120
            if (crashes[task] && !is_rare && now < running_since[task] + 3 * failed_run[task]) recovering++
            # A crash before the deploy cannot fail it. If there is time, the gate waits to see whether it repeats.
            repeat = running_since[task] + earlier_run[task]
            if (earlier_run[task] && now < repeat && repeat < deadline) recovering++
        }
        if (has_new_deployment) earlier_failure = ""
        if (is_stopped) conclude("ended")
        if (failure != "") conclude("failed", failure)
        if (evals["blocked"]) conclude("busy", "a node on which Nomad can place it")
        if (deployment != "") conclude("busy", deployment)
        if (evals["pending"]) conclude("busy", outdated ? "its rolling update" : "the scheduler")
        # Nomad does not resume a failed deployment: it replaces no more allocations, and does not judge their health.
        if (earlier_failure != "" && (outdated || is_checked))
            conclude("stale", earlier_failure ", and only a new version starts another")
        if (rescheduling) conclude("busy", "the replacement of a failed allocation")
        if (starting) conclude("busy", "its tasks to start")
        if (stopping) conclude("busy", "allocations of an older version to stop")
        if (recovering) conclude("busy", "a task to run steadily after its crash")
        if (is_dead && !is_parent) conclude("ended")
        if (outdated && !running) conclude("stale", "version " version " runs nowhere, and Nomad does not replace the older one")
        conclude("quiet", outdated ? "Nomad leaves " outdated " of its allocations at an older version" : "")
    }'

# Sets `phase`, `summary` and `clause` from the file of facts. The first call decides which submission is the deploy.
find_phase() {
    if [ -z "$deploy_version" ]; then
        awk -F '\t' "$deploy_of_facts" "$folder/facts" >"$folder/deploy" || exit 2
        read -r deploy_version deploy_index deploy_time <"$folder/deploy"
    fi
    IFS='	' read -r _ _ _ _ _ is_parent _ <"$folder/facts"
    awk -F '\t' -v deploy_version="$deploy_version" -v deploy_index="$deploy_index" -v deploy_time="$deploy_time" \
        -v now="$looked" -v deadline="$deadline" "$phase_of_facts" "$folder/facts" >"$folder/phase" || exit 2
    read -r phase summary clause <"$folder/phase"
}

# The API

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

# Writes the file of facts. After a failure, `answer` says why.
read_api() {
    if [ -z "$deploy_version" ]; then find_job; else inspect; fi || return 1
    {
        ask 60 eval list -namespace "$namespace" -job "$id" -t "$eval_facts" &&
            ask 60 job deployments -namespace "$namespace" -t "$deployment_facts" -- "$id" &&
            ask 60 job allocs -namespace "$namespace" -t "$alloc_facts" -- "$id"
    } >>"$folder/facts"
}

switch_to_backups() {
    case $answer in
    denied) note "NOMAD_TOKEN has no permission to read $job, so the gate waits on backups" ;;
    missing) note "the API shows no job $job to NOMAD_TOKEN, so the gate looks in a backup" ;;
    *) note "this version of \`nomad\` cannot show the deploy, so the gate waits on backups: $error" ;;
    esac
    source=backups id=''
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

jq_string() {
    printf '"%s"' "$(printf '%s\n' "$1" | sed 's/["\\]/\\&/g')"
}

# Writes the file of facts from the backup.
read_backup() {
    [ -n "$id" ] || find_job_in_backup
    raftscope state --quiet --raw-output --tables Jobs,Evals,Deployments,Allocs \
        --jq "$(jq_string "$namespace") as \$namespace | $(jq_string "$id") as \$id | $backup_facts" \
        -- "$namespace/$id" "$folder/backup.snap" >"$folder/facts" || exit
    [ -s "$folder/facts" ] || finish 2 "the cluster has no job $job"
}

# Reads the answer of `doctor` about a quiet job, and prints a verdict (works, waits or hopeless), the job's condition
# and its standing. The standing says whether everything runs now. A severity says only whether to page somebody.
verdict_of_diagnosis='
    def is_in($words): . as $word | any($words[]; . == $word);
    def counts_against_deploy:
        # The facts have shown whether these failures are over, but their problems stay open for longer.
        if .check | is_in(["crash_loop", "frequent_restarts", "deployment_failed"]) then false
        # A job must have all its allocations, however long it has lacked them.
        elif .check | is_in(["unplaceable", "too_few_running", "reschedules_exhausted"]) then true
        else .severity == "error" and .since.index >= $deploy_index end;
    [.problems[] | select(.open and .object_kind == "job")] as $problems
    # The runs of a periodic or parameterized job are not in the facts. Its condition ignores those of older versions.
    | (if $is_parent then .condition | is_in(["warning", "error"]) else any($problems[]; counts_against_deploy) end)
        as $has_problem
    | (if (.standing | is_in(["healthy", "finished", "untried"])) and ($has_problem | not) then "works"
        elif .standing | is_in(["rolled_back", "idle", "error", null]) then "hopeless"
        elif .standing != "untried" and any($problems[].check; is_in(["reschedules_exhausted", "runs_failing"]))
        then "hopeless"
        else "waits" end) + " \(.condition) \(.standing)"'

take_backup() {
    rm -f "$folder"/backup.*
    ask 900 operator snapshot save "$folder/backup.snap" >/dev/null
}

# Sets `verdict`, `condition` and `standing` from the backup, and deletes it.
diagnose() {
    code=0
    doctor --quiet --raw-output --jq "$deploy_index as \$deploy_index | $is_parent as \$is_parent | $verdict_of_diagnosis" \
        -- "job:$namespace/$id" >"$folder/verdict" || code=$?
    [ "$code" -le 1 ] || exit "$code"
    read -r verdict condition standing <"$folder/verdict" || exit 2
    doctor -- "job:$namespace/$id" >"$folder/diagnosis" 2>/dev/null || true
    rm "$folder/backup.snap"
}

# Gets a verdict, unless the last look has given one. After a failure, `answer` says why.
examine() {
    [ -z "$verdict" ] || return 0
    take_backup && diagnose
}

wait_after_failed_backup() {
    if [ "$answer" = denied ]; then finish 2 "NOMAD_TOKEN has no permission to take a backup: $error"; fi
    note_outage
    pause_between_backups
}

# Waiting and judging

# Sets `phase`, `summary` and `clause`, and tries again during an outage. A look at a backup also gives a verdict.
look() {
    verdict=''
    while [ "$source" = api ]; do
        looked=$(date +%s)
        if read_api; then
            find_phase
            return
        elif [ "$answer" = outage ]; then
            note_outage
            pause 1
        else
            switch_to_backups
        fi
    done
    until looked=$(date +%s) && take_backup; do wait_after_failed_backup; done
    read_backup
    find_phase
    diagnose
}

pass() {
    cat "$folder/diagnosis"
    if [ "$standing" = untried ]; then
        finish 0 "$job passes without proof: its current version has not run yet, or the backup has no finished run of it"
    fi
    case $condition in
    warning) clause="\`doctor\` has a warning${clause:+, and $clause}" ;;
    error) clause="\`doctor\` still has an error for an earlier failure${clause:+, and $clause}" ;;
    esac
    finish 0 "$job passes${clause:+, but $clause}"
}

# fail [REASON]: fails the gate, with a diagnosis if it can get a backup.
fail() {
    for attempts_left in 2 1 0; do
        if examine; then
            cat "$folder/diagnosis"
            break
        elif [ "$answer" = denied ] || [ "$attempts_left" = 0 ]; then
            note "no diagnosis without a backup: $error"
            break
        fi
        pause 1
    done
    finish 1 "$job fails${1:+: $1}"
}

# wait_for WHAT: pauses until the next look, or fails the gate if the last look came after the time limit.
wait_for() {
    if [ "$looked" -ge "$deadline" ]; then fail "after $limit seconds, it still waits for $1"; fi
    note "$job waits for $1"
    quiet_summary=''
    if [ -n "$verdict" ]; then pause_between_backups; else pause 1; fi
}

# Succeeds if no task has been placed or restarted for `steady_seconds`.
is_steady() {
    if [ "$summary" != "$quiet_summary" ]; then
        if [ -n "$quiet_summary" ] && is_late; then fail "after $limit seconds, it does not run steadily"; fi
        quiet_summary=$summary quiet_since=$looked
    fi
    [ "$looked" -ge $((quiet_since + steady_seconds)) ]
}

for program in nomad raftscope; do
    command -v "$program" >/dev/null || finish 2 "$program is not in PATH"
done
while true; do
    look
    if [ "$phase" = failed ]; then
        fail "$clause"
    elif [ "$phase" = busy ]; then
        wait_for "$clause"
    elif [ "$phase" != ended ] && [ "$verdict" != hopeless ] && ! is_steady; then
        note "watching $job for $steady_seconds seconds"
        if [ "$source" = api ]; then pause 1; else sleep "$steady_seconds"; fi
    elif [ "$phase" = stale ]; then
        fail "$clause"
    elif ! examine; then
        wait_after_failed_backup
    elif [ "$verdict" = works ]; then
        pass
    elif [ "$standing" = rolled_back ]; then
        fail "Nomad rolled its deploy back"
    elif [ "$verdict" = hopeless ] || [ "$phase" = ended ]; then
        fail
    else
        wait_for "\`doctor\` to find that it works"
    fi
done
