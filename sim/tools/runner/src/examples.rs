//! What the command `examples` does in both programs.

#![allow(clippy::disallowed_methods, reason = "it writes the user's files")]

use crate::Exit;
use std::io;
use std::path::Path;
use textio::output;

/// Writes `files`, which are paths with their texts, below `folder`. Then prints the commands that find a first bug.
pub fn write_examples(folder: &Path, files: &[(&str, &str)], first_steps: &str) -> Exit {
    match write(folder, files) {
        Ok(written) => {
            let place = if folder == Path::new(".") { "this folder".to_owned() } else { folder.display().to_string() };
            output::say(format!("wrote {written} files to {place}; {} existed already", files.len() - written));
            output::say(format!("To find a planted bug, run in {place}:\n{first_steps}"));
            Exit::Passed
        }
        Err(why) => {
            eprintln!("error: {why}; name another folder");
            Exit::Infrastructure
        }
    }
}

/// Writes the files that are missing, and counts them.
fn write(folder: &Path, files: &[(&str, &str)]) -> io::Result<usize> {
    let mut written = 0;
    for (path, text) in files {
        let path = folder.join(path);
        if path.symlink_metadata().is_err() {
            output::replace(&path, text.as_bytes())
                .map_err(|error| io::Error::new(error.kind(), format!("cannot write {}: {error}", path.display())))?;
            written += 1;
        } else if !std::fs::read(&path).is_ok_and(|present| present == text.as_bytes()) {
            output::say(format!(
                "kept {}, which differs from the shipped file; delete it to get a new copy",
                path.display()
            ));
        }
    }
    Ok(written)
}
