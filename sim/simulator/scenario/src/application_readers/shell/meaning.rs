//! What the failure of a well-known program means.

use super::syntax::{Form, List, Pipeline, Stage};

const SEARCHES: [&str; 5] = ["egrep", "fgrep", "grep", "rg", "zgrep"];
/// For these too, the exit code 1 is an answer and no error.
const QUESTIONS: [&str; 6] = ["cmp", "diff", "expr", "pgrep", "pidof", "read"];
/// With `2>/dev/null`, these are meant to pass over a file that is missing or is there already.
const FILE_TOOLS: &str = "awk cat cut du find grep head kill ls mkdir mv readlink rm rmdir sed sort stat tail wc";

impl<'a> Stage<'a> {
    /// Those of a simple command.
    fn words(&self) -> &[&'a str] {
        if let Form::Simple(words) = &self.form { words } else { &[] }
    }

    /// The program of a simple command, without its folder.
    pub fn name(&self) -> &'a str {
        self.words().first().copied().and_then(|word| word.rsplit('/').next()).unwrap_or_default()
    }

    /// Whether it is only run for its exit code.
    pub fn is_check(&self) -> bool {
        let is_quiet = |word: &&str| word.starts_with('-') && word.contains('q');
        matches!(self.name(), "[" | "test") || SEARCHES.contains(&self.name()) && self.words().iter().any(is_quiet)
    }

    /// The exit code with which it says that it has found nothing, or a difference.
    pub fn answer(&self) -> Option<u8> {
        match self.name() {
            _ if self.is_check() => None,
            "xargs" if self.words().iter().any(|word| SEARCHES.contains(word)) => Some(123),
            name => (SEARCHES.contains(&name) || QUESTIONS.contains(&name)).then_some(1),
        }
    }

    /// Whether it is a `curl` whose exit code and output ignore the status of the reply.
    pub fn ignores_status(&self) -> bool {
        let heeds_status = |word: &&str| match word.strip_prefix("--") {
            Some(long) => matches!(long, "fail" | "fail-with-body" | "write-out" | "config"),
            None => word.starts_with('-') && word.contains(['f', 'w', 'K']),
        };
        self.name() == "curl" && !self.words().iter().any(heeds_status)
    }

    /// Whether its author expects it to fail at times.
    pub fn may_fail(&self) -> bool {
        matches!(self.words(), ["command", "-v" | "-V", ..] | ["type" | "which", ..])
            || self.is_silenced && !self.is_check() && FILE_TOOLS.split(' ').any(|tool| tool == self.name())
    }

    /// Whether it reports a failure, and does not recover from one or end a loop of retries.
    pub fn gives_up(&self) -> bool {
        let fails = |words: &[&str]| match words {
            ["exit" | "return", "0"] => false,
            _ => matches!(words, ["die" | "exit" | "fail" | "false" | "return", ..]),
        };
        self.runs(&fails) && !self.runs(&|words| matches!(words, ["break", ..]))
    }

    fn runs(&self, is_wanted: &dyn Fn(&[&str]) -> bool) -> bool {
        match &self.form {
            Form::Simple(words) => is_wanted(words),
            Form::Branches { bodies, .. } => bodies.iter().flat_map(stages).any(|stage| stage.runs(is_wanted)),
            Form::Loop { .. } | Form::Function { .. } => false,
        }
    }
}

impl<'a> Pipeline<'a> {
    /// The stage whose exit code is that of the pipeline.
    pub fn last(&self) -> &Stage<'a> {
        self.stages.last().expect("a pipeline has a stage")
    }
}

fn stages<'l, 'a>(list: &'l List<'a>) -> impl Iterator<Item = &'l Stage<'a>> {
    list.iter().flat_map(|chain| &chain.pipelines).flat_map(|pipeline| &pipeline.stages)
}
