//! Guarded commands in this machine's shells.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "a real shell is the reference")]

use super::{fuzz_shell, guarded, parse};
use std::process::{Command, Output};

/// `down` stands for a tool whose database is down. A plain shell exits with 0 after each of these.
const HIDDEN_FAILURES: &[&str] = &[
    "false\ntrue",
    "down | sort",
    "down\nexit 0",
    "echo | down | sort # why\n",
    "down 2>/dev/null | sort",
    "down | head -1",
    "cat /missing | sort",
    "grep x /missing | sort",
    "test -z \"$(down | sort | uniq -d)\"",
    "test -z \"`down`\"",
    "test -z \"$(down)\" && test 1 = 1",
    "test -z \"$(down)\" || { echo twice; exit 1; }",
    "if [ -n \"$(down)\" ]; then exit 1; fi",
    "! down | grep -q twice",
    "! true\ntrue",
    "test 1 = 2 && test 1 = 1\ntrue",
    "for id in $(down); do :; done",
    "for id in 1; do test -z \"$(down)\" || exit 1; done",
    "export a=$(down)",
    "a=$(down | sort)",
    "echo $(( $(down) + 1 )) ${a:-$(true)}",
    "echo \"${a:-$(down)}\"",
    "echo $(echo $(down))",
    "echo $(down && echo é)",
    "echo $(down || exit 1)",
    "{ test 1 = 2; echo; } | cat",
    "case $(down) in a|b) ;; (*) :;; esac",
    "cat <<E\n$(down)\nE\n",
    "down <<-'E' | sort\n\t$(\n\tE\ntrue",
    "list() { down | sort; }; list",
    "down & true & wait",
];

/// These must print and return what they do in a plain shell.
const IDIOMS: &[&str] = &[
    "down || echo other",
    "! down",
    "if down; then echo a; elif down | grep -q x; then echo b; else echo c; fi",
    "n=; while ! test \"$(test $n && echo up || down)\"; do n=1; done",
    "up() { down | grep -q x; }; until up; do break; done",
    "for n in 1 2; do down | grep -q x && break; echo $n; done",
    "for n in 1 2; do if [ \"$(down)\" ]; then break; elif [ $n = 3 ]; then exit 1; fi; done",
    "echo a | grep b | wc -l",
    "n=$(echo a | grep -c b); test $n = 0",
    "n=$(echo a | grep b)",
    "n=$(echo a | grep b) || echo none",
    "echo /dev/null | xargs grep b | wc -l",
    "echo a | diff - /dev/null | wc -l",
    "yes | cat | head -1",
    "sh -c \"trap '' PIPE; yes\" 2>/dev/null | head -1",
    "a=$(down) || echo other",
    "echo $(down || true) $(test -e /missing && echo there) $(command -v missing)",
    "down | sort || true",
    "cat /missing 2>/dev/null | sort",
    "mkdir / 2>/dev/null; echo on",
    "down; echo $?",
    "down\nif [ $? = 3 ]; then echo three; fi",
    "test -e /missing && echo there; echo on",
    "both() { test 1 = 2 && test 1 = 1; }; both || echo no",
    "sleep 9 & kill $!; wait",
    "echo '$(down) | a' \"\\$(down) ' |\" \\| a#b 2>&1 |\n cat",
    "echo a b | while read -r a b; do echo $b; done | \\\n sort",
    "exit 3",
    "down; exit 0",
];

fn run(shell: &str, script: &str) -> Output {
    Command::new(shell).args(["-c", &format!("down() {{ return 3; }}; {script}")]).output().unwrap()
}

fn shells() -> impl Iterator<Item = &'static str> {
    ["/bin/sh", "/bin/bash"].into_iter().filter(|shell| std::path::Path::new(shell).exists())
}

#[test]
fn a_failed_part_fails_the_command() {
    for (shell, script) in shells().flat_map(|shell| HIDDEN_FAILURES.iter().map(move |script| (shell, script))) {
        assert!(run(shell, script).status.success(), "{shell}: {script}");
        let output = run(shell, &guarded(script));
        let is_mistake = String::from_utf8_lossy(&output.stderr).contains("yntax");
        assert!(!output.status.success() && !is_mistake, "{shell}: {}: {output:?}", guarded(script));
    }
}

#[test]
fn a_failure_that_the_script_copes_with_changes_nothing() {
    for (shell, script) in shells().flat_map(|shell| IDIOMS.iter().map(move |script| (shell, script))) {
        assert!(parse(script).is_some(), "{script}");
        let [plain, guarded] = [script, &*guarded(script)].map(|script| run(shell, script));
        assert_eq!((plain.status, plain.stdout), (guarded.status, guarded.stdout), "{shell}: {script}");
    }
}

#[test]
fn damaged_scripts_lose_nothing() {
    for opener in ["(", "$(", "\"${", "$((", "f() ", "<<E $(", "if "] {
        fuzz_shell(opener.repeat(10_000).as_bytes());
    }
    for script in HIDDEN_FAILURES.iter().chain(IDIOMS) {
        for seed in 0..300_u32 {
            let [at, from, cut, ..] = xxhash_rust::xxh3::xxh3_64(&seed.to_le_bytes()).to_le_bytes().map(usize::from);
            let mut bytes = script.as_bytes().to_vec();
            let letters = b"\\'\"`$(){};&|<\n #\xc3";
            bytes[at % script.len()] = letters[from % letters.len()];
            bytes.truncate(cut);
            fuzz_shell(&bytes);
        }
    }
}
