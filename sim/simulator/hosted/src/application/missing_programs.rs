//! Names the programs and libraries that a node lacks.
//!
//! A shell searches `PATH` just as `command -v` does, and a fault of the disk leads to the same exit code. So only
//! the message shows that a program is missing.

use super::{Context, blame, endings, shell};
use crate::linux::{Exit, Process};
use scenario::{Blame, Report};

/// The exit code of a shell, `env` or the dynamic linker that misses a file.
const NOT_FOUND: Exit = Exit::Code(127);
/// Where dash and bash keep their script open.
const SCRIPT_DESCRIPTORS: [i32; 2] = [10, 255];

/// The name in a message of dash or bash. Their commands `type` and `hash` only ask for it.
fn searched(line: &str) -> Option<&str> {
    let start = line.strip_suffix(": not found").or_else(|| line.strip_suffix(": command not found"))?;
    let (place, name) = start.rsplit_once(": ")?;
    (!place.ends_with(": type") && !place.ends_with(": hash")).then_some(name)
}

/// The name in the message of a program that could not start another one.
fn unstarted(line: &str) -> Option<&str> {
    let endings = [": cannot open shared object file", ": cannot execute", ": No such file or directory"];
    let is_missing = line.ends_with("No such file or directory") || line.ends_with("required file not found");
    let (start, _) = endings.into_iter().find_map(|ending| line.split_once(ending)).filter(|_| is_missing)?;
    Some(start.rsplit(' ').next()?.trim_matches(['\'', '‘', '’']))
}

/// The last program that the node's own processes have not found, and the same for its job.
#[derive(Default)]
pub(super) struct MissingPrograms([Option<String>; 2]);

impl MissingPrograms {
    pub fn begin_job(&mut self) {
        *self.of(true) = None;
    }

    /// Whether a missing program has ended the job, or else the node's own program.
    pub fn explains(&mut self, exit: Exit, is_job: bool) -> bool {
        exit == NOT_FOUND && self.of(is_job).is_some()
    }

    fn of(&mut self, is_job: bool) -> &mut Option<String> {
        &mut self.0[usize::from(is_job)]
    }
}

/// Examines a line of the current process.
pub(super) fn examine_line(cx: &mut Context<'_>, line: &str, is_discarded: bool) {
    let process = cx.linux.process();
    let Some(name) = searched(line).filter(|_| matches!(process.program(), "sh" | "dash" | "bash")) else { return };
    let is_job = process.is_auxiliary;
    note_missing(cx, name, is_job, is_discarded);
    if !is_discarded && own_script(cx).is_some_and(|script| shell::relies_on(&script, name)) {
        fail(cx, is_job);
    }
}

/// Examines the last line of a process that exits.
pub(super) fn examine_last_line(cx: &mut Context<'_>, line: &str, exit: Exit, is_job: bool, is_discarded: bool) {
    if let Some(name) = unstarted(line).filter(|_| exit == NOT_FOUND) {
        note_missing(cx, name, is_job, is_discarded);
    }
}

pub(super) fn fail(cx: &mut Context<'_>, is_job: bool) {
    let name = cx.missing.of(is_job).take().unwrap_or_default();
    cx.report(Report::MissingFile(&name));
    let remedy = match cx.setup.container() {
        Some(_) if is_job && cx.setup.health().is_some() => {
            "add it to the image, or keep it out of `health` and checks"
        }
        Some(_) => "add it to the image",
        None => "add its folder to `mounts`, and to `env.LD_LIBRARY_PATH` or `env.PATH`",
    };
    let message = format!("the program misses a library or a command, `{name}`: {remedy}");
    let caught = endings::with_output(cx, message);
    blame::fail(&mut cx.linux, Blame::Program, caught);
}

fn note_missing(cx: &mut Context<'_>, name: &str, is_job: bool, is_discarded: bool) {
    *cx.missing.of(is_job) = Some(name.to_owned());
    // The script may cope with that.
    if !is_discarded {
        cx.report(Report::Warning(format!("a shell of {} has not found `{name}`", cx.setup.role)));
    }
}

/// The text that the current shell runs, if it is the user's own and has no guards.
fn own_script(cx: &mut Context<'_>) -> Option<String> {
    let Process { command, is_auxiliary, .. } = cx.linux.process();
    if command.args.get(1)?.as_bytes() == b"-c" {
        let script = command.args.get(2).filter(|_| *is_auxiliary && !command.is_guarded())?;
        return Some(script.to_string_lossy().into_owned());
    }
    // A subshell has closed the file.
    let ancestors = || std::iter::successors(Some(cx.linux.process()), |it| cx.linux.find(it.parent));
    let shell = ancestors().find(|it| it.has_executed)?.id;
    let file = SCRIPT_DESCRIPTORS.into_iter().find_map(|descriptor| cx.linux.open_file(shell, descriptor));
    let project = cx.application().project.as_ref()?;
    #[allow(clippy::disallowed_methods, reason = "the shell has opened it, so it is an input of the run")]
    std::fs::read_to_string(&file.filter(|it| it.source.starts_with(project))?.source).ok()
}

#[cfg(test)]
mod tests {
    use super::{searched, unstarted};

    #[test]
    fn the_name_is_found_in_each_message() {
        for line in [
            "/bin/sh: 1: tool: not found",
            "/bin/sh: 1: exec: tool: not found",
            "a.sh: line 2: tool: command not found",
            "a.sh: line 2: tool: cannot execute: required file not found",
            "/usr/bin/env: 'tool': No such file or directory",
            "timeout: failed to run command ‘tool’: No such file or directory",
            "a: error while loading shared libraries: tool: cannot open shared object file: No such file or directory",
        ] {
            assert_eq!(searched(line).or(unstarted(line)), Some("tool"), "{line}");
        }
        for line in [
            "tool: not found",
            "bash: line 1: type: tool: not found",
            "a: error while loading shared libraries: tool: cannot open shared object file: Input/output error",
        ] {
            assert_eq!(searched(line).or(unstarted(line)), None, "{line}");
        }
    }
}
