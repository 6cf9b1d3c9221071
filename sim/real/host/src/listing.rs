//! The files below a directory, seen while others work there.

use std::io::{self, ErrorKind};
use std::path::Path;

/// The paths of all files below `root`, relative to it, in order. What goes away meanwhile may or may not be among them.
pub(crate) fn files_below(root: &Path) -> io::Result<Vec<String>> {
    let mut files = Vec::new();
    let mut folders = vec![String::new()];
    while let Some(folder) = folders.pop() {
        let Some(entries) = if_there(std::fs::read_dir(root.join(&folder)))? else { continue };
        for entry in entries {
            let entry = entry?;
            let path = format!("{folder}{}", entry.file_name().to_string_lossy());
            match if_there(entry.file_type())? {
                Some(kind) if kind.is_dir() => folders.push(format!("{path}/")),
                Some(_) => files.push(path),
                None => {}
            }
        }
    }
    files.sort_unstable();
    Ok(files)
}

fn if_there<T>(found: io::Result<T>) -> io::Result<Option<T>> {
    match found {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::files_below;

    #[test]
    fn files_are_listed_below_all_folders_and_in_order() {
        let scratch = tempfile::tempdir().unwrap();
        let root = scratch.path().join("root");
        assert_eq!(files_below(&root).unwrap(), [""; 0], "a folder that is not there holds nothing");
        std::fs::create_dir_all(root.join("w/tmp/empty")).unwrap();
        for path in ["w/tmp/b", "w/a", "z"] {
            std::fs::write(root.join(path), "x").unwrap();
        }
        assert_eq!(files_below(&root).unwrap(), ["w/a", "w/tmp/b", "z"]);
    }
}
