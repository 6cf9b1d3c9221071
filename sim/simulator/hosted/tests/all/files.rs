//! The same file programs on Linux and on the simulated disk. Tests may run as root, so none meets a permission.

#![allow(unsafe_code, reason = "only the C library has `fstatvfs` and the range locks of `fcntl`")]

use crate::conformance::{Notes, conform};
use rustix::fs::{Access, AtFlags, CWD, FallocateFlags, FlockOperation, Mode, OFlags, RenameFlags};
use std::fmt::Debug;
use std::fs::{self, File, FileTimes, Permissions};
use std::io::{self, IoSlice, IoSliceMut, Read, Seek, SeekFrom, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirEntryExt, FileExt, FileTypeExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::{Duration, UNIX_EPOCH};

conform!(
    whole_files,
    every_flag_of_open,
    every_call_on_one_path,
    every_call_on_two_paths,
    offsets,
    access_modes,
    lengths,
    open_files_outlive_their_names,
    listings,
    paths_from_a_descriptor,
    metadata,
    devices,
    whole_locks,
    range_locks,
    tokio_files,
);

/// Paths of every kind in the tree of [`plant`].
const PATHS: [&str; 19] = [
    "file",
    "same",
    "other",
    "empty",
    "full",
    "full/inner",
    "full/sub",
    "full/new",
    "new",
    "new/",
    "new/new",
    "file/",
    "file/new",
    "empty/",
    "empty/.",
    "full/sub/..",
    "full/../other",
    "new/../file",
    "file/../other",
];

/// Replaces what is in the folder. `file` and `same` are one file.
fn plant(folder: &Path) {
    fs::remove_dir_all(folder).unwrap();
    for name in ["empty", "full/sub"] {
        fs::create_dir_all(folder.join(name)).unwrap();
    }
    for name in ["file", "other", "full/inner"] {
        fs::write(folder.join(name), name).unwrap();
    }
    fs::hard_link(folder.join("file"), folder.join("same")).unwrap();
}

/// Every name and all contents, sorted.
fn tree(folder: &Path) -> String {
    let describe = |entry: fs::DirEntry| match entry.file_type().unwrap().is_dir() {
        true => format!("{}({})", entry.file_name().display(), tree(&entry.path())),
        false => format!("{}={}", entry.file_name().display(), fs::read(entry.path()).unwrap().escape_ascii()),
    };
    let mut all: Vec<String> = fs::read_dir(folder).unwrap().map(Result::unwrap).map(describe).collect();
    all.sort();
    all.join(" ")
}

/// Notes the result of a call on the planted tree and what it leaves, and restores the tree.
fn try_on_tree<T: Debug>(folder: &Path, notes: &mut Notes, what: &str, result: io::Result<T>) {
    const PLANTED: &str = "empty() file=file full(inner=full/inner sub()) other=other same=file";
    let (left, is_done) = (tree(folder), result.is_ok());
    notes.result(what, result.map(|value| (value, &left)));
    assert!(is_done || left == PLANTED, "{what} failed and left {left}");
    if left != PLANTED {
        plant(folder);
    }
}

fn raw<T>(result: rustix::io::Result<T>) -> io::Result<T> {
    Ok(result?)
}

fn open(path: &Path, flags: OFlags) -> io::Result<File> {
    Ok(rustix::fs::open(path, flags, Mode::RUSR | Mode::WUSR)?.into())
}

fn created(path: &Path) -> File {
    open(path, OFlags::RDWR | OFlags::CREATE).unwrap()
}

fn whole_files(folder: &Path, notes: &mut Notes) {
    let (a, b) = (folder.join("a"), folder.join("b"));
    notes.result("write", fs::write(&a, "a long text"));
    notes.result("overwrite", fs::write(&a, "short"));
    notes.result("copy", fs::copy(&a, &b));
    notes.result("read the copy", fs::read_to_string(&b));
    let large: Vec<u8> = (0..100_000_u32).map(|n| (n % 251) as u8).collect();
    fs::write(&a, &large).unwrap();
    notes.result("io::copy", io::copy(&mut File::open(&a).unwrap(), &mut File::create(&b).unwrap()));
    notes.value("a large file", fs::read(&b).unwrap() == large);
    notes.result("the longest name", fs::write(folder.join("n".repeat(255)), ""));
    notes.result("a longer name", fs::write(folder.join("n".repeat(256)), ""));
    notes.result("too long a path", fs::read(folder.join("./".repeat(2_048)).join("a")));
    notes.result("no path", fs::read(""));
    notes.result("other scripts", fs::write(folder.join("größe 大"), "x").and(fs::read(folder.join("größe 大"))));
}

fn every_flag_of_open(folder: &Path, notes: &mut Notes) {
    use OFlags as O;
    plant(folder);
    let extras = [O::empty(), O::CREATE, O::CREATE | O::EXCL, O::TRUNC, O::DIRECTORY, O::APPEND | O::SYNC, O::PATH];
    for flags in extras.into_iter().flat_map(|extra| [extra | O::RDONLY, extra | O::WRONLY]) {
        for path in PATHS {
            let written = |mut file: File| file.write(b"!").map_err(|error| error.raw_os_error());
            try_on_tree(folder, notes, &format!("{path} {flags:?}"), open(&folder.join(path), flags).map(written));
        }
    }
}

fn every_call_on_one_path(folder: &Path, notes: &mut Notes) {
    plant(folder);
    for name in PATHS {
        let path = folder.join(name);
        let mut note = |call: &str, result| try_on_tree(folder, notes, &format!("{call} {name}"), result);
        let shown = |value: &dyn Debug| format!("{value:?}");
        note("mkdir", fs::create_dir(&path).map(|it| shown(&it)));
        note("rmdir", fs::remove_dir(&path).map(|it| shown(&it)));
        note("unlink", fs::remove_file(&path).map(|it| shown(&it)));
        note("read", fs::read(&path).map(|it| shown(&it)));
        note("list", fs::read_dir(&path).map(|it| shown(&it.count())));
        note("statx", fs::symlink_metadata(&path).map(|it| shown(&(it.is_dir(), it.is_file()))));
        note("stat", raw(rustix::fs::stat(&path)).map(|it| shown(&(it.st_mode & libc::S_IFMT))));
        note("access", raw(rustix::fs::access(&path, Access::READ_OK)).map(|it| shown(&it)));
        note("readlink", fs::read_link(&path).map(|it| shown(&it)));
        let root = folder.canonicalize().unwrap();
        note("realpath", path.canonicalize().map(|it| shown(&it.strip_prefix(&root))));
        note("statfs", raw(rustix::fs::statvfs(&path)).map(|it| shown(&(it.f_bavail > 0))));
    }
}

fn every_call_on_two_paths(folder: &Path, notes: &mut Notes) {
    plant(folder);
    for (old, new) in PATHS.into_iter().flat_map(|old| PATHS.map(|new| (old, new))) {
        let (from, to) = (folder.join(old), folder.join(new));
        let mut note = |call: &str, result| try_on_tree(folder, notes, &format!("{call} {old} {new}"), result);
        note("rename", fs::rename(&from, &to));
        note("link", fs::hard_link(&from, &to));
        note("noreplace", raw(rustix::fs::renameat_with(CWD, &from, CWD, &to, RenameFlags::NOREPLACE)));
    }
}

fn offsets(folder: &Path, notes: &mut Notes) {
    let path = folder.join("a");
    let (mut file, mut bytes) = (created(&path), [0; 4]);
    notes.result("writev", file.write_vectored(&[IoSlice::new(b"012"), IoSlice::new(b""), IoSlice::new(b"3456789")]));
    for to in [SeekFrom::End(-3), SeekFrom::Current(-8), SeekFrom::Current(i64::MAX), SeekFrom::Start(2)] {
        notes.result(&format!("{to:?}"), file.seek(to));
    }
    notes.result("pwrite", file.write_at(b"ab", 12));
    notes.result("pread", file.read_at(&mut bytes, 11).map(|count| (count, bytes)));
    notes.result("pread beyond the end", file.read_at(&mut bytes, 99));
    notes.result("pread at a negative offset", file.read_at(&mut bytes, u64::MAX));
    notes.result("pwritev", raw(rustix::io::pwritev(&file, &[IoSlice::new(b"x"), IoSlice::new(b"y")], 3)));
    let (left, right) = bytes.split_at_mut(1);
    let mut parts = [IoSliceMut::new(left), IoSliceMut::new(right)];
    notes.result("preadv", raw(rustix::io::preadv(&file, &mut parts, 0)).map(|count| (count, format!("{parts:?}"))));
    notes.result("readv of a clone", file.try_clone().unwrap().read_vectored(&mut parts).map(|count| (count, bytes)));
    notes.result("the shared offset", file.stream_position());
    let mut appender = File::options().append(true).read(true).open(&path).unwrap();
    notes.result("appending starts at", appender.stream_position());
    notes.result("append nothing", appender.write(b"").and(appender.stream_position()));
    notes.result("append", appender.write(b"+").and(appender.stream_position()));
    notes.result("pwrite appends too", appender.write_at(b"-", 0).and(appender.stream_position()));
    notes.result("write after a gap", file.seek(SeekFrom::End(2)).and(file.write(b"z")));
    notes.value("contents", tree(folder));
}

fn access_modes(folder: &Path, notes: &mut Notes) {
    plant(folder);
    let modes = [OFlags::RDONLY, OFlags::WRONLY, OFlags::RDWR | OFlags::DSYNC, OFlags::PATH].map(|it| ("file", it));
    for (name, flags) in modes.into_iter().chain([("full", OFlags::RDONLY), ("full", OFlags::PATH)]) {
        let mut file = open(&folder.join(name), flags).unwrap();
        let mut note = |call: &str, result| notes.result(&format!("{call} {name} {flags:?}"), result);
        note("read", file.read(&mut [0; 2]).map(drop));
        note("pread", file.read_at(&mut [0; 2], 0).map(drop));
        note("write", file.write(b"x").map(drop));
        note("pwrite", file.write_at(b"x", 0).map(drop));
        note("seek", file.rewind());
        note("truncate", file.set_len(3));
        note("allocate", raw(rustix::fs::fallocate(&file, FallocateFlags::empty(), 0, 4)));
        note("fsync", file.sync_all());
        note("fdatasync", file.sync_data());
        note("fstat", file.metadata().map(drop));
        note("flock", file.lock());
        note("read lock", raw(rustix::fs::fcntl_lock(&file, FlockOperation::LockShared)));
        note("write lock", raw(rustix::fs::fcntl_lock(&file, FlockOperation::LockExclusive)));
    }
}

fn lengths(folder: &Path, notes: &mut Notes) {
    let mut file = created(&folder.join("a"));
    file.write_all(b"012345").unwrap();
    notes.result("shrink", file.set_len(2).map(|()| tree(folder)));
    notes.result("grow", file.set_len(4).map(|()| tree(folder)));
    notes.result("the offset stays", file.stream_position());
    let (grow, keep) = (FallocateFlags::empty(), FallocateFlags::KEEP_SIZE);
    for (flags, offset, len) in [(grow, 0, 1), (grow, 6, 2), (keep, 0, 99), (grow, 0, 0)] {
        notes.result("allocate", raw(rustix::fs::fallocate(&file, flags, offset, len)).map(|()| tree(folder)));
    }
}

fn open_files_outlive_their_names(folder: &Path, notes: &mut Notes) {
    plant(folder);
    let (mut removed, mut replaced) = (created(&folder.join("file")), created(&folder.join("other")));
    for name in ["file", "same"] {
        fs::remove_file(folder.join(name)).unwrap();
        notes.value("links", removed.metadata().unwrap().nlink());
    }
    fs::rename(folder.join("full/inner"), folder.join("other")).unwrap();
    for file in [&mut removed, &mut replaced] {
        notes.result("write", file.write_all_at(b"!", 1).and(file.sync_all()));
        notes.result("read", io::read_to_string(&*file));
        notes.result("fstat", file.metadata().map(|it| (it.len(), it.nlink())));
        notes.result("truncate", file.set_len(0));
    }
    notes.value("left", tree(folder));
}

fn listings(folder: &Path, notes: &mut Notes) {
    let many = folder.join("a/b/many");
    notes.result("create all", fs::create_dir_all(&many).and(fs::create_dir_all(&many)));
    for n in 0..150 {
        fs::write(many.join(format!("{n:0width$}", width = n % 90)), "").unwrap();
    }
    notes.value("more than one buffer", tree(folder));
    let is_right = |entry: fs::DirEntry| entry.ino() == entry.metadata().unwrap().ino();
    notes.value("inodes", fs::read_dir(&many).unwrap().map(Result::unwrap).all(is_right));
    let mut listing = rustix::fs::Dir::read_from(File::open(folder).unwrap()).unwrap();
    for name in ["x", "y"] {
        let mut names: Vec<_> = listing.by_ref().map(|entry| entry.unwrap().file_name().to_owned()).collect();
        names.sort();
        notes.value("with dots", names);
        fs::write(folder.join(name), "").unwrap();
        listing.rewind();
    }
    notes.result("remove all", fs::remove_dir_all(folder.join("a")).map(|()| tree(folder)));
    notes.result("remove all of a file", fs::remove_dir_all(folder.join("x")));
}

fn paths_from_a_descriptor(folder: &Path, notes: &mut Notes) {
    use rustix::fs::{linkat, mkdirat, openat, renameat, statat, unlinkat};
    plant(folder);
    let (sub, file) = (File::open(folder.join("full/sub")).unwrap(), File::open(folder.join("file")).unwrap());
    let none = AtFlags::empty();
    fs::rename(folder.join("full"), folder.join("empty/moved")).unwrap();
    notes.result("mkdirat", raw(mkdirat(&sub, "d", Mode::RWXU)));
    notes.result("openat", raw(openat(&sub, "d//./f", OFlags::CREATE, Mode::RWXU)).map(drop));
    notes.result("linkat", raw(linkat(&sub, "../inner", &sub, "../../link", none)));
    notes.result("renameat", raw(renameat(&sub, "d", &sub, "../../../d")));
    notes.result("fsync", sub.sync_all().map(|()| tree(folder)));
    notes.result("from a file", raw(statat(&file, "x", none)).map(drop));
    notes.result("absolute", raw(statat(&file, folder.join("other"), none)).map(|it| it.st_size));
    notes.result("empty", raw(statat(&file, "", none)).map(|it| it.st_size));
    notes.result("empty with its flag", raw(statat(&file, "", AtFlags::EMPTY_PATH)).map(|it| it.st_size));
    notes.result("unlinkat", raw(unlinkat(&sub, "../sub", AtFlags::REMOVEDIR)));
    fs::create_dir(folder.join("empty/moved/sub")).unwrap();
    notes.result("in a removed directory", raw(mkdirat(&sub, "d", Mode::RWXU)));
    notes.result("fsync of it", sub.sync_all().map(|()| tree(folder)));
}

fn metadata(folder: &Path, notes: &mut Notes) {
    plant(folder);
    let of = |name| fs::metadata(folder.join(name)).unwrap();
    let file = created(&folder.join("file"));
    notes.value("inodes", ["same", "other", "full"].map(|name| of(name).ino() == file.metadata().unwrap().ino()));
    notes.value("links", ["same", "other"].map(|name| of(name).nlink()));
    File::options().write(true).create_new(true).mode(0o600).open(folder.join("secret")).unwrap();
    notes.value("the mode of a new file", of("secret").mode());
    for mode in [0o444, 0o750] {
        fs::set_permissions(folder.join("same"), Permissions::from_mode(mode)).unwrap();
        notes.value("mode", (of("file").mode(), of("file").permissions().readonly()));
        notes.result("executable", raw(rustix::fs::access(folder.join("file"), Access::EXEC_OK)));
    }
    notes.result("a copy has it", fs::copy(folder.join("file"), folder.join("copy")).map(|_| of("copy").mode()));
    let then = UNIX_EPOCH + Duration::new(1_000, 5);
    file.set_times(FileTimes::new().set_accessed(UNIX_EPOCH).set_modified(UNIX_EPOCH)).unwrap();
    file.set_modified(then).unwrap();
    notes.value("times", (of("file").accessed().unwrap(), of("file").modified().unwrap()));
    notes.result("a write is later", file.write_at(b"x", 0).map(|_| of("file").modified().unwrap() > then));
    notes.result("the same owner", std::os::unix::fs::fchown(&file, Some(of("file").uid()), None));
    // SAFETY: the structure consists of integers, and the call fills it.
    let (result, usage) = unsafe {
        let mut usage: libc::statvfs = std::mem::zeroed();
        (libc::fstatvfs(file.as_raw_fd(), &mut usage), usage)
    };
    notes.value("fstatvfs", (result, usage.f_namemax, usage.f_bavail * usage.f_frsize > 0));
}

fn devices(_: &Path, notes: &mut Notes) {
    notes.result("write to null", fs::write("/dev/null", "x"));
    notes.result("read null", fs::read("/dev/null"));
    for path in ["/dev/urandom", "/dev/random"] {
        let mut bytes = [0; 32];
        notes.result(path, File::open(path).unwrap().read_exact(&mut bytes).map(|()| bytes != [0; 32]));
        notes.value("its kind", fs::metadata(path).unwrap().file_type().is_char_device());
    }
    notes.result("fsync", File::open("/dev/null").unwrap().sync_all());
}

fn whole_locks(folder: &Path, notes: &mut Notes) {
    let [a, b, c] = [(); 3].map(|()| created(&folder.join("lock")));
    notes.value("shared", [a.try_lock_shared(), b.try_lock_shared(), c.try_lock()]);
    notes.value("a failed upgrade loses the lock", [b.try_lock(), a.try_lock(), b.try_lock_shared()]);
    notes.value("another file", created(&folder.join("other")).try_lock());
    notes.result("fcntl is apart", raw(rustix::fs::fcntl_lock(&b, FlockOperation::NonBlockingLockExclusive)));
    let clone = a.try_clone().unwrap();
    drop(a);
    notes.value("a clone keeps it", [b.try_lock(), clone.try_lock()]);
    let is_released = AtomicBool::new(false);
    let mut wait = |waiter: &File, release: Box<dyn FnOnce() + '_>| {
        is_released.store(false, SeqCst);
        std::thread::scope(|scope| {
            let waiter = scope.spawn(|| waiter.lock().map(|()| is_released.load(SeqCst)));
            std::thread::sleep(Duration::from_millis(20));
            is_released.store(true, SeqCst);
            release();
            notes.result("it waits", waiter.join().unwrap());
        });
    };
    wait(&b, Box::new(|| drop(clone)));
    wait(&c, Box::new(|| b.unlock().unwrap()));
}

