//! Follows pages of the book as a reader would: saves their files, makes their edits and runs their commands.
//!
//! Each line of an `sh` block is a command. It must exit with 0, unless it ends with a comment such as `# exits with 1`.
//! One that ends with `&` or `# until Ctrl-C` must print something and keep running; it is killed at the end of the page.
//! A `text` block is an excerpt from the output of the last `sh` block, in which `...` stands for any part of a line,
//! or by itself for any number of lines. A `console` block has commands after `$ `, each followed by such an excerpt.
//! An HTML comment on the line before a block changes its meaning:
//!
//! | comment | the block |
//! |---|---|
//! | `file: PATH` | is saved there |
//! | `edit: PATH` | is a diff for that file, with `@@` between its hunks |
//! | `not run: REASON` | is skipped, but the make targets and packages that it names must exist |
//! | `varies: A \| B` | depends on the machine's programs or libraries, so only these phrases are compared |
//! | `ignore: A \| B` | is compared except for these phrases, such as a process id or a time |
//!
//! The comment `run: COMMAND` needs no block. It takes a step that the page describes in words.
//!
//! With `STORMPROOF_EXACT=1`, blocks that vary are compared in full too. Use that when you renew them.
#![allow(dead_code, reason = "each test binary uses a part")]

mod shell;

use shell::{Job, Shell};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs, thread};

/// How often a job's output is read before it counts as wrong, a tenth of a second apart.
const POLLS_MAX: usize = 600;

/// The pages of the guide, each with the example that it belongs to. The pages of one example share a folder, in this order.
pub const CHAPTERS: [(&str, &str); 18] = [
    ("readme", "README.md"),
    ("redis", "book/src/guide/quick-start.md"),
    ("redis", "book/src/guide/how-a-run-works.md"),
    ("application", "book/src/guide/applications.md"),
    // It needs images, so `make programs` follows it.
    ("compose", "book/src/guide/compose.md"),
    ("orders", "book/src/guide/executables.md"),
    ("shop", "book/src/guide/tokio.md"),
    ("store", "book/src/guide/stores.md"),
    ("wallets", "book/src/guide/entities.md"),
    ("counter", "book/src/guide/actors.md"),
    ("delivery", "book/src/guide/exactly-once.md"),
    ("counter", "book/src/guide/invariants.md"),
    ("orders", "book/src/guide/faults.md"),
    ("counter", "book/src/guide/failures.md"),
    ("counter", "book/src/guide/ci.md"),
    ("bank", "book/src/guide/production.md"),
    ("front", "book/src/guide/connect.md"),
    ("orders", "book/src/guide/limits.md"),
];

type Outcome = Result<(), String>;

pub struct Reader {
    checkout: PathBuf,
    shell: Shell,
    jobs: Vec<Job>,
    /// The output of the last `sh` block.
    printed: String,
    /// The failing seed that the page names, and the one that failed on this machine.
    seeds: Option<(String, String)>,
}

impl Reader {
    /// Starts in `folder`, with `programs` on the `PATH` under the given names.
    pub fn new(checkout: &Path, folder: &Path, programs: &[(&str, &Path)]) -> Reader {
        let shell = Shell::new(folder, programs);
        Reader { checkout: checkout.into(), shell, jobs: Vec::new(), printed: String::new(), seeds: None }
    }

    /// Follows all pages of an example, and then panics if any of their blocks was wrong.
    pub fn follow(&mut self, example: &str) {
        let mut errors = Vec::new();
        for (_, page) in CHAPTERS.iter().filter(|(name, _)| *name == example) {
            let text = fs::read_to_string(self.checkout.join(page)).unwrap();
            errors.extend(self.follow_text(&text).err().map(|error| format!("{page}:\n{error}")));
        }
        assert!(errors.is_empty(), "{}", errors.join("\n"));
        assert!(!self.printed.is_empty(), "the example {example} has no command");
    }

