//! The remedies for a failure: the commands that resolve it, ready to paste, and the exit code.

use super::shown;
use ::workspace::Error;
use ::workspace::format::Status;
use contract::DiskError;
use contract::host::{Identity, Liveness};
use std::path::Path;

pub(super) const SEE_THE_FORM: &str = "see the format:      stormproof workspace append --help";

/// The commands, each after its purpose. `again` is the command line that failed.
pub fn remedies(error: &Error, dir: &Path, again: &[String]) -> Vec<String> {
    let here = quoted(&dir.display().to_string());
    let ask_again = command_line(again);
    match error {
        Error::Disk(failed) if failed.is_denied() && rustix::process::geteuid().is_root() => vec![
            "root follows a link only to a directory of the workspace's owner, or its own link to snapshots".to_owned(),
            format!("check permissions:   namei -l {}", quoted(&shown(dir, &failed.path))),
            format!("ask as the owner:    sudo -u \"$(stat -c %U {here}/.)\" {ask_again}"),
        ],
        Error::Disk(failed) if failed.is_denied() => vec![
            format!("check permissions:   id; namei -l {}", quoted(&shown(dir, &failed.path))),
            format!("ask again:           {ask_again}"),
        ],
        Error::Disk(failed) | Error::Unsafe(failed) => disk(failed.error, &here, &ask_again),
        Error::Directory(..) => vec![format!("look at it:          namei -l {here}")],
        Error::Name(_) => vec!["choose a name of a-z, 0-9, - and _".to_owned()],
        Error::Format(status) => vec![format(*status, &here)],
        Error::AlreadyThere => vec![format!("look at it:          stormproof workspace status {here}")],
        Error::OldLine(line, _) | Error::OldEvent(line) => {
            vec![format!("look at it:          sed -n {line}p {here}/events.jsonl")]
        }
        // Here that number may belong to an unrelated process.
        Error::Contention(path, holder) if !is_visible(holder.owner) => vec![
            "that process is in another container, or has left processes that keep its lock".to_owned(),
            format!("look on the host:    fuser -v {}", quoted(&shown(dir, path))),
            format!("wait longer:         {}", with_longer_timeout(again)),
            format!("if nothing uses it:  rm {}", quoted(&shown(dir, path))),
        ],
        Error::Contention(_, holder) => vec![
            format!("see the holder:      ps -o pid,lstart,args -p {}", holder.owner.pid.0),
            format!("wait longer:         {}", with_longer_timeout(again)),
            format!("end it:              kill {}", holder.owner.pid.0),
        ],
        Error::LockUnreadable(path) | Error::LockTooDeep(path) => {
            let path = quoted(&shown(dir, path));
            vec![format!("look at it:          cat {path}"), format!("when nobody uses it: rm {path} && {ask_again}")]
        }
        Error::LockLost(_) => vec![format!("see what is there:   stormproof workspace verify {here}")],
        Error::Stuck(error) => remedies(error, dir, again),
        Error::Unfit(_) => vec![SEE_THE_FORM.to_owned()],
        Error::LedgerDamaged(..) => damaged_ledger(&here),
        Error::FileDamaged(path) => damaged_file(&here, &quoted(&shown(dir, path))),
        Error::LedgerReplaced(_) => vec![format!("ask again:           {ask_again}")],
        Error::Unsettled(_) | Error::Abandoned => vec![
            format!("settle the outcome:  stormproof workspace repair {here}"),
            format!("append again only if the events are then missing from: stormproof workspace log {here}"),
        ],
        Error::Projection(_) => vec![
            format!("check space, access: df -h {here}; ls -l {here}/projection.sqlite"),
            format!("rebuild it:          mv -i {here}/projection.sqlite {here}/projection.old && {ask_again}"),
        ],
        Error::SnapshotName(_) => vec![format!("name it by the date: stormproof workspace snapshot {here}")],
        Error::SnapshotExists(id) if !dir.join(format!("snapshots/{id}/manifest.json")).exists() => {
            vec![format!("other files have that name; choose another, or move {here}/snapshots/{id}")]
        }
        Error::SnapshotExists(id) => vec![
            format!("name it by the date: stormproof workspace snapshot {here}"),
            format!("remove the old one:  stormproof workspace snapshot {here} --remove {id}"),
        ],
        Error::SnapshotUnknown(_) => vec![format!("list the snapshots:  ls {here}/snapshots")],
        Error::SnapshotInUse(_) | Error::RestoreUnfinished => {
            vec![format!("finish the restore:  stormproof workspace repair {here}")]
        }
        Error::SnapshotDamaged(id, _) => vec![
            format!("restore another one: ls {here}/snapshots"),
            format!("remove it:           stormproof workspace snapshot {here} --remove {id}"),
        ],
    }
}

fn damaged_ledger(here: &str) -> Vec<String> {
    let salvage = format!("keep valid events:   stormproof workspace repair {here} --salvage");
    or_restore(here, [salvage, format!("or, if you put an older ledger there on purpose: rm {here}/events.watermark")])
}