fn range_locks(folder: &Path, notes: &mut Notes) {
    use libc::{F_GETLK, F_OFD_GETLK, F_OFD_SETLK, F_RDLCK, F_SETLK, F_SETLKW, F_UNLCK, F_WRLCK};
    let [a, b, c] = [(); 3].map(|()| created(&folder.join("lock")));
    let mut lock = |what: &str, file: &File, command: i32, kind: i32, l_start: i64, l_len: i64| {
        let mut lock = libc::flock { l_type: kind as i16, l_whence: 0, l_start, l_len, l_pid: 0 };
        // SAFETY: these commands take a `flock`.
        let failed = unsafe { libc::fcntl(file.as_raw_fd(), command, &raw mut lock) } < 0;
        let found = (lock.l_type, lock.l_start, lock.l_len, lock.l_pid.signum());
        notes.result(what, if failed { Err(io::Error::last_os_error()) } else { Ok(found) });
    };
    lock("lock", &a, F_OFD_SETLK, F_WRLCK, 10, 10);
    lock("extend", &a, F_OFD_SETLK, F_WRLCK, 30, -10);
    lock("they are joined", &b, F_OFD_GETLK, F_RDLCK, 0, 0);
    lock("overlap", &b, F_OFD_SETLK, F_RDLCK, 29, 5);
    lock("the process conflicts too", &a, F_SETLK, F_RDLCK, 29, 5);
    lock("split", &a, F_OFD_SETLK, F_UNLCK, 14, 2);
    lock("the gap", &b, F_OFD_SETLK, F_WRLCK, 14, 2);
    lock("the rest", &c, F_GETLK, F_WRLCK, 16, 0);
    lock("downgrade", &a, F_OFD_SETLK, F_RDLCK, 20, 0);
    lock("share", &b, F_OFD_SETLK, F_RDLCK, 25, 5);
    lock("by the process", &a, F_SETLKW, F_WRLCK, 0, 5);
    lock("which never blocks itself", &b, F_GETLK, F_WRLCK, 0, 5);
    lock("but blocks a description", &b, F_OFD_GETLK, F_RDLCK, 0, 5);
    drop(c);
    lock("until it closes the file anywhere", &b, F_OFD_GETLK, F_RDLCK, 0, 5);
    lock("before the start", &a, F_SETLK, F_RDLCK, 2, -3);
    lock("too far", &a, F_SETLK, F_RDLCK, i64::MAX, 2);
    lock("no such kind", &a, F_SETLK, 9, 0, 1);
}

#[tokio::main(flavor = "current_thread")]
async fn tokio_files(folder: &Path, notes: &mut Notes) {
    use tokio::fs;
    use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};
    let (a, b) = (folder.join("d/a"), folder.join("d/b"));
    notes.result("no directory", fs::write(&a, "x").await);
    notes.result("create it", fs::create_dir_all(folder.join("d")).await);
    let mut file = fs::File::options().read(true).write(true).create_new(true).open(&a).await.unwrap();
    notes.result("write", file.write_all(b"hello").await.and(file.sync_all().await));
    notes.result("seek", file.seek(SeekFrom::Start(1)).await);
    notes.result("read", file.read_u16().await);
    notes.result("shrink", file.set_len(4).await);
    notes.result("rename", fs::rename(&a, &b).await.and(fs::try_exists(&a).await));
    notes.result("copy", fs::copy(&b, &a).await.map(|_| tree(folder)));
    let mut entries = fs::read_dir(folder).await.unwrap();
    notes.result("list", entries.next_entry().await.map(|entry| entry.map(|it| it.file_name())));
    notes.result("remove", fs::remove_dir_all(folder.join("d")).await.map(|()| tree(folder)));
}
