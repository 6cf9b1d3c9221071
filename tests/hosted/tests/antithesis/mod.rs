//! The same assertions in the real SDKs for Rust and Python.

#![allow(clippy::unwrap_used, reason = "a helper that fails should fail its test")]

use antithesis_sdk::serde_json::json;
use antithesis_sdk::{
    antithesis_init, assert_always, assert_reachable, assert_sometimes, assert_unreachable, lifecycle,
};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

const PYTHON: &str = r#"import os
from antithesis import assertions, lifecycle
stock = int(os.environ["STOCK"])
lifecycle.setup_complete({})
lifecycle.send_event("kind", {})
assertions.always(stock >= 0, "the stock is never negative", {"stock": stock})
assertions.sometimes(stock == 0, "sold out", {})
assertions.sometimes([stock], "any value counts", {"ratio": float("nan")})
if stock > 9:
    assertions.unreachable("overstocked", {})
"#;

fn shop(stock: i32) {
    antithesis_init();
    lifecycle::setup_complete(&json!({}));
    lifecycle::send_event("kind", &json!({}));
    assert_always!(stock >= 0, "the stock is never negative", &json!({ "stock": stock }));
    assert_sometimes!(stock == 0, "sold out");
    if stock > 9 {
        assert_reachable!("a large delivery");
        assert_unreachable!("overstocked");
    }
}

/// The simulated program is this very test, with the variable `STOCK`.
#[test]
fn the_rust_sdk_works_unchanged() {
    if let Ok(stock) = env::var("STOCK") {
        return shop(stock.parse().unwrap());
    }
    let program = format!("path = {}\nargs = ['the_rust_sdk']", json!(env::current_exe().unwrap()));
    check(&folder("rust"), &program, "antithesis/mod.rs:", r#"never reached: "a large delivery""#);
}

#[test]
fn the_python_sdk_works_unchanged() {
    let folder = folder("python");
    fs::write(folder.join("shop.py"), PYTHON).unwrap();
    let install = "/usr/bin/python3 -m venv .venv && .venv/bin/pip install --quiet antithesis==0.4.0";
    assert!(Command::new("sh").args(["-c", install]).current_dir(&folder).status().unwrap().success());
    check(&folder, "command = 'python shop.py'", "shop.py:6", "assertions: 1 fact judged");
}

fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("antithesis").join(name);
    fs::create_dir_all(&folder).unwrap();
    folder
}

fn check(folder: &Path, program: &str, place: &str, after_pass: &str) {
    for (stock, code, phrases) in [
        (0, 0, &[after_pass][..]),
        (1, 6, &[r#"never held: "sold out""#]),
        (-1, 1, &["ALWAYS: the stock is never negative", place, r#"{"stock":-1}"#]),
        (10, 1, &["ALWAYS: overstocked"]),
    ] {
        let roles = "workload = [{ name = 'shop' }]\nprogram.idle.command = 'true'";
        fs::write(
            folder.join("s.toml"),
            format!("project = '.'\nenv.STOCK = '{stock}'\n{roles}\n[program.shop]\n{program}"),
        )
        .unwrap();
        let mut sweep = Command::new(env!("CARGO_BIN_EXE_programs"));
        let output = sweep.args(["sweep", "s.toml", "--seeds", "0..1"]).current_dir(folder).output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.code() == Some(code) && phrases.iter().all(|phrase| said.contains(phrase)), "{said}");
    }
}
