//! Reads a file of forms, and fills them with generated secrets. `forms.txt` describes the format.

use anyhow::{Context, Result, bail};
use data_encoding::BASE64;
use std::ops::Range;

const ALPHANUMERIC: &str = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const WORDS: [&str; 12] = [
    "amber", "bridge", "candle", "dragon", "falcon", "garden", "harbor", "meadow", "orange", "pencil", "summer",
    "winter",
];

/// A text with slots for secrets.
pub struct Form<'f> {
    pub line: usize,
    pub template: &'f str,
}

/// A form that has been filled in.
#[derive(Default)]
pub struct Sample {
    pub text: String,
    pub secrets: Vec<Range<usize>>,
}

pub fn read(file: &str) -> impl Iterator<Item = Form<'_>> {
    let forms = file.lines().zip(1..).map(|(template, line)| Form { line, template });
    forms.filter(|form| !form.template.is_empty() && !form.template.starts_with("##"))
}

impl Form<'_> {
    /// The result depends only on the template and the seed.
    pub fn fill(&self, seed: usize) -> Result<Sample> {
        let mut random =
            Random(blake3::Hasher::new().update(format!("{seed} {}", self.template).as_bytes()).finalize_xof());
        let template = self.template.replace('⏎', "\n").replace('⇥', "\t").replace('␛', "\x1b").replace('␍', "\r");
        let (mut sample, mut rest) = (Sample::default(), &template[..]);
        while let Some((before, after)) = rest.split_once('«') {
            let (slot, after) = after.split_once('»').context("close the slot with »")?;
            sample.text += before;
            if let Some(layout) = slot.strip_prefix("pem:") {
                sample.private_key(layout, &mut random)?;
            } else if let Some(harmless) = slot.strip_prefix('!') {
                sample.text += &random.value(harmless)?;
            } else {
                sample.secret(&random.value(slot)?);
            }
            rest = after;
        }
        sample.text += rest;
        Ok(sample)
    }
}

impl Sample {
    fn secret(&mut self, secret: &str) {
        self.secrets.push(self.text.len()..self.text.len() + secret.len());
        self.text += secret;
    }

    fn private_key(&mut self, layout: &str, random: &mut Random) -> Result<()> {
        let (prefix, suffix) = layout.split_once("{line}").context("write {line} in the layout of the key")?;
        let kind = ["", "RSA ", "EC ", "OPENSSH ", "ENCRYPTED "][random.below(5)];
        let length = 100 + random.below(1_200);
        let body = random.base64(length);
        let mut lines = vec![format!("-----BEGIN {kind}PRIVATE KEY-----")];
        let width = if kind == "OPENSSH " { 70 } else { 64 };
        lines.extend(body.as_bytes().chunks(width).map(|line| String::from_utf8_lossy(line).into_owned()));
        lines.push(format!("-----END {kind}PRIVATE KEY-----"));
        for (line, number) in lines.iter().zip(1..) {
            self.text += &prefix.replace("{n}", &number.to_string());
            if line.starts_with('-') {
                self.text += line;
            } else {
                self.secret(line);
            }
            self.text += suffix;
        }
        Ok(())
    }
}

struct Random(blake3::OutputReader);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        let mut bytes = [0; 4];
        self.0.fill(&mut bytes);
        u32::from_le_bytes(bytes) as usize % limit
    }

    fn base64(&mut self, length: usize) -> String {
        let mut bytes = vec![0; length];
        self.0.fill(&mut bytes);
        BASE64.encode(&bytes)
    }

    fn text(&mut self, alphabet: &str, length: usize) -> String {
        (0..length).map(|_| char::from(alphabet.as_bytes()[self.below(alphabet.len())])).collect()
    }

    fn value(&mut self, slot: &str) -> Result<String> {
        let (kind, length) = match slot.split_once(':') {
            Some((kind, length)) => (kind, length.parse().with_context(|| format!("write a number, not `{length}`"))?),
            None if slot == "password" => (slot, 12 + self.below(13)),
            None => (slot, 24 + self.below(41)),
        };
        let kind = if kind == "token" { ["alnum", "hex", "base64", "url", "uuid"][self.below(5)] } else { kind };
        Ok(match kind {
            "alnum" => self.text(ALPHANUMERIC, length),
            "digits" => self.text(&ALPHANUMERIC[..10], length),
            "hex" => self.text(&ALPHANUMERIC[..16], length),
            "lower" => self.text(&ALPHANUMERIC[..36], length),
            "upper" => self.text(&ALPHANUMERIC[..36], length).to_uppercase(),
            "url" => self.text(&format!("{ALPHANUMERIC}-_"), length),
            "password" => self.text(&format!("{ALPHANUMERIC}!@#$%^&*-_+"), length),
            "base64" => self.base64(length * 3 / 4),
            "uuid" => [8, 4, 4, 4, 12].map(|length| self.text(&ALPHANUMERIC[..16], length)).join("-"),
            "phrase" => [(); 4].map(|()| WORDS[self.below(WORDS.len())]).join("-"),
            "human" => {
                let (first, rest) = WORDS[self.below(WORDS.len())].split_at(1);
                format!("{}{rest}{}{}", first.to_uppercase(), 10 + self.below(2_020), ["", "!", "#"][self.below(3)])
            }
            _ => bail!("`{kind}` is no kind of secret; choose one from the top of forms.txt"),
        })
    }
}
