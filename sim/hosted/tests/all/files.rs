//! The same file programs on Linux and on the simulated disk. Tests may run as root, so none meets a permission.

use crate::conformance::{Notes, conform};
use std::fs;
use std::path::Path;

conform!(whole_files);

fn whole_files(folder: &Path, notes: &mut Notes) {
    let (a, b) = (folder.join("a"), folder.join("b"));
    notes.result("read a missing file", fs::read(&a));
    notes.result("write", fs::write(&a, "a long text"));
    notes.result("overwrite", fs::write(&a, "short"));
    notes.result("copy", fs::copy(&a, &b));
    notes.result("read the copy", fs::read_to_string(&b));
    notes.result(
        "remove all",
        fs::create_dir_all(folder.join("c/d")).and_then(|()| fs::remove_dir_all(folder.join("c"))),
    );
}
