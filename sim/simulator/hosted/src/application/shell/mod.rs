//! Makes a step or a check fail if any part of its command does.
//!
//! `sh -e` stops at a failed line, but drops the exit codes of a pipeline's earlier stages and of substitutions in
//! arguments. Only the syntax tells whether the script copes with such a failure, as in `until a | b`. So each part
//! that the script does not cope with gets a guard, which ends the whole shell.

#[cfg(test)]
mod tests;

use scenario::application_readers::shell::{Chain, Form, List, Stage, parse};
use std::collections::BTreeSet;

/// A guard sends this signal to the command's shell, which then ends with the guard's exit code.
pub const PART_FAILED: i32 = 64;
/// Takes the exit code, the name, and a code that is no failure. Its first `echo` dies of `SIGPIPE` if the next stage
/// has stopped reading, which is then why the part has failed. It is one line, so that errors keep their line numbers.
pub const PRELUDE: &str = "stormproof_guard() { [ $1 != \"${3-}\" ] || return 0; set +e; echo; \
    echo \"stormproof: $2 has failed with exit code $1; if it may, add || true\" >&2; kill -64 $$; exit $1; }; set -e; ";

/// The script for `sh -c`. If the syntax is not understood, only failed lines count.
pub fn guarded(script: &str) -> String {
    let list = parse(script).unwrap_or_default();
    let guards = Guards::of(script, &list);
    let (mut text, mut copied) = (PRELUDE.to_owned(), 0);
    for (at, insertion) in &guards.insertions {
        text.extend([&script[std::mem::replace(&mut copied, *at)..*at], insertion]);
    }
    text + &script[copied..]
}

/// Whether the script runs this program, and would neither notice nor report its failure.
pub fn relies_on(script: &str, program: &str) -> bool {
    let name = program.rsplit('/').next().unwrap_or_default();
    Guards::of(script, &parse(script).unwrap_or_default()).untested.contains(name)
}

/// Whether the script runs `curl` and would not notice an HTTP error. It may look at output that goes to a pipe or a
/// substitution.
pub fn overlooks_http_errors(script: &str) -> bool {
    Guards::of(script, &parse(script).unwrap_or_default()).overlooks_http_errors
}

/// Any text can be guarded, and loses nothing by that.
pub fn fuzz_shell(bytes: &[u8]) {
    let script = String::from_utf8_lossy(bytes);
    let guarded = guarded(&script);
    let mut kept = guarded[PRELUDE.len()..].chars();
    assert!(script.chars().all(|letter| kept.any(|it| it == letter)));
}

/// What becomes of an exit code at some place in a script.
#[derive(Clone, Copy, Default)]
struct Place {
    /// The shell drops it.
    is_dropped: bool,
    /// The script tests it, or ends with it.
    is_result: bool,
    /// The script copes with any failure here.
    is_excused: bool,
    is_in_loop: bool,
}

impl Place {
    fn dropped(self) -> Place {
        Place { is_dropped: true, is_result: false, ..self }
    }

    fn tested(self, copes: bool) -> Place {
        Place { is_dropped: false, is_result: true, is_excused: self.is_excused || copes, ..self }
    }

    fn needs_guard(self) -> bool {
        self.is_dropped && !self.is_excused
    }
}

#[derive(Default)]
struct Guards<'a> {
    script: &'a str,
    insertions: Vec<(usize, String)>,
    /// The names of the commands in excused places.
    excused: BTreeSet<&'a str>,
    /// The names of those whose exit code nothing looks at.
    untested: BTreeSet<&'a str>,
    overlooks_http_errors: bool,
    /// These come last, when it is known where they are called.
    functions: Vec<(&'a str, &'a Stage<'a>)>,
}

