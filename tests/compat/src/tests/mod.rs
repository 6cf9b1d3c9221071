//! Runs the real rustdoc, so that a toolchain with another JSON format fails these tests.

#![allow(clippy::unwrap_used, reason = "a helper that fails should fail its test")]

mod breaks;
mod workspace;

use crate::interface::{self, Interface};
use crate::{Side, output, paths, rustdoc};
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU32, Ordering};

const RELEASED: &str = "
    pub use std::sync::Arc;
    pub use inner::*;
    mod inner {
        pub struct Log { pub len: u32, private: i8 }
        impl Log { pub fn open(name: &str) -> Option<Self> { None } fn helper(_: i8) {} }
        impl std::ops::Neg for Log { type Output = u16; fn neg(self) -> u16 { 0 } }
        pub enum Error { Full(u16) }
        pub trait Store { fn put(&self, bytes: &[u8]); }
    }
    pub mod plane {
        #[derive(Clone)] pub struct Point { pub x: f32 }
        #[macro_export] macro_rules! origin { () => {} }
        pub use origin;
    }";

/// The library `a` of a workspace, ready for comparison.
struct Library {
    _scratch: Scratch,
    file: PathBuf,
}

impl Library {
    /// Documents the sources as the libraries `a`, `b` and `c`. Each may use the later ones.
    fn of(sources: &[&str]) -> Library {
        let scratch = Scratch::new();
        let folder = &scratch.0;
        let mut shared = "--edition 2024 --crate-type lib -L .".to_owned();
        for (name, source) in ["a", "b", "c"].iter().zip(sources).rev() {
            fs::write(folder.join(format!("{name}.rs")), source).unwrap();
            let compile = (*name != "a").then(|| "rustc --emit metadata".to_owned());
            for line in compile.into_iter().chain([format!("rustdoc {} -o .", rustdoc::FLAGS)]) {
                let (program, flags) = line.split_once(' ').unwrap();
                let mut command = Command::new(program);
                command.args(flags.split(' ')).args(shared.split(' ')).arg(folder.join(format!("{name}.rs")));
                output(command.env("RUSTC_BOOTSTRAP", "1").current_dir(folder)).unwrap();
            }
            shared += &format!(" --extern {name}");
        }
        let file = Side::new(folder, &["a".to_owned()]).write_complete("a").unwrap().unwrap();
        Library { _scratch: scratch, file }
    }

    /// Everything has moved two crates down, behind each kind of re-export.
    fn moved(source: &str) -> Library {
        let forwards = "pub use b::{Arc, Error, Log, Store, origin}; #[doc(hidden)] pub use b::plane;";
        Library::of(&[forwards, "pub use c::*;", source])
    }

    fn signature_changes(&self) -> Vec<String> {
        static OLD: LazyLock<Interface> = LazyLock::new(|| Library::of(&[RELEASED]).interface());
        interface::breaks(&OLD, &self.interface())
    }

    fn interface(&self) -> Interface {
        paths::interface(&rustdoc::read(&self.file).unwrap())
    }
}

/// A temporary folder.
struct Scratch(PathBuf);

impl Scratch {
    fn new() -> Scratch {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let name = format!("stormproof-compat-{}-{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let folder = std::env::temp_dir().join(name);
        fs::create_dir_all(&folder).unwrap();
        Scratch(folder)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

#[test]
fn changed_types_are_reported_wherever_the_item_is() {
    let new = RELEASED.replace("u32", "u64").replace("u16", "u64").replace("&str", "String").replace("&[", "&mut [");
    let expected = [
        "a::Error::Full::0 changed from `u16` to `u64`",
        "a::Log: <Log as Neg>::Output changed from `u16` to `u64`",
        "a::Log::len changed from `u32` to `u64`",
        "a::Log::open() changed from `fn(&str) -> Option<Log>` to `fn(String) -> Option<Log>`",
        "a::Store::put() changed from `fn(&Store, &[u8]) -> ()` to `fn(&Store, &mut [u8]) -> ()`",
    ];
    assert_eq!(Library::of(&[&new]).signature_changes(), expected);
    assert_eq!(Library::moved(&new).signature_changes(), expected);
}

#[test]
fn what_a_moved_or_hidden_item_lost_is_reported() {
    let new = RELEASED.replace("pub fn open", "fn open").replace("pub x", "x").replace("pub use origin;", "");
    let expected = [
        "a::Log::open() was removed",
        "a::plane::Point is no longer exhaustive with {x}",
        "a::plane::Point::x was removed",
        "a::plane::origin! was removed",
    ];
    assert_eq!(Library::moved(&new).signature_changes(), expected);
}

#[test]
fn a_re_export_that_is_removed_or_names_another_item_is_reported() {
    let with = |import| Library::of(&[&RELEASED.replace("pub use std::sync::Arc;", import)]).signature_changes();
    assert_eq!(with(""), ["a::Arc was removed"]);
    assert_eq!(with("pub use std::rc::Rc as Arc;"), ["a::Arc changed from `alloc::Arc` to `alloc::Rc`"]);
}

#[test]
fn additions_private_changes_and_forwarded_moves_are_accepted() {
    let new = RELEASED.replace("inner", "moved").replace("i8", "i64").replace("name", "path");
    let new = new.replace("Self", "crate::Log").replace("pub fn", "#[doc(hidden)] pub fn") + "pub fn added() {}";
    assert_eq!(Library::of(&[&new]).signature_changes(), [""; 0]);
    assert_eq!(Library::moved(&new).signature_changes(), [""; 0]);
}

#[test]
fn an_impl_may_stay_behind_its_type() {
    let stays = "pub trait Named { type Name; } impl Named for Log { type Name = u8; }";
    let load = |sources: &[&str]| Library::of(sources).interface();
    let old = load(&[&format!("pub struct Log; {stays}")]);
    let new = load(&[&format!("pub use b::Log; {stays}"), "pub struct Log;"]);
    assert_eq!(interface::breaks(&old, &new), [""; 0]);
}

#[test]
fn an_alias_counts_as_its_type() {
    let load = |alias: &str| Library::of(&[&format!("{alias} pub struct A(pub Id);")]).interface();
    let old = load("type Id = u8;");
    assert_eq!(interface::breaks(&old, &load("pub type Id = u8;")), [""; 0]);
    assert_eq!(interface::breaks(&old, &load("pub type Id = u16;")), ["a::A::0 changed from `u8` to `u16`"]);
}

#[test]
#[cfg(feature = "semver-checks")]
fn cargo_semver_checks_sees_moved_and_hidden_items() {
    let released = Library::of(&[RELEASED]);
    let check = |source: &str| crate::semver::failures(&released.file, &Library::moved(source).file).unwrap();
    assert_eq!(check(RELEASED), None);
    let new = RELEASED.replace("x: f32", "x: f32, pub y: f32").replace("Full(u16)", "Full(u16), Empty");
    let new =
        new.replace("pub fn open", "fn open").replace("#[derive(Clone)]", "").replace("&[u8]);", "&[u8]); fn get();");
    let report = check(&new).unwrap();
    for lint in [
        "constructible_struct_adds_field",
        "enum_variant_added",
        "inherent_method_missing",
        "derive_trait_impl_removed",
        "trait_method_added",
    ] {
        assert!(report.contains(&format!("failure {lint}:")), "{lint} is not in\n{report}");
    }
}
