//! Output for command-line programs.
//!
//! A command calls [`check`] on each destination before its work and [`replace`] after it. It prints through [`Stdout`]
//! or [`say`], and passes its exit code through [`finish`], so that lost output is never reported as success.

mod file;
mod github;
mod html;
mod stdout;
mod table;

pub use file::{Replacement, check, check_folder, overwrites, replace};
pub use github::{Escaped, is_github_job};
pub use html::escape_html;
pub use stdout::{Stdout, UNWRITABLE, finish, finish_with, is_loss, say, track};
pub use table::table;