impl<'a> Guards<'a> {
    fn of(script: &'a str, list: &'a List<'a>) -> Guards<'a> {
        let mut guards = Guards { script, ..Guards::default() };
        let result = Place { is_result: true, ..Place::default() };
        guards.list(list, result);
        while let Some((name, body)) = guards.functions.pop() {
            guards.stage(body, Place { is_excused: guards.excused.contains(name), ..result });
        }
        guards.insertions.sort_by_key(|(at, _)| *at);
        guards
    }

    fn list(&mut self, list: &'a List<'a>, place: Place) {
        for (nth, chain) in list.iter().enumerate() {
            let next = list.get(nth + 1);
            if chain.is_background {
                // A bare `wait` drops exit codes. A script with `$!` looks after its jobs, and needs their own ids.
                let is_awaited = list[nth..].iter().any(|it| it.pipelines[0].last().name() == "wait");
                let is_excused = place.is_excused || !is_awaited || self.script.contains("$!");
                self.chain(chain, Place { is_excused, ..place.dropped() });
            } else if let Some(next) = next.filter(|next| self.reads_exit_code(next) || self.overrules(chain, next)) {
                self.chain(chain, place.tested(self.overrules(chain, next)));
                self.insertions.push((chain.span.end, " && :".to_owned()));
            } else {
                let place = Place { is_result: place.is_result && next.is_none(), ..place };
                self.chain(chain, place);
                self.enforce_check(chain, place);
            }
        }
    }

    fn reads_exit_code(&self, chain: &Chain<'_>) -> bool {
        let first = self.script[chain.span.clone()].split([';', '\n']).next().unwrap_or_default();
        first.contains("$?") && !first.starts_with("trap")
    }

    /// `a; exit 0` on one line is another way to write `a || true`.
    fn overrules(&self, chain: &Chain<'_>, next: &Chain<'_>) -> bool {
        self.script[chain.span.end..next.span.end].trim_start_matches([';', ' ']) == "exit 0"
    }

    /// `sh -e` passes over a failed `! a` or `a && test b`, although such a line has no other purpose.
    fn enforce_check(&mut self, Chain { span, pipelines, .. }: &Chain<'_>, place: Place) {
        let Some(last) = pipelines.last().filter(|_| pipelines.iter().all(|it| !it.is_fallback)) else { return };
        if last.is_negated || pipelines.len() > 1 && last.last().is_check() {
            let ending = if place.needs_guard() { " || stormproof_guard $? test" } else { " || (exit $?)" };
            self.insertions.push((span.end, ending.to_owned()));
        }
    }

    fn chain(&mut self, chain: &'a Chain<'a>, place: Place) {
        for (nth, pipeline) in chain.pipelines.iter().enumerate() {
            let (last, later) = (pipeline.last(), &chain.pipelines[nth + 1..]);
            let is_question = last.is_check() || last.answer().is_some() || last.may_fail();
            let place = if later.iter().any(|it| it.is_fallback) {
                place.tested(!later.iter().any(|it| it.last().gives_up()))
            } else if !later.is_empty() && (place.is_in_loop || is_question || !place.is_dropped) {
                place.tested(place.is_in_loop && !later.iter().any(|it| it.last().gives_up() || it.last().is_check()))
            } else if pipeline.is_negated {
                place.tested(false)
            } else {
                place
            };
            for stage in &pipeline.stages[..pipeline.stages.len() - 1] {
                self.stage(stage, place.dropped());
            }
            self.stage(last, place);
        }
    }

    fn stage(&mut self, stage: &'a Stage<'a>, place: Place) {
        // A command of nothing but assignments has the exit code of its substitution.
        let is_passed_on = place.is_result && matches!(&stage.form, Form::Simple(words) if words.is_empty());
        for list in &stage.substitutions {
            self.list(list, if is_passed_on { place } else { place.dropped() });
        }
        match &stage.form {
            Form::Simple(_) => self.simple(stage, place),
            Form::Branches { conditions, bodies } => {
                for condition in conditions {
                    self.list(condition, place.tested(!stage.gives_up()));
                }
                for body in bodies {
                    self.list(body, place);
                }
            }
            Form::Loop { condition, body } => {
                self.list(condition, place.tested(true));
                self.list(body, Place { is_in_loop: true, ..place });
            }
            Form::Function { name, body } => self.functions.push((name, body)),
        }
    }

    fn simple(&mut self, stage: &Stage<'a>, place: Place) {
        self.overlooks_http_errors |= stage.ignores_status() && !place.is_excused && !place.is_dropped;
        if place.is_excused {
            self.excused.insert(stage.name());
        } else if !place.is_result {
            self.untested.insert(stage.name());
        }
        let name = stage.name().replace(|it: char| !it.is_ascii_alphanumeric() && !"._-".contains(it), "");
        let name = if name.is_empty() { "test" } else { &name };
        let (before, after) = match stage.answer() {
            _ if stage.may_fail() && !place.is_result => ("{ ", " || :; }".to_owned()),
            _ if !place.needs_guard() || stage.name().is_empty() => return,
            _ if name == "exit" => ("{ (", ") || stormproof_guard $? exit; exit; }".to_owned()),
            Some(code) => ("{ ", format!(" || stormproof_guard $? {name} {code}; }}")),
            None => ("{ ", format!(" || stormproof_guard $? {name}; }}")),
        };
        self.insertions.extend([(stage.span.start, before.to_owned()), (stage.span.end, after)]);
    }
}
