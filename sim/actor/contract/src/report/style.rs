//! Lets the framework's types identify themselves inside a user's `Debug` text.

use std::fmt::{self, Debug, Formatter, Write};

/// How `Debug` text is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// The text is that of `{:#?}`.
    Pretty,
    /// The text has one line, in which the framework's types abridge themselves or begin with [`TAG`].
    Story,
}

/// This private-use character tells the framework's `Time(5)` from a user's. `Debug` escapes it in strings.
pub const TAG: char = '\u{e000}';

impl Style {
    /// The value's `Debug` text in this style.
    pub fn format(self, value: &dyn Debug) -> String {
        match self {
            Style::Pretty => format!("{value:#?}"),
            // The standard library ignores the flag `-`, but passes it on to every field.
            Style::Story => format!("{value:-?}"),
        }
    }
}

/// Whether a value is being written in [`Style::Story`].
pub fn is_story(f: &Formatter<'_>) -> bool {
    f.sign_minus()
}

/// Marks the value that follows as one of the framework's, if it is written for a story.
pub fn tag(f: &mut Formatter<'_>) -> fmt::Result {
    if is_story(f) { f.write_char(TAG) } else { Ok(()) }
}
