//! Issues as Markdown files, `1.md`, `2.md` and so on. The first line is `# [open] TITLE`; people may edit both.

use crate::{Issue, State, Tracker, describe};
use anyhow::{Context, anyhow};
use std::fs;
use std::io::{self, Write};
use std::path::PathBuf;
use textio::input;

const STATES: [(State, &str); 3] =
    [(State::Open, "# [open] "), (State::Closed, "# [closed] "), (State::Muted, "# [muted] ")];

/// A folder of issues, for one job at a time.
pub struct Folder(pub PathBuf);

impl Folder {
    fn numbers(&self) -> io::Result<Vec<u64>> {
        let entries = match fs::read_dir(&self.0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            entries => entries?.collect::<io::Result<_>>()?,
        };
        Ok(entries.iter().filter_map(|entry| entry.file_name().to_str()?.strip_suffix(".md")?.parse().ok()).collect())
    }

    fn read(&self, number: u64) -> anyhow::Result<Option<Issue>> {
        let path = self.0.join(format!("{number}.md"));
        let text = input::read(&path).map_err(|error| anyhow!("cannot read {error}"))?;
        let first = text.lines().next().unwrap_or_default();
        let head = STATES.iter().find_map(|(state, start)| Some((*state, first.strip_prefix(start)?)));
        let wrong = || format!("{}:1: begin the file with `# [open]`, `# [closed]` or `# [muted]`", path.display());
        let (state, title) = head.with_context(wrong)?;
        Ok(Issue::parse(number, title, state, &text[first.len()..]))
    }

    fn replace(&self, issue: &Issue) -> io::Result<u64> {
        let number = issue.number.unwrap_or(self.numbers()?.into_iter().max().unwrap_or(0) + 1);
        fs::create_dir_all(&self.0)?;
        let temporary = self.0.join(".new");
        let mut file = fs::File::create(&temporary)?;
        writeln!(file, "{}{}\n\n{}", STATES[issue.state as usize].1, issue.title, issue.body())?;
        file.sync_all()?;
        fs::rename(temporary, self.0.join(format!("{number}.md")))?;
        Ok(number)
    }
}

impl Tracker for Folder {
    fn issues(&self) -> Result<Vec<Issue>, String> {
        let numbers = self.numbers().map_err(|error| format!("cannot list {}: {error}", self.0.display()))?;
        numbers.into_iter().filter_map(|number| self.read(number).map_err(describe).transpose()).collect()
    }

    fn write(&self, issue: &Issue) -> Result<u64, String> {
        self.replace(issue).map_err(|error| format!("cannot write to {}: {error}", self.0.display()))
    }
}
