//! Changes a manifest for the copy.

use std::path::Path;
use textio::input;
use toml::{Table, Value};

/// The manifest with the dependency `probe`, and with absolute paths for what is outside of `root`. `None` if it can be
/// copied as it is.
pub fn adapted(file: &Path, root: &Path, probe: Option<Table>) -> Option<String> {
    let original: Table = input::source(file).ok()?.parse().ok()?;
    let mut manifest = original.clone();
    anchor(&mut manifest, file.parent()?, root);
    if let Some(probe) = probe {
        let dependencies = manifest.entry("dependencies").or_insert(Table::new().into());
        dependencies.as_table_mut()?.insert("stormproof_probe".to_owned(), probe.into());
    }
    (manifest != original).then(|| manifest.to_string())
}

fn anchor(table: &mut Table, folder: &Path, root: &Path) {
    for (key, value) in table {
        match value {
            Value::Table(inner) => anchor(inner, folder, root),
            Value::String(path) if key == "path" => {
                if let Some(outside) = folder.join(&*path).canonicalize().ok().filter(|it| !it.starts_with(root)) {
                    *path = outside.to_string_lossy().into_owned();
                }
            }
            _ => {}
        }
    }
}