    /// Follows one page. It continues after an error, so that a block that stops a service still runs.
    pub fn follow_text(&mut self, page: &str) -> Outcome {
        self.seeds = None;
        let (mut lines, mut previous, mut errors) = (page.lines().zip(1..), "", Vec::new());
        while let Some((line, number)) = lines.next() {
            if let Some(("run", command)) = comment(line) {
                errors.extend(self.run_line(command).err().map(|why| format!("line {number}: {why}")));
            } else if let Some(language) = line.trim_start().strip_prefix("```") {
                let body = lines.by_ref().map(|(line, _)| line).take_while(|line| line.trim() != "```");
                let body: String = body.flat_map(|line| [line, "\n"]).collect();
                let comment = comment(previous).filter(|(name, _)| *name != "run");
                errors.extend(self.block(language, comment, &body).err().map(|why| format!("line {number}: {why}")));
            }
            previous = line;
        }
        self.jobs.clear();
        ensure(errors.is_empty(), errors.join("\n"))
    }

    fn block(&mut self, language: &str, comment: Option<(&str, &str)>, body: &str) -> Outcome {
        match (language, comment) {
            (_, Some(("not run", _))) => body.lines().try_for_each(|line| self.check_names(line)),
            (_, Some(("file", path))) => {
                let path = self.shell.current.join(path);
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, body).map_err(|error| error.to_string())
            }
            ("diff", Some(("edit", path))) => body.split("@@\n").try_for_each(|hunk| self.edit(path, hunk)),
            ("sh", None) => {
                self.printed.clear();
                body.lines().try_for_each(|line| self.run_line(line))
            }
            ("console", None) => self.follow_session(body),
            ("console" | "text", Some(("ignore", phrases))) => {
                let rest = phrases.split(" | ").try_fold(body.to_owned(), |rest, phrase| {
                    ensure(rest.contains(phrase), format!("{phrase:?} is not in the block"))?;
                    Ok::<_, String>(rest.replace(phrase, "..."))
                })?;
                self.block(language, None, &rest)
            }
            ("text", None) => compare(body, &self.printed),
            ("text", Some(("varies", phrases))) => {
                self.seeds = first_seed(body).zip(first_seed(&self.printed)).or(self.seeds.take());
                for phrase in phrases.split(" | ") {
                    let is_in_both = body.contains(phrase) && self.printed.contains(phrase);
                    ensure(is_in_both, format!("{phrase:?} does not match the block or the output"))?;
                }
                env::var_os("STORMPROOF_EXACT").map_or(Ok(()), |_| compare(body, &self.printed))
            }
            // The tidy test checks that Rust blocks quote compiled files.
            ("rust" | "rust,ignore" | "rust,no_run" | "python" | "toml", None) => Ok(()),
            _ => Err("put commands into a block marked `sh`, and output into one marked `text`".into()),
        }
    }

    /// Follows a `console` block.
    fn follow_session(&mut self, body: &str) -> Outcome {
        let body = format!("\n{}", body.replace("\\\n", ""));
        ensure(body.starts_with("\n$ "), "a `console` block begins with `$ ` and a command".to_owned())?;
        body.split("\n$ ").skip(1).try_for_each(|step| {
            let (line, excerpt) = step.split_once('\n').unwrap_or((step, ""));
            self.printed.clear();
            self.run_and_compare(line, excerpt)
        })
    }

    /// Runs a command, and checks its exit code.
    pub fn run_line(&mut self, line: &str) -> Outcome {
        self.run_and_compare(line, "")
    }

    fn run_and_compare(&mut self, line: &str, excerpt: &str) -> Outcome {
        if let Some(line) = line.strip_suffix(" &").or(line.strip_suffix("# until Ctrl-C")) {
            return self.start_job(line, excerpt);
        }
        let code = line.split_once("# exits with ").map_or(0, |(_, code)| code.parse().unwrap());
        let mut script = format!("{line} ");
        if let Some((shown, found)) = &self.seeds {
            script = script.replace(&format!("--seed {shown} "), &format!("--seed {found} "));
            // Shrinking an executable's run to the end takes most of a minute, and its result varies anyway.
            if env::var_os("STORMPROOF_EXACT").is_none() {
                script = script.replace("stormproof shrink ", "stormproof shrink --time 5s ");
            }
        }
        let (status, printed) = self.shell.run(&script).map_err(|error| error.to_string())?;
        // The harness shows this transcript if the test fails.
        println!("$ {line}\n{printed}");
        // With other builds of the programs, the few seeds of a page may all pass. A reader would then try more.
        if code == 1 && status.success() && line.contains("--seeds 0..5 ") {
            return self.run_line(&line.replace("--seeds 0..5 ", "--seeds 5..100 --stop-after-failures 1 "));
        }
        self.printed += &printed;
        ensure(status.code() == Some(code), format!("`{line}`: {status}, expected {code}\n{printed}"))?;
        compare(excerpt, &printed)
    }

    /// Starts a command that keeps running, and waits until it has printed the excerpt.
    fn start_job(&mut self, line: &str, excerpt: &str) -> Outcome {
        let mut job = self.shell.start(line).map_err(|error| error.to_string())?;
        for _ in 0..POLLS_MAX {
            let printed = job.printed();
            thread::sleep(Duration::from_millis(100));
            ensure(!job.has_ended(), format!("`{line}` has ended, but should keep running\n{}", job.printed()))?;
            if !printed.is_empty() && compare(excerpt, &printed).is_ok() {
                println!("$ {line} &\n{printed}");
                self.printed += &printed;
                self.jobs.push(job);
                return Ok(());
            }
        }
        Err(format!("`{line}` does not print what the page shows\n{}", job.printed()))
    }

    fn edit(&self, path: &str, hunk: &str) -> Outcome {
        let side = |sign| -> String {
            hunk.lines().filter_map(|line| line.strip_prefix([sign, ' '])).flat_map(|line| [line, "\n"]).collect()
        };
        let (file, old) = (self.shell.current.join(path), side('-'));
        let text = fs::read_to_string(&file).map_err(|error| format!("{path}: {error}"))?;
        ensure(text.matches(&old).count() == 1, format!("{path} must contain this exactly once:\n{old}"))?;
        fs::write(file, text.replace(&old, &side('+'))).map_err(|error| error.to_string())
    }

    fn check_names(&self, line: &str) -> Outcome {
        let (file, wanted) = match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["make", target, ..] => ("Makefile".to_owned(), format!("\n{target}:")),
            ["cargo", "install", "--locked", "--path", folder, ..] => {
                (format!("{folder}/Cargo.toml"), "name = \"stormproof".to_owned())
            }
            _ => return Ok(()),
        };
        let text = fs::read_to_string(self.checkout.join(&file)).unwrap_or_default();
        ensure(text.contains(&wanted), format!("{file} does not contain {wanted:?}"))
    }
}

