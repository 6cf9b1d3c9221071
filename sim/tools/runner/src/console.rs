//! Command output: results go to `out`, progress and errors to `err`.

use std::fmt::Display;
use std::io::Write;

/// A command's output streams, and what they support.
pub struct Console<'a> {
    /// Results.
    pub out: &'a mut dyn Write,
    /// Progress and errors.
    pub err: &'a mut dyn Write,
    /// Whether output may be coloured.
    pub colour: bool,
    /// Whether `err` is a terminal, on which a progress bar can move.
    pub live: bool,
}

/// The meaning of a coloured text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    /// Passed.
    Good,
    /// Failed.
    Bad,
    /// Needs attention.
    Doubtful,
    /// A heading.
    Strong,
    /// Less important.
    Faint,
}

impl Console<'_> {
    /// Prints a line of the result. A write error does not stop the command: [`crate::cli::execute`] reports it at the end.
    pub fn say(&mut self, line: impl Display) {
        let _ = writeln!(self.out, "{line}");
    }

    pub(crate) fn say_all(&mut self, lines: impl IntoIterator<Item: Display>) {
        for line in lines {
            self.say(line);
        }
    }

    /// Prints a line of the result in the colour of `tone`.
    pub fn say_as(&mut self, tone: Tone, line: impl Display) {
        let line = self.paint(tone, line);
        self.say(line);
    }

    /// Prints a line of the result after a heading.
    pub fn row(&mut self, heading: &str, line: impl Display) {
        let heading = self.paint(Tone::Strong, format!("{heading:<10}"));
        self.say(format!("{heading}{line}"));
    }

    /// Prints a line of progress or an error.
    pub fn note(&mut self, line: impl Display) {
        let _ = writeln!(self.err, "{line}");
    }

    /// Returns `text` in the colour of `tone`, if colours are on.
    pub fn paint(&self, tone: Tone, text: impl Display) -> String {
        let code = match tone {
            _ if !self.colour => return text.to_string(),
            Tone::Good => "32",
            Tone::Bad => "1;31",
            Tone::Doubtful => "33",
            Tone::Strong => "1",
            Tone::Faint => "2",
        };
        format!("\x1b[{code}m{text}\x1b[0m")
    }
}
