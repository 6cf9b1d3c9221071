//! Rewrites a manifest so that it needs neither its workspace nor a registry that has the framework.

use crate::layout::{self, FACADE};
use std::io;
use toml::{Table, Value};

/// Rewrites the manifest of the crate that is copied to `folder`. Returns the framework's packages that it depends on.
pub fn detach(manifest: &mut Table, root: &Table, folder: &str) -> io::Result<Vec<String>> {
    for key in ["test", "bench", "example"] {
        manifest.remove(key);
    }
    // Cargo silences the warnings of downloaded crates, but not of those that it finds by path.
    manifest.insert("lints".to_owned(), toml::toml! { rust.warnings = "allow" }.into());
    for (key, value) in entries(manifest, "package").filter(|(_, value)| is_inherited(value)) {
        *value = inherited(root, "package", key)?;
    }
    let mut packages = link(manifest, root, folder)?;
    for target in entries(manifest, "target").filter_map(|(_, target)| target.as_table_mut()) {
        packages.extend(link(target, root, folder)?);
    }
    Ok(packages)
}

/// Spells out the dependencies in `table`, and points those on the framework at the copy.
fn link(table: &mut Table, root: &Table, folder: &str) -> io::Result<Vec<String>> {
    table.remove("dev-dependencies");
    let mut packages = Vec::new();
    for kind in ["dependencies", "build-dependencies"] {
        for (name, declared) in entries(table, kind) {
            if is_inherited(declared) {
                *declared = merged(inherited(root, "dependencies", name)?, declared).into();
            }
            let package = declared.get("package").and_then(Value::as_str).unwrap_or(name).to_owned();
            if let Some(declared) = declared.as_table_mut().filter(|_| package.starts_with(FACADE)) {
                let up = "../".repeat(folder.split('/').count());
                declared.insert("path".to_owned(), format!("{up}{}", layout::folder(&package)).into());
                packages.push(package);
            }
        }
    }
    Ok(packages)
}

/// The workspace's declaration with the crate's own keys. Their features add up.
fn merged(shared: Value, own: &Value) -> Table {
    let mut merged = match shared {
        Value::Table(table) => table,
        version => Table::from_iter([("version".to_owned(), version)]),
    };
    for (key, value) in own.as_table().into_iter().flatten().filter(|(key, _)| *key != "workspace") {
        match (merged.get_mut(key), value) {
            (Some(Value::Array(features)), Value::Array(more)) => features.extend(more.iter().cloned()),
            _ => {
                merged.insert(key.clone(), value.clone());
            }
        }
    }
    merged
}

fn entries<'t>(table: &'t mut Table, key: &str) -> impl Iterator<Item = (&'t String, &'t mut Value)> {
    table.get_mut(key).and_then(Value::as_table_mut).into_iter().flatten()
}

fn is_inherited(value: &Value) -> bool {
    value.get("workspace").is_some()
}

fn inherited(root: &Table, section: &str, key: &str) -> io::Result<Value> {
    let value = root.get("workspace").and_then(|workspace| workspace.get(section)?.get(key));
    value.cloned().ok_or_else(|| io::Error::other(format!("`{key}` is not in [workspace.{section}]")))
}
