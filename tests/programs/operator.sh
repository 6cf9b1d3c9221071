# shellcheck shell=sh
# These functions run `stormproof` as an operator would, and report each command to the oracles.

operation=0

# Usage: fact KIND [MEMBERS]
fact() { echo "{\"kind\": \"$1\"${2:+, $2}}" >/dev/facts; }

# Fails the run. A server that merely exits would be restarted.
fail() {
    echo "$*" >&2
    kill -ABRT $$
}

# Usage: perform CODES ARGUMENT...
# Runs one command, which may exit with 0 or one of the digits CODES. Sets `output` and `code`, and returns the code.
perform() {
    allowed=$1 operation=$((operation + 1))
    shift
    fact history.invoke "\"id\": $operation, \"action\": \"$1_$2\", \"input\": null"
    output=$(stormproof "$@" </dev/null 2>&1)
    code=$?
    case $code in
        0) outcome=ok ;;
        ["$allowed"]) outcome=info && echo "$output" >&2 ;;
        *) fail "$1 $2 exits with $code: $output" ;;
    esac
    fact "exit.$1_$2.$code"
    fact history.complete "\"id\": $operation, \"outcome\": \"$outcome\", \"output\": null"
    return $code
}

# Usage: insist CODES ARGUMENT...
# Repeats a command until it succeeds. The oracle `convergence` limits the time.
insist() { until perform "$@"; do sleep 0.1; done; }

# Usage: member NAME JSON
# Sets `value` to a number or a plain string of the object, or to nothing. It starts no process, since those are slow.
member() {
    value=
    case $2 in
        *\""$1"\":null*) ;;
        *\""$1"\":*) value=${2#*\""$1"\":} && value=${value#\"} && value=${value%%[\",\}]*} ;;
    esac
}

# Usage: store COMMAND RECORD...
# Stores records, and goes on after a failure exactly as the command says. Wrong advice loses or repeats a record.
store() {
    command=$1 token=
    shift
    records=$*
    for record in $records; do fact delivery.sent "\"message\": \"$record\""; done
    # shellcheck disable=SC2086 # The command has several words.
    until perform 34 $command --json --deadline 1 ${token:+--retry "$token"} "$@"; do
        member resume_line "$output"
        [ -n "$value" ] || continue
        shift $((value - 1))
        member retry "$output"
        token=$value
    done
    for record in $records; do fact delivery.acked "\"message\": \"$record\""; done
}

# Usage: read_back FUNCTION
# The function reads all data, and passes it to `received`.
read_back() {
    reader=$(date +%s%N)
    fact delivery.draining "\"consumer\": \"$reader\""
    "$1"
    fact delivery.drained "\"consumer\": \"$reader\""
}

# Usage: received TEXT
# Reports each word of the text that is a record of ours.
received() {
    for word in $1; do
        case $word in record-*) fact delivery.received "\"consumer\": \"$reader\", \"message\": \"$word\"" ;; esac
    done
}

# Reads the primary's ledger once the edge has delivered all that it has.
read_ledger() {
    insist 13 cluster check edge-0 --wait
    insist 3 edge ledger
    received "$output"
}

# Usage: cue NAME MICROSECONDS
# Lets the fault with `after = "cue.NAME"` begin after this delay, and so inside the next command.
cue() { (sleep "$2e-6" && fact "cue.$1") & }
