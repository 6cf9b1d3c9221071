//! Runs a script on a real file system, on a loop image of its own.
//!
//! The images are files of one outer XFS, which can clone a file atomically. The clone of a mounted image has exactly
//! the writes that its device has completed, so it is what a power loss leaves of a disk without a cache.
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "works on real files")]

use super::outcome::{Entry, Outcome};
use super::script::{SETUP, Script, Step};
use contract::machine::LinuxFs;
use rustix::fs::{Advice, FallocateFlags, OFlags};
use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;
use tempfile::TempDir;

/// XFS refuses anything below 300 MB. The images are sparse.
const IMAGE_BYTES: u64 = 320 << 20;
const OUTER_BYTES: u64 = 64 << 30;

/// The outer file system.
pub struct Images {
    mount: Mount,
    _folder: TempDir,
}

impl Images {
    pub fn new() -> io::Result<Images> {
        let folder = tempfile::tempdir()?;
        let image = folder.path().join("outer");
        make_image(&image, LinuxFs::Xfs, OUTER_BYTES)?;
        Ok(Images { mount: Mount::of(&image)?, _folder: folder })
    }

    /// What a power loss leaves right after the script.
    pub fn outcome(&self, linux: LinuxFs, script: &Script) -> io::Result<Outcome> {
        let folder = tempfile::tempdir_in(&self.mount.0)?;
        let (running, cut_off) = (folder.path().join("running"), folder.path().join("cut-off"));
        make_image(&running, linux, IMAGE_BYTES)?;
        let (source, clone) = (File::open(&running)?, File::create(&cut_off)?);
        let mount = Mount::of(&running)?;
        let top = mount.0.join("top");
        fs::create_dir(&top)?;
        Script(SETUP.to_owned()).steps().try_for_each(|(step, _)| run(&top, &step, b'o'))?;
        rustix::fs::syncfs(File::open(&top)?)?;
        script.steps().try_for_each(|(step, letter)| run(&top, &step, letter))?;
        rustix::fs::ioctl_ficlone(&clone, &source)?;
        drop(mount);

        let mount = Mount::of(&cut_off)?;
        read_outcome(&mount.0.join("top"))
    }
}

fn make_image(path: &Path, linux: LinuxFs, bytes: u64) -> io::Result<()> {
    File::create(path)?.set_len(bytes)?;
    // Without `-b`, an image as small as this gets blocks of 1,024 bytes.
    let options: &[&str] = if linux == LinuxFs::Ext4 { &["-b", "4096", "-E", "lazy_journal_init"] } else { &[] };
    insist(Command::new(format!("mkfs.{}", linux.name())).arg("-q").args(options).arg(path))
}

/// Other trials get in the way for moments: `mkfs.btrfs` inspects their mounts, and their children inherit open files.
fn insist(command: &mut Command) -> io::Result<()> {
    (0..20).fold(succeed(command), |result, _| result.or_else(|_| succeed(command)))
}

fn succeed(command: &mut Command) -> io::Result<()> {
    let failed = |why: &dyn std::fmt::Display, command: &Command| io::Error::other(format!("{command:?}: {why}"));
    let output = command.output().map_err(|error| failed(&error, command))?;
    if output.status.success() { Ok(()) } else { Err(failed(&String::from_utf8_lossy(&output.stderr).trim(), command)) }
}

/// A mounted image, with its default options.
struct Mount(PathBuf);

impl Mount {
    fn of(image: &Path) -> io::Result<Mount> {
        let point = image.with_extension("mounted");
        fs::create_dir(&point)?;
        succeed(Command::new("mount").args(["-o", "loop"]).arg(image).arg(&point))?;
        Ok(Mount(point))
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        let unmounted = insist(Command::new("umount").arg(&self.0));
        assert!(unmounted.is_ok() || std::thread::panicking(), "{unmounted:?}");
    }
}

fn run(top: &Path, step: &Step, letter: u8) -> io::Result<()> {
    let writable = |path: &str, flags: OFlags| {
        File::options().write(true).custom_flags(flags.bits().cast_signed()).open(top.join(path))
    };
    let open = |path: &str| writable(path, OFlags::empty());
    match step {
        Step::Put(path, len) => fs::write(top.join(path), vec![letter; *len]),
        Step::Append(path, len) => writable(path, OFlags::APPEND)?.write_all(&vec![letter; *len]),
        Step::Write(path, len, at) => open(path)?.write_all_at(&vec![letter; *len], *at as u64),
        Step::SyncedWrite(path, len, at) => {
            writable(path, OFlags::DSYNC)?.write_all_at(&vec![letter; *len], *at as u64)
        }
        Step::Truncate(path, len) => open(path)?.set_len(*len as u64),
        Step::Allocate(path, len) => Ok(rustix::fs::fallocate(open(path)?, FallocateFlags::empty(), 0, *len as u64)?),
        Step::Rename(from, to) => fs::rename(top.join(from), top.join(to)),
        Step::Link(from, to) => fs::hard_link(top.join(from), top.join(to)),
        Step::Unlink(path) => fs::remove_file(top.join(path)),
        Step::Mkdir(path) => fs::create_dir(top.join(path)),
        Step::Rmdir(path) => fs::remove_dir(top.join(path)),
        Step::Chmod(path) => fs::set_permissions(top.join(path), Permissions::from_mode(0o600)),
        Step::Fsync(path) => File::open(top.join(path))?.sync_all(),
        Step::Fdatasync(path) => open(path)?.sync_data(),
        Step::WriteBack(path) => write_back(&top.join(path)),
        Step::Wait(millis) => wait(top, Duration::from_millis(*millis)),
    }
}

/// Machines differ in `vm.dirty_expire_centisecs`, so this starts the write-back when the default would have at the latest.
fn wait(top: &Path, time: Duration) -> io::Result<()> {
    const EXPIRED: Duration = Duration::from_secs(35);
    sleep(time.min(EXPIRED));
    if let Some(rest) = time.checked_sub(EXPIRED) {
        visit(top, &mut |path, is_folder| if is_folder { Ok(()) } else { write_back(path) })?;
        sleep(rest);
    }
    Ok(())
}

fn write_back(file: &Path) -> io::Result<()> {
    Ok(rustix::fs::fadvise(File::open(file)?, 0, None, Advice::DontNeed)?)
}

fn read_outcome(top: &Path) -> io::Result<Outcome> {
    let mut outcome = Outcome::default();
    visit(top, &mut |path, is_folder| {
        let name = path.strip_prefix(top).unwrap().to_str().unwrap();
        let is_private = fs::metadata(path)?.permissions().mode() & 0o777 == 0o600;
        let entry = if is_folder { Entry::Folder } else { Entry::File { is_private, bytes: fs::read(path)? } };
        outcome.0.insert(name.to_owned(), entry);
        Ok(())
    })?;
    Ok(outcome)
}

fn visit(folder: &Path, each: &mut dyn FnMut(&Path, bool) -> io::Result<()>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        each(&path, path.is_dir())?;
        if path.is_dir() {
            visit(&path, each)?;
        }
    }
    Ok(())
}
