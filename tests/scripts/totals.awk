# Prints the last lines of `make test`. Exits with 1 if a test failed, or if none ran.
# Usage: awk -f totals.awk RESULTS SKIPS
# A line of RESULTS has a program's exit code, its title, and the harness's summary. One of SKIPS has a test and a reason.
BEGIN { FS = "\t" }

FILENAME == ARGV[1] {
    before = failed
    for (i = split($3, words, " "); i > 1; i--) {
        if (words[i] == "passed;") passed += words[i - 1]
        if (words[i] == "failed;") failed += words[i - 1]
        if (words[i] == "ignored;") ignored += words[i - 1]
    }
    if ($1 != 0) {
        print "failed: " $2
        # A program that crashes prints no summary.
        if (failed == before) failed++
    }
    next
}

!seen[$1]++ { skipped++ }
!seen[$1, $2]++ && !count[$2]++ { reasons[++reason_count] = $2 }

END {
    for (i = 1; i <= reason_count; i++) print count[reasons[i]] " skipped: " reasons[i]
    if (ignored) print ignored " skipped: marked `ignore` in the source"
    # The harness counts a test that skips itself as passed.
    printf "%d passed, %d failed, %d skipped\n", passed - skipped, failed, skipped + ignored
    exit (failed > 0 || passed == 0)
}