fn damaged_file(here: &str, path: &str) -> Vec<String> {
    let keep = format!("keep what is there:  cp -a {here} {here}.damaged");
    or_restore(here, [format!("do without the file: mv -i {path} {path}.old"), keep])
}

fn or_restore(here: &str, first: [String; 2]) -> Vec<String> {
    let list = format!("see the snapshots:   ls {here}/snapshots");
    [first, [list, format!("go back to one:      stormproof workspace restore SNAPSHOT {here}")]].concat()
}

fn is_visible(owner: Identity) -> bool {
    [Liveness::Alive { started: owner.started }, Liveness::NotPermitted].contains(&host::identity::liveness(owner.pid))
}

/// The exit code of a failure.
pub fn code(error: &Error) -> u8 {
    match error {
        Error::Format(Status::Unreadable) | Error::OldLine(..) | Error::OldEvent(_) | Error::LockUnreadable(_) => 1,
        Error::FileDamaged(_) | Error::LedgerDamaged(..) | Error::SnapshotDamaged(..) => 1,
        Error::Format(Status::Missing) | Error::AlreadyThere | Error::Name(_) | Error::Unfit(_) => 2,
        Error::SnapshotName(_) | Error::SnapshotExists(_) | Error::SnapshotUnknown(_) => 2,
        Error::Contention(..) | Error::LockTooDeep(_) | Error::LedgerReplaced(_) => 3,
        Error::SnapshotInUse(_) | Error::RestoreUnfinished => 3,
        Error::Format(_) => 4,
        Error::Stuck(error) | Error::Unsettled(error) => code(error),
        Error::LockLost(_) => 6,
        Error::Disk(_) | Error::Unsafe(_) | Error::Directory(..) | Error::Projection(_) | Error::Abandoned => 7,
    }
}

fn format(status: Status, here: &str) -> String {
    match status {
        Status::Missing => format!("make one:            stormproof workspace init {here}"),
        Status::NeedsMigration { .. } => format!("bring it up to date: stormproof workspace migrate {here}"),
        Status::Ready => format!("look at it:          stormproof workspace status {here}"),
        Status::TooNew { .. } | Status::TooOld { .. } => format!("find its program:    grep tool {here}/format.json"),
        // The migration recognises lines of every format that it knows, whatever `format.json` said.
        Status::Unreadable => format!(
            "recreate it:         mv {here}/format.json {here}/format.json.bad && stormproof workspace migrate {here}"
        ),
    }
}

/// The same command with ten times the default timeout, unless it sets one. The words after `--` are the child's.
fn with_longer_timeout(again: &[String]) -> String {
    let (ours, child) = again.split_at(again.iter().position(|word| word == "--").unwrap_or(again.len()));
    if ours.iter().any(|word| matches!(word.split('=').next(), Some("--patience" | "--timeout"))) {
        return command_line(again);
    }
    command_line(&[ours, &["--timeout".to_owned(), "300".to_owned()], child].concat())
}

fn command_line(words: &[String]) -> String {
    words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")
}

fn disk(error: DiskError, here: &str, again: &str) -> Vec<String> {
    let look = match error {
        DiskError::NoSpace => format!("make room:           df -h {here}; df -i {here}; du -sh {here}/snapshots/*"),
        DiskError::ReadOnly => format!("check the mount:     findmnt -T {here}"),
        DiskError::TooManyOpen => "allow more files:    ulimit -n 4096".to_owned(),
        DiskError::Io => "see what the kernel says: dmesg | tail".to_owned(),
        _ => format!("check permissions:   ls -la {here}"),
    };
    vec![look, format!("ask again:           {again}")]
}

/// Quotes a word for the shell. That fails only for a zero byte, which no argument or path has.
fn quoted(word: &str) -> String {
    shlex::try_quote(word).unwrap_or_default().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use component::shared;

    #[test]
    fn a_blind_repeat_is_advised_only_if_nothing_was_appended() {
        let refused =
            Error::Disk(shared::Failed { what: "sync", path: "w/events.jsonl".to_owned(), error: DiskError::Io });
        for (error, expected) in [(Error::Unsettled(Box::new(refused.clone())), (7, false)), (refused, (7, true))] {
            let advises_repeat = remedies(&error, Path::new("w"), &[]).concat().contains("ask again");
            assert_eq!((code(&error), advises_repeat), expected);
        }
    }

    #[test]
    fn a_timeout_is_added_unless_our_own_options_set_one() {
        for (failed, remedy) in [
            ("repair w", "repair w --timeout 300"),
            ("lock a w -- wget --timeout 5", "lock a w --timeout 300 -- wget --timeout 5"),
            ("lock a w -- git diff --patience -- f", "lock a w --timeout 300 -- git diff --patience -- f"),
            ("lock a--timeout 'v -- w' -- true", "lock a--timeout 'v -- w' --timeout 300 -- true"),
            ("lock a w --timeout 1 -- true", "lock a w --timeout 1 -- true"),
            ("repair w --patience=1", "repair w --patience=1"),
        ] {
            let suggested = with_longer_timeout(&shlex::split(failed).unwrap());
            assert_eq!(shlex::split(&suggested), shlex::split(remedy), "{failed}");
        }
    }
}
