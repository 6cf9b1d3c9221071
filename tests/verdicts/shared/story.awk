# Writes a scenario in which a client reports a story: stormproof.toml, and the client's script main.sh.
# Usage: awk -f story.awk 'ORACLES: STORY'. With `any` as the oracles, the scenario names none.
#
# "; " separates the steps of a story. A step is one of:
#   KIND NAME=VALUE ...                 a fact
#   ACTION INPUT -> OUTCOME OUTPUT      an operation
#   process_crash, pause                a fault of the server
#   sleep ...                           a command of the shell
# A value is a word, a number or a [list of values]. A step with N is repeated for 0 to 19, and ALL is the list of those
# numbers. The system is healed after 10 s.

BEGIN {
    for (n = 0; n < 20; n++) all = all (n ? " " : "") n
    oracles = substr(ARGV[1], 1, index(ARGV[1], ": ") - 1)
    print "exec >/dev/facts" >"main.sh"
    count = split(substr(ARGV[1], length(oracles) + 3), steps, "; ")
    for (nth = 1; nth <= count; nth++) {
        if (steps[nth] ~ /^(process_crash|pause)$/) {
            faults = faults sprintf("{ kind = '%s', at = '%ds', lasts = '10ms' }, ", steps[nth], 4 * fault_count++ + 1)
            print "sleep 4" >"main.sh"
        } else if (steps[nth] ~ /^sleep/) {
            print steps[nth] >"main.sh"
        } else {
            for (n = 0; n < (steps[nth] ~ /N/ ? 20 : 1); n++) report(steps[nth], n, 20 * (nth - 1) + n)
        }
    }
    write_scenario()
}

function report(step, n, id,    halves) {
    gsub(/N/, n, step)
    gsub(/ALL/, "[" all "]", step)
    if (split(step, halves, " -> ") == 2) {
        sub(/ /, " input=", halves[1])
        sub(/ /, " output=", halves[2])
        fact("history.invoke id=" id " action=" halves[1])
        fact("history.complete id=" id " outcome=" halves[2])
    } else {
        fact(step)
    }
}

function fact(text) {
    text = "kind=" text
    gsub(/[a-z][a-z0-9_.]*/, "\"&\"", text)
    gsub(/"true"/, "true", text)
    gsub(/"false"/, "false", text)
    gsub(/ /, ", ", text)
    gsub(/=/, ": ", text)
    print "echo '{" text "}'" >"main.sh"
}

function write_scenario(    file) {
    file = "stormproof.toml"
    print "title = 'a story'" >file
    print "nodes.server = 1" >file
    print "workload = [{ name = 'client' }]" >file
    print "limits = { safety = '10s', liveness = '10s' }" >file
    print "swarm = { safety = false, liveness = false }" >file
    print "fault = [" faults "]" >file
    print "program.server = { path = '/bin/sleep', args = ['999'] }" >file
    print "program.client = { path = '/bin/sh', args = ['main.sh'], files.'main.sh'.from = 'main.sh' }" >file
    gsub(/ /, "', '", oracles)
    if (oracles != "any") print "expect.oracles = ['" oracles "']" >file
}
