//! The public items of a workspace, their file format, and the rules for what may change.

use crate::{Result, output};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;

/// What programs can rely on at one public path.
#[derive(Debug, Default, PartialEq)]
pub struct Item {
    /// Must stay the same.
    pub signature: String,
    /// May only grow. Each reads as a predicate, such as `is const`.
    pub guarantees: BTreeSet<String>,
    /// May only shrink: bounds, and the items that an implementation of a trait must define.
    pub requirements: BTreeSet<String>,
}

/// The items by path.
pub type Interface = BTreeMap<String, Item>;

/// One line for each change that can break a program written against `old`.
pub fn breaks(old: &Interface, new: &Interface) -> Vec<String> {
    let mut breaks = Vec::new();
    for (path, old) in old {
        let Some(new) = new.get(path) else {
            breaks.push(format!("{path} was removed"));
            continue;
        };
        if old.signature != new.signature {
            breaks.push(format!("{path} changed from `{}` to `{}`", old.signature, new.signature));
        }
        for lost in old.guarantees.difference(&new.guarantees) {
            let now_always_holds = lost
                .split_once(" where ")
                .is_some_and(|(claim, bounds)| !bounds.contains("?Sized") && new.guarantees.contains(claim));
            if !now_always_holds {
                breaks.push(format!("{path} no longer {lost}").replace("no longer is", "is no longer"));
            }
        }
        for added in new.requirements.difference(&old.requirements) {
            breaks.push(format!("{path} now requires `{added}`"));
        }
    }
    breaks
}

/// Writes one line for each item, with tabs between its parts, and compresses the file with gzip.
pub fn write(interface: &Interface, file: &Path) -> Result<()> {
    let mut lines = String::new();
    for (path, item) in interface {
        let mut parts = vec![path.clone(), item.signature.clone()];
        parts.extend(item.guarantees.iter().cloned());
        parts.extend(item.requirements.iter().map(|requirement| format!("requires {requirement}")));
        lines += &(parts.join("\t") + "\n");
    }
    let plain = file.to_str().and_then(|file| file.strip_suffix(".gz")).ok_or("the listing's name must end in .gz")?;
    fs::write(plain, lines)?;
    output(Command::new("gzip").args(["-9", "--no-name", "--force", plain]))?;
    Ok(())
}

/// Reads the format of [`write()`].
pub fn read(file: &Path) -> Result<Interface> {
    let mut interface = Interface::new();
    for line in output(Command::new("gzip").args(["--decompress", "--stdout"]).arg(file))?.lines() {
        let mut parts = line.split('\t');
        let (Some(path), Some(signature)) = (parts.next(), parts.next()) else {
            return Err(format!("{} has a line without a signature: {line}", file.display()).into());
        };
        let mut item = Item { signature: signature.to_owned(), ..Item::default() };
        for part in parts {
            match part.strip_prefix("requires ") {
                Some(requirement) => item.requirements.insert(requirement.to_owned()),
                None => item.guarantees.insert(part.to_owned()),
            };
        }
        interface.insert(path.to_owned(), item);
    }
    if interface.is_empty() {
        return Err(format!("{} lists no items", file.display()).into());
    }
    Ok(interface)
}
