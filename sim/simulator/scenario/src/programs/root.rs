//! Looks into an image's tree before a node runs: for paths, programs and users.

#![allow(clippy::disallowed_methods, reason = "it reads the image that a scenario names")]

use std::path::Path;
use textio::input;

/// Linux follows no more symbolic links in one path.
const LINKS_MAX: usize = 40;

/// Where a path leads if `root` is the root directory, without links or a leading slash. It need not exist.
pub fn resolve_in(root: &Path, path: &str) -> String {
    let names_of = |path: &str| Vec::from_iter(path.rsplit('/').map(str::to_owned));
    let (mut found, mut ahead, mut links) = (Vec::new(), names_of(path), 0);
    while let Some(name) = ahead.pop() {
        match &*name {
            "" | "." => {}
            ".." => _ = found.pop(),
            _ => match root.join(found.join("/")).join(&name).read_link() {
                // A loop leads nowhere, and this machine must not follow it either.
                Ok(_) if links == LINKS_MAX => return ".too-many-links".to_owned(),
                Ok(target) => {
                    links += 1;
                    found.truncate(if target.is_absolute() { 0 } else { found.len() });
                    ahead.extend(names_of(&target.to_string_lossy()));
                }
                Err(_) => found.push(name),
            },
        }
    }
    found.join("/")
}

pub(crate) fn has_file(root: &Path, path: &str) -> bool {
    root.join(resolve_in(root, path)).is_file()
}

/// Whom a container runs as.
#[derive(Debug, PartialEq)]
pub(crate) struct Account {
    pub owner: [u32; 2],
    pub groups: Vec<u32>,
    pub home: String,
}

impl Account {
    /// Looks `user` or `user:group` up by name or number, as the OCI's rules for converting an image say.
    pub fn find(root: &Path, written: &str) -> Result<Account, String> {
        let [users, groups] =
            ["etc/passwd", "etc/group"].map(|path| input::read(root.join(resolve_in(root, path))).unwrap_or_default());
        Account::among(&users, &groups, written)
    }

    fn among(users: &str, groups: &str, written: &str) -> Result<Account, String> {
        let (user, group) = written.split_once(':').unwrap_or((written, ""));
        let (uid, row) = look_up(users, if user.is_empty() { "0" } else { user })
            .ok_or_else(|| format!("the image's /etc/passwd has no user {user:?}"))?;
        let home = row.get(5).filter(|home| !home.is_empty()).map_or("/", |home| home).to_owned();
        if !group.is_empty() {
            let (gid, _) =
                look_up(groups, group).ok_or_else(|| format!("the image's /etc/group has no group {group:?}"))?;
            return Ok(Account { owner: [uid, gid], groups: vec![gid], home });
        }
        let gid = row.get(3).and_then(|gid| gid.parse().ok()).unwrap_or(0);
        let is_member =
            |group: &[&str]| group.get(3).is_some_and(|it| it.split(',').any(|it| row.first() == Some(&it)));
        let mut groups = Vec::from_iter(rows(groups).filter(|(_, row)| is_member(row)).map(|(id, _)| id).chain([gid]));
        groups.sort_unstable();
        groups.dedup();
        Ok(Account { owner: [uid, gid], groups, home })
    }
}

/// The entries of `/etc/passwd` or `/etc/group`, each with its number.
fn rows(file: &str) -> impl Iterator<Item = (u32, Vec<&str>)> {
    let rows = file.lines().map(|line| Vec::from_iter(line.trim().split(':')));
    rows.filter_map(|row| Some((row.get(2)?.parse().ok()?, row)))
}

/// A number needs no entry.
fn look_up<'f>(file: &'f str, key: &str) -> Option<(u32, Vec<&'f str>)> {
    match key.parse() {
        Ok(number) => rows(file).find(|(id, _)| *id == number).or(Some((number, Vec::new()))),
        Err(_) => rows(file).find(|(_, row)| row[0] == key),
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn links_are_followed_inside_the_root() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(root.path().join("usr/bin")).unwrap();
        for (link, target) in [("bin", "usr/bin"), ("usr/bin/up", "../../../.."), ("usr/run", "/etc"), ("a", "/a")] {
            std::os::unix::fs::symlink(target, root.path().join(link)).unwrap();
        }
        let found = ["/bin/sh", "bin/up/etc/passwd", "/bin/../run/./new/", "/"].map(|it| resolve_in(root.path(), it));
        assert_eq!(found, ["usr/bin/sh", "etc/passwd", "etc/new", ""]);
        assert!(!has_file(root.path(), "usr/run/passwd") && !has_file(root.path(), "a/b"));
    }

    #[test]
    fn users_are_found_as_docker_finds_them() {
        let (users, groups) = ("root:x:0:0::/root:/bin/sh\n\npg:x:70:71::/pg:", "ssl:x:5:a,pg\nnone:x:6:\npg:x:71:");
        let found = |written| Account::among(users, groups, written).map(|it| (it.owner, it.groups, it.home));
        assert_eq!(found(""), Ok(([0, 0], vec![0], "/root".into())));
        assert_eq!(found("pg"), Ok(([70, 71], vec![5, 71], "/pg".into())));
        assert_eq!(found("70:ssl"), Ok(([70, 5], vec![5], "/pg".into())));
        assert_eq!(found("1234"), Ok(([1234, 0], vec![0], "/".into())));
        assert!(found("nobody").is_err() && found("pg:nogroup").is_err());
    }
}
