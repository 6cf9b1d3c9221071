//! What a power loss has left on a disk.

use std::collections::BTreeMap;
use std::fmt;

/// Every path. Its text is like `a=o*100,0*10 b(600)= d/`: a file's bytes in runs of a letter, where `0` is a zero.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Outcome(pub BTreeMap<String, Entry>);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Entry {
    Folder,
    File { is_private: bool, bytes: Vec<u8> },
}

impl Outcome {
    pub fn parse(text: &str) -> Outcome {
        let run = |(letter, count): (&str, &str)| {
            vec![if letter == "0" { 0 } else { letter.as_bytes()[0] }; count.parse().unwrap()]
        };
        let entry = |word: &str| match word.split_once('=') {
            None => (word.trim_end_matches('/').to_owned(), Entry::Folder),
            Some((name, runs)) => {
                let bytes = Vec::from_iter(runs.split(',').filter_map(|it| it.split_once('*')).map(run)).concat();
                (name.trim_suffix("(600)").to_owned(), Entry::File { is_private: name.ends_with("(600)"), bytes })
            }
        };
        Outcome(text.split_whitespace().map(entry).collect())
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let run = |run: &[u8]| format!("{}*{}", char::from(run[0].max(b'0')), run.len());
        let word = |(path, entry): (&String, &Entry)| match entry {
            Entry::Folder => format!("{path}/"),
            Entry::File { is_private, bytes } => {
                let runs = Vec::from_iter(bytes.chunk_by(u8::eq).map(run)).join(",");
                format!("{path}{}={runs}", if *is_private { "(600)" } else { "" })
            }
        };
        f.write_str(&Vec::from_iter(self.0.iter().map(word)).join(" "))
    }
}
