//! Finds a file of a build context that has changed since its image was built.

use contract::program::Image;
use ignore::WalkBuilder;
use ignore::gitignore::GitignoreBuilder;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// No more entries of a context are examined.
const ENTRIES_MAX: usize = 100_000;

/// `spared` are the files that only the test reads. Those that git ignores are mostly written by tools.
pub(crate) fn newer_file(image: &Image, context: &Path, spared: &[PathBuf]) -> Option<PathBuf> {
    // A reproducible build has the time zero. Any other time is cut to a second.
    let built =
        SystemTime::UNIX_EPOCH + Duration::from_secs(u64::try_from(image.created?).ok().filter(|it| *it > 0)? + 1);
    let mut rules = GitignoreBuilder::new(context);
    for line in textio::input::read(context.join(".dockerignore")).unwrap_or_default().lines().map(str::trim) {
        // Unlike git, Docker matches each pattern from the top.
        let (negation, pattern) = line.split_at(usize::from(line.starts_with('!')));
        if !pattern.is_empty() && !pattern.starts_with('#') {
            _ = rules.add_line(None, &format!("{negation}/{}", pattern.trim_prefix("./").trim_start_matches('/')));
        }
    }
    let rules = rules.build().ok()?;
    let mut walk = WalkBuilder::new(context);
    walk.require_git(false).sort_by_file_name(Ord::cmp).filter_entry(move |entry| {
        let is_dir = entry.file_type().is_some_and(|it| it.is_dir());
        let has_results = is_dir && entry.path().join("sweep.json").exists();
        !has_results && !rules.matched(entry.path(), is_dir).is_ignore()
    });
    let is_newer = |entry: &ignore::DirEntry| {
        entry.metadata().is_ok_and(|it| it.is_file() && it.modified().is_ok_and(|time| time > built))
    };
    let mut newer = walk.build().flatten().take(ENTRIES_MAX).filter(is_newer).map(ignore::DirEntry::into_path);
    newer.find(|path| !spared.iter().any(|it| path.starts_with(it)))
}