/// The name and the text of an HTML comment such as `file: PATH`.
fn comment(line: &str) -> Option<(&str, &str)> {
    line.trim().strip_circumfix("<!-- ", " -->")?.split_once(": ")
}

fn compare(excerpt: &str, printed: &str) -> Outcome {
    let printed: Vec<_> = printed.lines().collect();
    let excerpt: Vec<_> = excerpt.lines().collect();
    let mut rest = &printed[..];
    for part in excerpt.split(|line| line.trim() == "...").filter(|part| !part.is_empty()) {
        let is_part = |lines: &[&str]| part.iter().zip(lines).all(|(shown, line)| line_matches(shown, line));
        let start = rest.windows(part.len()).position(is_part);
        let start = start.ok_or_else(|| format!("this does not match the output:\n{}", part.join("\n")))?;
        rest = &rest[start + part.len()..];
    }
    Ok(())
}

fn ensure(holds: bool, otherwise: String) -> Outcome {
    holds.then_some(()).ok_or(otherwise)
}

/// The first failing seed in the summary of a sweep. Progress lines name one too, but not at their end.
fn first_seed(output: &str) -> Option<String> {
    output.lines().find_map(|line| line.split_once("first seed ")?.1.parse::<u64>().ok()).map(|seed| seed.to_string())
}

/// Compares without regard to padding, so that a page can narrow wide columns.
fn line_matches(shown: &str, line: &str) -> bool {
    let [shown, line] = [shown, line].map(|it| format!("\n{}\n", it.split_whitespace().collect::<Vec<_>>().join(" ")));
    shown.split("...").try_fold(line.as_str(), |rest, part| Some(rest.split_once(part)?.1)).is_some()
}
