//! Why an image cannot be opened, and what to do about it.

#![cfg_attr(not(all(feature = "images", target_os = "linux")), allow(dead_code, reason = "nothing reads images"))]

use crate::program::quoted_for_shell;
use std::path::PathBuf;
use std::{fmt, io};

/// An image that cannot be opened.
#[derive(Debug)]
pub struct ImageError {
    pub(super) written: String,
    pub(super) problem: Problem,
}

#[derive(Debug)]
pub(super) enum Problem {
    #[cfg(not(all(feature = "images", target_os = "linux")))]
    NoSupport,
    NoSuchPath,
    /// Each engine that is installed, with its answer.
    NotLocal(Vec<(&'static str, String)>),
    NotSaved(&'static str, String),
    Unreadable(io::Error),
    NoImage,
    Damaged(String),
    LeadsOutside(String),
    Unsupported(String),
    /// The limit.
    TooLarge(String),
    /// The platforms that it has.
    OtherPlatform(Vec<String>),
    /// The tags to choose from.
    Ambiguous(Vec<String>),
    NoSuchTag(Vec<String>),
    NoCache,
    Cache(PathBuf, io::Error),
}

impl ImageError {
    /// Whether the image is not on this machine, as opposed to being unusable.
    pub fn is_missing(&self) -> bool {
        matches!(self.problem, Problem::NoSuchPath | Problem::NotLocal(_))
    }

    /// The remedy.
    pub fn help(&self) -> String {
        let name = quoted_for_shell(&self.written);
        match &self.problem {
            #[cfg(not(all(feature = "images", target_os = "linux")))]
            Problem::NoSupport => "use the program `stormproof` on Linux, or turn on the feature `hosted`".into(),
            Problem::NoSuchPath => "correct the path, or make the archive with `docker save -o FILE NAME`".into(),
            Problem::NotLocal(answers) if answers.is_empty() => format!(
                "install one of them and pull or build the image; or run `docker save -o image.tar {name}` on \
                 another machine, and write image = \"image.tar\""
            ),
            Problem::NotLocal(answers) => {
                let pulls = Vec::from_iter(answers.iter().map(|(engine, _)| format!("`{engine} pull {name}`")));
                format!("run {}; or build it, if it is your own, as with `docker compose build`", pulls.join(" or "))
            }
            Problem::NotSaved(engine, _) => format!("make sure that `{engine} save -o image.tar {name}` works"),
            Problem::Unreadable(_) => "make it readable for this user".into(),
            Problem::NoImage => {
                "make it with `docker save`; unpack an archive of plain files, as from `docker export`, and name its folder"
                    .into()
            }
            Problem::Damaged(_) => "save or copy the image again".into(),
            Problem::LeadsOutside(_) => "no ordinary tool makes such an image: do not trust it, and build it anew".into(),
            Problem::Unsupported(_) => "load the image into Docker or Podman, and save it from there".into(),
            Problem::TooLarge(_) => "use a smaller image".into(),
            Problem::OtherPlatform(_) => "pull or build it with `--platform linux/amd64`".into(),
            Problem::Ambiguous(tags) | Problem::NoSuchTag(tags) if tags.is_empty() => {
                "save the one image that you need, and name only its path".into()
            }
            Problem::Ambiguous(tags) | Problem::NoSuchTag(tags) => {
                format!("write the path, a colon and one of these tags: {}", printable(&tags.join(", ")))
            }
            Problem::NoCache | Problem::Cache(..) => "set XDG_CACHE_HOME to a writable folder with enough room".into(),
        }
    }
}

impl fmt::Display for ImageError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rest = match &self.problem {
            #[cfg(not(all(feature = "images", target_os = "linux")))]
            Problem::NoSupport => "cannot be read by this program".into(),
            Problem::NoSuchPath => "does not exist".into(),
            Problem::NotLocal(answers) if answers.is_empty() => {
                "is no file or folder, and neither Docker nor Podman is installed".into()
            }
            Problem::NotLocal(answers) => {
                let answers = Vec::from_iter(answers.iter().map(|(engine, answer)| format!("{engine}: {answer}")));
                format!("is not on this machine ({})", answers.join("; "))
            }
            Problem::NotSaved(engine, answer) => format!("could not be saved by {engine}: {answer}"),
            Problem::Unreadable(error) => format!("cannot be read: {error}"),
            Problem::NoImage => "is neither an OCI layout nor an archive of `docker save`".into(),
            Problem::Damaged(how) => format!("is damaged: {how}"),
            Problem::LeadsOutside(path) => format!("has a path that leads outside it: {path}"),
            Problem::Unsupported(what) => format!("uses {what}, which is not supported"),
            Problem::TooLarge(limit) => format!("exceeds the limit of {limit}"),
            Problem::OtherPlatform(others) => format!("is for {}, not for linux/amd64", others.join(", ")),
            Problem::Ambiguous(_) => "has several images".into(),
            Problem::NoSuchTag(_) => "names a tag that is not there".into(),
            Problem::NoCache => "cannot be unpacked, because neither HOME nor XDG_CACHE_HOME is set".into(),
            Problem::Cache(folder, error) => format!("cannot be unpacked into {}: {error}", folder.display()),
        };
        write!(f, "the image `{}` {}", self.written, printable(&rest))
    }
}

impl std::error::Error for ImageError {}

/// Names in an image are a stranger's text, which must neither flood nor control the terminal.
fn printable(text: &str) -> String {
    text.chars().take(600).map(|c| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c }).collect()
}
