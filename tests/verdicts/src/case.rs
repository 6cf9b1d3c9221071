//! The file `case.toml`, and what it demands of a text.

use anyhow::{Result, anyhow, bail};
use serde::Deserialize;
use std::collections::BTreeMap;
use toml::{Spanned, Table, Value};

/// Commands that run one after the other in one folder.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Case {
    /// Programs without which the case is skipped.
    #[serde(default)]
    pub needs: Vec<String>,
    /// Files of the folder `shared`.
    #[serde(default)]
    pub uses: Vec<String>,
    #[serde(rename = "command")]
    pub commands: Vec<Spanned<Command>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Command {
    /// Files to write first, by path.
    #[serde(default)]
    pub write: BTreeMap<String, String>,
    /// A script that prepares the folder.
    pub before: Option<String>,
    /// Keys that the scenario has for this command only.
    #[serde(default)]
    pub with: Table,
    pub run: String,
    pub exit: i32,
    #[serde(default)]
    pub says: Vec<Phrase>,
    #[serde(default)]
    pub never: Vec<Phrase>,
    /// What files must say afterwards, by a pattern of the shell.
    #[serde(default)]
    pub file: BTreeMap<String, Spanned<Words>>,
    /// A script that must succeed afterwards. It reads the output.
    pub check: Option<String>,
    /// Whether all commands must report the same of the seed that this one has reported.
    #[serde(default)]
    pub agree: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Words {
    #[serde(default)]
    pub says: Vec<Phrase>,
    #[serde(default)]
    pub never: Vec<Phrase>,
}

/// Never empty, because every text contains the empty one.
#[derive(Debug, Deserialize)]
#[serde(try_from = "String")]
pub struct Phrase(String);

impl TryFrom<String> for Phrase {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Phrase, Self::Error> {
        if text.is_empty() { Err("an empty phrase asserts nothing") } else { Ok(Phrase(text)) }
    }
}

/// The text of a case file, and its path for messages.
pub struct Source {
    pub path: String,
    pub text: String,
}

impl Source {
    pub fn parse(&self) -> Result<Case> {
        let case: Case = toml::from_str(&self.text)
            .map_err(|error| anyhow!("{}: {}", self.place(error.span().map_or(0, |it| it.start)), error.message()))?;
        if case.commands.is_empty() {
            bail!("{}: a case without a command asserts nothing", self.place(0));
        }
        for (pattern, words) in case.commands.iter().flat_map(|command| &command.get_ref().file) {
            if words.get_ref().says.is_empty() && words.get_ref().never.is_empty() {
                bail!("{}: nothing is asserted of `{pattern}`; add `says` or `never`", self.place(words.span().start));
            }
        }
        if !self.text.starts_with('#') {
            bail!("{}: begin with a comment that says what is right, and why", self.place(0));
        }
        Ok(case)
    }

    /// The path and line of a byte.
    pub fn place(&self, offset: usize) -> String {
        format!("{}:{}", self.path, self.text[..offset].matches('\n').count() + 1)
    }
}

/// One complaint for each phrase that `text` wrongly has or lacks.
pub fn wrong_words(subject: &str, text: &str, says: &[Phrase], never: &[Phrase]) -> Vec<String> {
    let missing = says.iter().filter(|it| !text.contains(&it.0)).map(|it| format!("{subject} lacks {:?}", it.0));
    let unwanted = never.iter().filter(|it| text.contains(&it.0)).map(|it| format!("{subject} has {:?}", it.0));
    missing.chain(unwanted).collect()
}

/// Merges tables key by key. Any other value replaces the old one.
pub fn merge(table: &mut Table, changes: &Table) {
    for (key, change) in changes {
        if let (Some(Value::Table(inner)), Value::Table(change)) = (table.get_mut(key), change) {
            merge(inner, change);
        } else {
            table.insert(key.clone(), change.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "# Why.\n[[command]]\nrun = 'true'\nexit = 0\n";

    #[test]
    fn a_bad_case_is_refused_with_its_file_and_line() {
        for (text, expected) in [
            (format!("{GOOD}sais = ['a']"), "case.toml:5: unknown field `sais`"),
            (format!("{GOOD}file.log.sais = ['a']"), "case.toml:5: unknown field `sais`"),
            (format!("{GOOD}[[command]]\nrun = 'true'"), "case.toml:5: missing field `exit`"),
            (format!("{GOOD}says = ['']"), "case.toml:5: an empty phrase"),
            (format!("{GOOD}file.log.says = []"), "case.toml:5: nothing is asserted of `log`"),
            ("# Why.\n".to_owned(), "case.toml:1: missing field `command`"),
            ("# Why.\ncommand = []".to_owned(), "case.toml:1: a case without a command"),
            (GOOD.replace("# Why.", ""), "case.toml:1: begin with a comment"),
        ] {
            let error = Source { path: "case.toml".to_owned(), text }.parse().unwrap_err().to_string();
            assert!(error.starts_with(expected), "{error}");
        }
    }

    #[test]
    fn missing_and_unwanted_phrases_are_named() {
        let phrases = ["lost", "twice"].map(|it| Phrase(it.to_owned()));
        assert_eq!(wrong_words("it", "a lost id", &phrases, &phrases), ["it lacks \"twice\"", "it has \"lost\""]);
    }

    #[test]
    fn a_change_keeps_the_other_keys_of_a_table_but_replaces_a_list() {
        let mut table: Table = "a = { b = 1, c = [1] }".parse().unwrap();
        merge(&mut table, &"a.c = [2]\nd = 3".parse().unwrap());
        assert_eq!(table, "a = { b = 1, c = [2] }\nd = 3".parse().unwrap());
    }
}
