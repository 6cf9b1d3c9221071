//! Symbolic links.

use crate::conformance::{Notes, conform};
use crate::disk::{has_restarted, outcomes, struck, sync};
use crate::harness::say;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, symlink};
use std::path::Path;

conform!(lookups_follow_links, changes_apply_to_the_link_itself);

fn prepare(folder: &Path) {
    fs::create_dir_all(folder.join("d/e")).unwrap();
    fs::write(folder.join("d/file"), "text").unwrap();
    for (name, target) in [
        ("f", "d/file"),
        ("e", "d/e"),
        ("chain", "f"),
        ("loop", "loop"),
        ("lost", "new"),
        ("d/e/up", "../../f"),
        ("slash", "f/"),
    ] {
        symlink(target, folder.join(name)).unwrap();
    }
}

fn lookups_follow_links(folder: &Path, notes: &mut Notes) {
    prepare(folder);
    symlink(folder.join("d"), folder.join("absolute")).unwrap();
    let root = folder.canonicalize().unwrap();
    for name in "f f/ f/x e e/ e/. e/../file e/up chain loop loop/x lost lost/ lost/x slash absolute/file".split(' ') {
        let path = folder.join(name);
        notes.result(name, fs::read_to_string(&path));
        notes.result(name, path.read_link());
        notes.result(name, path.metadata().map(|it| it.is_dir()));
        notes.result(name, path.symlink_metadata().map(|it| it.is_symlink().then(|| (it.mode(), it.len()))));
        notes.result(name, path.canonicalize().map(|it| it.strip_prefix(&root).unwrap().to_owned()));
        notes.result(name, File::options().read(true).custom_flags(libc::O_NOFOLLOW).open(&path).map(drop));
    }
}

fn changes_apply_to_the_link_itself(folder: &Path, notes: &mut Notes) {
    prepare(folder);
    let at = |name| folder.join(name);
    notes.result("taken", symlink("x", at("lost")));
    notes.result("empty", symlink("", at("x")));
    notes.result("slash", symlink("x", at("x/")));
    notes.result("exclusive", File::create_new(at("lost")).map(drop));
    notes.result("mkdir", fs::create_dir(at("lost")));
    notes.result("create through", fs::write(at("lost"), "x"));
    notes.result("rmdir", fs::remove_dir(at("e/")));
    notes.result("hard link", fs::hard_link(at("f"), at("twin")));
    notes.result("link over link", fs::rename(at("f"), at("e")));
    notes.result("file over link", fs::rename(at("new"), at("loop")));
    notes.result("unlink", fs::remove_file(at("chain")));
    notes.result("tree", fs::remove_dir_all(at("d/e")));
    notes.result("kept", fs::read(at("e")));
    let entries =
        fs::read_dir(folder).unwrap().flatten().map(|it| (it.file_name(), it.file_type().unwrap().is_symlink()));
    notes.value("entries", entries.collect::<BTreeMap<_, _>>());
}

#[test]
fn a_power_loss_leaves_the_old_link_or_the_new_one() {
    fn server<const SYNCS: bool>() {
        let long = "é%s/.%p".repeat(400);
        if has_restarted() {
            let target = fs::read_link("current").unwrap();
            assert!(target.as_os_str() == "old" || target.as_os_str() == &*long, "{target:?}");
            assert!(fs::read_dir("/").unwrap().flatten().all(|it| !it.file_name().to_str().unwrap().starts_with('.')));
            fs::write("plain", "").unwrap();
            assert!(!Path::new("plain").is_symlink());
            return say(target.as_os_str() != "old");
        }
        symlink("old", "current").unwrap();
        sync(".");
        symlink(long, "next").unwrap();
        fs::rename("next", "current").unwrap();
        if SYNCS {
            sync(".");
        }
    }
    let weakest = "[disk]\nprofile = \"posix-min\"";
    assert_eq!(outcomes(&struck(server::<false>, "power_loss", weakest)), ["false", "true"]);
    assert_eq!(outcomes(&struck(server::<true>, "power_loss", weakest)), ["true"]);
}

#[test]
fn a_new_link_hides_no_missing_sync_of_a_directory() {
    fn server() {
        if has_restarted() {
            return say(Path::new("file").exists());
        }
        fs::write("file", "text").unwrap();
        sync("file");
        symlink("file", "link").unwrap();
    }
    let ext4 = "[disk]\nprofile = 'ext4-ordered'";
    assert_eq!(outcomes(&struck(server, "power_loss", ext4)), ["false", "true"]);
    assert_eq!(outcomes(&struck(server, "power_loss", &format!("{ext4}\nsync_new_names = true"))), ["true"]);
}
