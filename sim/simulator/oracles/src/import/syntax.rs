//! Parses EDN, the notation of Jepsen's histories.

use super::ImportError;
use contract::Value;

/// Forms may be nested this deeply, which keeps the recursion within any stack.
const DEPTH_MAX: usize = 64;

/// A form, and the line on which it begins.
pub(super) struct Form {
    pub(super) line: u64,
    pub(super) content: Content,
}

pub(super) enum Content {
    /// Keywords, symbols, characters and the numbers that a fact cannot hold become text. `nil` is the empty list.
    Scalar(Value),
    /// A list, a vector or a set.
    Sequence(Vec<Form>),
    /// Keys and values alternate.
    Map(Vec<Form>),
}

impl Form {
    pub(super) fn into_value(self) -> Value {
        match self.content {
            Content::Scalar(value) => value,
            Content::Sequence(items) => Value::List(items.into_iter().map(Form::into_value).collect()),
            Content::Map(items) => {
                let items: Vec<Value> = items.into_iter().map(Form::into_value).collect();
                let mut entries: Vec<Value> = items.chunks(2).map(|entry| Value::List(entry.to_vec())).collect();
                // Equal maps must give equal values, in whichever order they were printed.
                entries.sort();
                Value::List(entries)
            }
        }
    }
}

pub(super) struct Parser<'t> {
    rest: &'t str,
    line: u64,
}

impl<'t> Parser<'t> {
    pub(super) fn new(text: &'t str) -> Self {
        Parser { rest: text, line: 1 }
    }

    /// The next form at the top level, or `None` at the end of the text.
    pub(super) fn next_form(&mut self) -> Result<Option<Form>, ImportError> {
        match self.form(0)? {
            None if !self.rest.is_empty() => Err(ImportError::new(self.line, "a bracket closes nothing: remove it")),
            form => Ok(form),
        }
    }

    /// The next form, or `None` before a closing bracket or at the end of the text.
    fn form(&mut self, depth: usize) -> Result<Option<Form>, ImportError> {
        if depth > DEPTH_MAX {
            return Err(ImportError::new(self.line, format!("forms may be nested only {DEPTH_MAX} deep")));
        }
        loop {
            let line = self.line;
            let content = match self.rest.as_bytes() {
                [] | [b')' | b']' | b'}', ..] => return Ok(None),
                [b'(', ..] => Content::Sequence(self.items("(", ')', depth)?),
                [b'[', ..] => Content::Sequence(self.items("[", ']', depth)?),
                [b'#', b'{', ..] => Content::Sequence(self.items("#{", '}', depth)?),
                [b'{', ..] => Content::Map(self.items("{", '}', depth)?),
                [b'"', ..] => Content::Scalar(Value::Text(self.string()?)),
                _ if self.skip_ignored(depth)? => continue,
                _ => Content::Scalar(scalar(self.token())),
            };
            if matches!(&content, Content::Map(items) if items.len() % 2 == 1) {
                return Err(ImportError::new(line, "a map needs a value for each key"));
            }
            return Ok(Some(Form { line, content }));
        }
    }

    /// Skips a blank, a comment, a discarded form or a tag such as `#jepsen.history.Op`. Returns whether there was one.
    fn skip_ignored(&mut self, depth: usize) -> Result<bool, ImportError> {
        match self.rest.as_bytes() {
            [b' ' | b'\t' | b'\r' | b'\n' | b',', ..] => _ = self.character(),
            [b';', ..] => self.rest = self.rest.trim_start_matches(|c| c != '\n'),
            [b'#', b'_', ..] => {
                self.rest = &self.rest[2..];
                self.form(depth + 1)?;
            }
            [b'#', second, ..] if *second != b'#' => _ = self.token(),
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn items(&mut self, opener: &str, closer: char, depth: usize) -> Result<Vec<Form>, ImportError> {
        let line = self.line;
        self.rest = &self.rest[opener.len()..];
        let mut items = Vec::new();
        while let Some(item) = self.form(depth + 1)? {
            items.push(item);
        }
        if self.character() != Some(closer) {
            return Err(ImportError::new(line, format!("`{opener}` is not closed: add `{closer}`")));
        }
        Ok(items)
    }

    fn string(&mut self) -> Result<String, ImportError> {
        let line = self.line;
        let mut text = String::new();
        self.character();
        loop {
            let next = match self.character() {
                Some('"') => return Ok(text),
                Some('\\') => self.escape(),
                other => other,
            };
            text.push(next.ok_or_else(|| ImportError::new(line, "a string needs valid escapes and a closing quote"))?);
        }
    }

    fn escape(&mut self) -> Option<char> {
        Some(match self.character()? {
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'b' => '\u{8}',
            'f' => '\u{c}',
            'u' => {
                let (digits, rest) = self.rest.split_at_checked(4)?;
                self.rest = rest;
                char::from_u32(u32::from_str_radix(digits, 16).ok()?)?
            }
            other => other,
        })
    }

    fn token(&mut self) -> &'t str {
        let start = self.rest;
        // A character literal may be a delimiter, as in `\]`.
        if self.character() == Some('\\') {
            self.character();
        }
        self.rest = self.rest.trim_start_matches(|c| !is_delimiter(c));
        &start[..start.len() - self.rest.len()]
    }

    fn character(&mut self) -> Option<char> {
        let next = self.rest.chars().next()?;
        self.rest = &self.rest[next.len_utf8()..];
        self.line += u64::from(next == '\n');
        Some(next)
    }
}

fn is_delimiter(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\r' | '\n' | ',' | ';' | '"' | '(' | ')' | '[' | ']' | '{' | '}')
}

fn scalar(token: &str) -> Value {
    match token {
        "nil" => Value::List(Vec::new()),
        "true" => Value::Flag(true),
        "false" => Value::Flag(false),
        _ => Value::parse_integer(token.trim_suffix('N'))
            .unwrap_or_else(|| Value::Text(token.trim_prefix(':').to_owned())),
    }
}
