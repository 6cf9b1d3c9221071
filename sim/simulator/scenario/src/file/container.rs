//! Reads the key `image` of `[program.ROLE]`, and the keys that override what the image says.

use super::executable::{locate, reject};
use super::reader::Section;
use super::settings::ProgramOptions;
use crate::application_readers::shell::plain_words;
use crate::image;
use crate::programs::installation::SHELL;
use crate::programs::root::{Account, has_file, resolve_in};
use contract::program::{Container, Image};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Docker's, for an image that has none.
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/// The names of Linux's signals on x86-64, from number 1 on.
const SIGNALS: &str = "HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP \
    TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS";
const STOP_GRACE: contract::Duration = contract::Duration::from_secs(10);
const SIGRTMIN: i32 = 34;

/// Rejects the keys that need an image, in a table without one.
pub(super) fn refuse_keys(section: &Section<'_>) {
    for key in
        "other_image user workdir stop_signal stop_grace init hostname volumes tmpfs read_only open_files".split(' ')
    {
        if let Some(place) = section.key_place(key) {
            reject(section, format!("`{key}` is only for an image"), place, "add `image`, or remove this key");
        }
    }
}

/// Reads the image that `key` names.
pub(super) fn read(section: &Section<'_>, key: &str, options: &ProgramOptions, bases: &[PathBuf]) -> Option<Container> {
    let (written, place) = section.name(key)?;
    // The role is written again with this name, perhaps into another folder.
    let located = locate(written, bases).and_then(|path| path.into_os_string().into_string().ok());
    let image = image::open(located.as_deref().unwrap_or(written), bases)
        .inspect_err(|error| reject(section, error.to_string(), place.clone(), &error.help()))
        .ok()?;
    let refuse = |key: &str, message: String, help: &str| {
        reject(section, message, section.get(key).map_or(place.clone(), |it| it.span()), help);
    };
    if key == "image" && section.get("other_path").is_some() {
        refuse("other_path", "`other_path` cannot be combined with `image`".to_owned(), "write `other_image` instead");
    }
    let account = Account::find(&image.root, options.user.as_ref().unwrap_or(&image.user))
        .inspect_err(|why| refuse("user", why.clone(), r#"name one that it has, or a number, as in user = "1000""#));
    let signal = options.stop_signal.as_ref().unwrap_or(&image.stop_signal);
    let stop_signal = signal_number(signal);
    if stop_signal.is_none() {
        refuse("stop_signal", format!("{signal:?} is not a signal"), r#"write stop_signal = "SIGINT""#);
    }
    let Account { owner, groups, home } = account.ok()?;
    let mut env = BTreeMap::from([("HOME".to_owned(), home), ("PATH".to_owned(), PATH.to_owned())]);
    env.extend(image.env.iter().filter_map(|it| it.split_once('=')).map(|(name, it)| (name.into(), it.into())));
    let workdir = resolve_in(&image.root, options.workdir.as_ref().unwrap_or(&image.workdir));
    let is_plain =
        |name: &String| name.len() <= 64 && name.chars().all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c));
    if let Some(name) = options.hostname.as_ref().filter(|name| !is_plain(name)) {
        refuse(
            "hostname",
            format!("{name:?} cannot be the name of a host"),
            "use up to 64 letters, digits, `.`, `-` and `_`",
        );
    }
    Some(Container {
        entry: entry(section, &image),
        owner,
        groups,
        env,
        mounts: super::volumes::read(section, &image, bases),
        shared_disk: None,
        is_read_only: options.read_only == Some(true),
        has_init: options.init == Some(true),
        hostname: options.hostname.clone(),
        open_files: options.open_files,
        stop_grace: options.stop_grace.unwrap_or(STOP_GRACE),
        workdir,
        stop_signal: stop_signal?,
        has_shell: has_shell(&image),
        image,
    })
}

/// As in Docker, another entry point also drops the image's arguments.
fn entry(section: &Section<'_>, image: &Image) -> Vec<String> {
    match section.name("path") {
        Some((path, _)) => vec![path.to_owned()],
        None if section.get("args").is_some() => image.entrypoint.clone(),
        None => [&image.entrypoint[..], &image.cmd].concat(),
    }
}

fn signal_number(written: &str) -> Option<i32> {
    let written = written.to_ascii_uppercase();
    let number = match written.trim_prefix("SIG") {
        "" => return signal_number("TERM"),
        "RTMIN" => SIGRTMIN,
        name => match name.strip_prefix("RTMIN+") {
            Some(offset) => SIGRTMIN + i32::from(offset.parse::<u8>().ok()?),
            None => name.parse().ok().or_else(|| Some(SIGNALS.split(' ').position(|it| it == name)? as i32 + 1))?,
        },
    };
    (1..=64).contains(&number).then_some(number)
}

/// The image's own health check as a shell command, without placeholders.
pub(super) fn health(image: &Image) -> Option<String> {
    let command = match image.health.split_first()? {
        (kind, words) if kind == "CMD" => shlex::try_join(words.iter().map(String::as_str)).ok()?,
        (kind, [script]) if kind == "CMD-SHELL" => script.clone(),
        _ => return None,
    };
    Some(command.replace("{{", "{{braces}}"))
}

/// Whether commands can run in it.
pub fn has_shell(image: &Image) -> bool {
    has_file(&image.root, SHELL)
}

/// Rejects what the image cannot run. `runs_entry` says whether the role starts the image's program.
pub(super) fn check(section: &Section<'_>, container: &Container, runs_entry: bool, has_args: bool) {
    let Container { image, entry, has_shell, .. } = container;
    if runs_entry && entry.is_empty() && !has_args {
        let what = if image.digest.is_some() { "image" } else { "folder" };
        let place = section.get("image").map_or(section.place.clone(), |it| it.span());
        reject(section, format!("this {what} names no program to start"), place, "add `command`, `path` or `args`");
    }
    for key in ["command", "other_command", "step", "finally", "setup", "health"].into_iter().filter(|_| !has_shell) {
        let value = section
            .get(key)
            .map(|value| ["received", "ticks"].iter().find_map(|it| value.get_ref().get(*it)).unwrap_or(value));
        if let Some(value) = value.filter(|it| it.get_ref().as_str().is_some_and(|text| plain_words(text).is_none())) {
            let help = "write only a program and its arguments, or run this command in a role that has a shell";
            reject(section, format!("`{key}` needs a shell, but the image has no {SHELL}"), value.span(), help);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_have_names_and_numbers() {
        let numbers = ["", "SIGINT", "quit", "SIGWINCH", "SYS", "9", "SIGRTMIN+3"].map(signal_number);
        assert_eq!(numbers, [15, 2, 3, 28, 31, 9, 37].map(Some));
        assert_eq!(["SIGNONE", "0", "65", "RTMIN+200"].map(signal_number), [None; 4]);
    }
}
