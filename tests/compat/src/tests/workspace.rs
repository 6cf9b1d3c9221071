//! Records and checks a small workspace with the real cargo.

use super::Scratch;
use crate::checkout::Builder;
use crate::interface::{self, Interface};
use crate::{artifacts, check, output, record};
use std::fs;
use std::path::Path;
use std::process::Command;

const MANIFEST: &str = "
    package = { name = 'a', edition = '2024' }
    workspace = {}
    features = { default = ['extra'], extra = [], unused = [] }
    dependencies.renamed = { package = 'b', path = 'b' }
    build-dependencies.renamed = { package = 'b', path = 'b' }";

const FILES: [(&str, &str); 5] = [
    ("Cargo.toml", MANIFEST),
    ("build.rs", r#"fn main() { println!("cargo::rustc-env=BUILT=yes"); }"#),
    ("src/lib.rs", r#"#[cfg(feature = "extra")] pub use renamed::*; pub const BUILT: &str = env!("BUILT");"#),
    ("b/Cargo.toml", "package = { name = 'b', edition = '2024' }"),
    ("b/src/lib.rs", "pub const fn open<A: Copy>() {}"),
];

fn cargo(workspace: &Path, arguments: &str) -> String {
    let mut cargo = Command::new("cargo");
    output(cargo.args(arguments.split(' ')).current_dir(workspace).env("CARGO_TARGET_DIR", "target")).unwrap()
}

fn create(workspace: &Path) {
    for (path, text) in FILES {
        let file = workspace.join(path);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }
    cargo(workspace, "generate-lockfile --offline");
}

#[test]
fn a_checkout_with_older_files_is_checked_again() {
    let scratch = Scratch::new();
    let (first, second) = (scratch.0.join("first"), scratch.0.join("second"));
    create(&first);
    create(&second);
    fs::write(second.join("b/src/lib.rs"), "pub struct OnlyHere;").unwrap();
    fs::write(second.join("src/lib.rs"), "pub use renamed::OnlyHere;").unwrap();
    let builder = Builder { cache: scratch.0.join("cache"), features: &[] };
    builder.build(&first).unwrap();
    let documented = builder.build(&second).unwrap();
    assert!(fs::read_to_string(documented.join("a.json")).unwrap().contains("OnlyHere"));
}

#[test]
fn a_removed_function_or_feature_fails_the_check() {
    let scratch = Scratch::new();
    let (workspace, cache) = (scratch.0.join("workspace"), scratch.0.join("cache"));
    create(&workspace);
    // Only the second of the two releases has the function.
    let listings = scratch.0.join("listings");
    fs::create_dir(&listings).unwrap();
    let (first, second) = (listings.join("1.gz"), listings.join("2.gz"));
    record(&Builder { cache: cache.clone(), features: &[] }.build(&workspace).unwrap(), &second).unwrap();
    let mut older = interface::read(&second).unwrap();
    older.retain(|path, _| !path.ends_with("open()"));
    interface::write(&older, &first).unwrap();
    let breaks = || {
        let messages = cargo(&workspace, "check --workspace --all-targets --all-features --message-format=json");
        check(&workspace, &listings, &cache, &messages).unwrap()
    };
    assert_eq!(breaks(), [""; 0]);

    fs::write(workspace.join("b/src/lib.rs"), "").unwrap();
    fs::write(workspace.join("Cargo.toml"), MANIFEST.replace("'extra'", "").replace(", unused = []", "")).unwrap();
    let expected = [
        "a no longer enables `extra` with the feature `default`",
        "a no longer has the feature `unused`",
        "a::open() was removed",
        "b::open() was removed",
    ];
    assert_eq!(breaks(), expected);
}

#[test]
fn the_messages_of_a_failed_build_are_refused() {
    for messages in ["", r#"{"reason":"build-finished","success":false}"#] {
        let error = artifacts::libraries(Path::new("."), messages).err().unwrap();
        assert!(error.to_string().contains("no successful build"), "{error}");
    }
}

#[test]
fn an_empty_listing_is_refused() {
    let scratch = Scratch::new();
    let listing = scratch.0.join("listing.gz");
    interface::write(&Interface::new(), &listing).unwrap();
    assert!(interface::read(&listing).unwrap_err().to_string().ends_with("lists no items"));
}
